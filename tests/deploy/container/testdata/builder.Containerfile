# Stands in for the golang image, so that the test needs no registry. The test mounts the host's programs, Go and its caches.
FROM scratch
COPY ca-certificates.crt /etc/ssl/certs/
WORKDIR /tmp
ENV PATH=/goroot/bin:/usr/bin:/bin HOME=/root GOROOT=/goroot GOCACHE=/gocache GOMODCACHE=/gomodcache GOTOOLCHAIN=local GOPROXY=off
