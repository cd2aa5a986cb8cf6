#!/usr/bin/env bash
# Prints the directory that holds the four binaries of a commit, and builds them from git if they are not there yet.
# Usage: scripts/release-binaries.sh COMMIT
# The directory is in $CHRONIK_CACHE, by default chronik-tests in the user's cache directory.
set -euo pipefail

fail() {
  echo "release-binaries.sh: $*" >&2
  exit 1
}

[ $# -eq 1 ] || fail 'usage: scripts/release-binaries.sh COMMIT'
release=$1
root=$(cd "$(dirname "$0")/.." && pwd)
commit=$(git -C "$root" rev-parse --quiet --verify "$release^{commit}") ||
  fail "this clone does not have $release; if it is shallow, run: git fetch --unshallow"

cache=${CHRONIK_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/chronik-tests}
mkdir -p "$cache"
cache=$(cd "$cache" && pwd)
name=release-${commit:0:12}
binaries=(chronik-server chronikctl chronik-bench chronik-top)

if [ ! -d "$cache/$name" ]; then
  work=$(mktemp -d "$cache/build.XXXXXX")
  trap 'rm -rf "$work"' EXIT
  git -C "$root" archive --prefix=source/ "$commit" | tar -x -C "$work"
  CGO_ENABLED=0 "${GO:-go}" build -C "$work/source" -buildvcs=false -o "$work/$name/" \
    -ldflags "-s -w -X github.com/chronik-io/chronik/internal/version.Version=$release" "${binaries[@]/#/./cmd/}" >&2 ||
    fail "$release does not build"
  # The rename fails if a concurrent run finished first. Its binaries are as good.
  why=$(mv "$work/$name" "$cache/" 2>&1) || [ -d "$cache/$name" ] || fail "$why"
fi

for binary in "${binaries[@]}"; do
  [ -x "$cache/$name/$binary" ] || fail "$cache/$name lacks $binary; delete the directory to build it again"
done
echo "$cache/$name"
