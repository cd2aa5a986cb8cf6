# The previous release, built once into a cache folder. To be sourced, in this folder: PREVIOUS is its chronik-server, or empty, and WHY says why,
# such as in a shallow clone. It is the newest tag before this commit or, while there is none, the last commit that supports only metadata.version 1.
PREVIOUS='' WHY=''
release=${PREVIOUS_RELEASE:-$(git describe --tags --abbrev=0 HEAD^ 2>/dev/null || echo 5bcd228)}
if commit=$(git rev-parse --quiet --verify "$release^{commit}" 2>/dev/null); then
  cache=${CHRONIK_CLUSTER_DIR:-../../.venv/cluster}/previous-${commit:0:12}
  if [ ! -x "$cache/chronik-server" ]; then
    rm -rf "$cache.tmp" && mkdir -p "$cache.tmp/source" "$cache"
    if git -C "$(git rev-parse --show-toplevel)" archive --prefix=source/ "$commit" | tar -x -C "$cache.tmp" &&
      out=$(cd "$cache.tmp" && pwd) && (cd "$out/source" && CGO_ENABLED=0 go build -buildvcs=false \
        -ldflags "-s -w -X github.com/chronik-io/chronik/internal/version.Version=$release" -o "$out/" ./cmd/chronik-server) >"$cache.tmp/build" 2>&1; then
      mv "$cache.tmp/chronik-server" "$cache/"
    else
      WHY="$release cannot be built: $(tail -n 1 "$cache.tmp/build" 2>/dev/null)"
    fi
    rm -rf "$cache.tmp"
  fi
  [ ! -x "$cache/chronik-server" ] || PREVIOUS=$(cd "$cache" && pwd)/chronik-server
else
  WHY="this clone does not have $release"
fi
