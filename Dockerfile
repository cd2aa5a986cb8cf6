# The image of a node, with the three tools: docker build -t chronik .   See docs/containers.md.

ARG GO_IMAGE=docker.io/library/golang:1.26

# The compiler runs natively, also when it builds for another architecture.
FROM --platform=$BUILDPLATFORM $GO_IMAGE AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG TARGETARCH
# Without VERSION, the commit names the build.
ARG VERSION
RUN --mount=type=cache,target=/root/.cache/go-build \
    version=${VERSION:-$(git describe --tags --always || echo dev)} && \
    CGO_ENABLED=0 GOOS=linux GOARCH=$TARGETARCH go build -trimpath -buildvcs=false \
        -ldflags "-s -w -X github.com/chronik-io/chronik/internal/version.Version=$version" -o /image/usr/local/bin/ ./cmd/...
RUN sh deploy/container/layout.sh /image $TARGETARCH

FROM scratch
LABEL org.opencontainers.image.title="Chronik" \
      org.opencontainers.image.description="A Kafka-compatible streaming platform"
COPY --from=build /image/ /
# No address, directory or exception from security is set here: it would override a mounted configuration file.
ENV PATH=/usr/local/bin:/usr/bin:/opt/kafka/bin HOME=/home/chronik CHRONIK_READ_KAFKA_ENV=true
# Numeric, so that Kubernetes can verify runAsNonRoot. Kafka's images have the same id.
USER 1000:1000
WORKDIR /var/lib/kafka/data
VOLUME /var/lib/kafka/data
EXPOSE 9092
HEALTHCHECK --interval=5s --timeout=5s --start-period=60s --retries=3 CMD ["chronik-server", "health"]
ENTRYPOINT ["/docker-entrypoint.sh"]
CMD ["start"]
