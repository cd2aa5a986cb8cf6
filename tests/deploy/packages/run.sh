#!/usr/bin/env bash
# Builds Chronik in each way that users install it, from a copy of the working tree, and runs checks.sh on a disposable copy of this machine.
# It needs Debian or Ubuntu, and root or sudo.
set -euo pipefail
cd "$(dirname "$0")/../../.."

scripts/need.sh curl ip=iproute2 kcat man=man-db rpm systemd-analyze=systemd
PATH=$PATH:$(scripts/need-conda.sh goreleaser 'goreleaser=2'):$(scripts/need-conda.sh actionlint actionlint)
actionlint

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
umask 022
chmod 755 "$work"
mkdir "$work/source"
git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -x --no-same-permissions -C "$work/source"
cd "$work/source"
git init --quiet
git add --all
git -c user.name=test -c user.email=test@example.invalid -c commit.gpgSign=false commit --quiet --message test
commit=$(git rev-parse HEAD)

# dist NAME: builds the files for this machine, into the folder NAME.
dist() {
  make dist PLATFORMS="linux/$(go env GOHOSTARCH)"
  (cd dist && sha256sum --check --strict checksums.txt)
  mkdir "$work/$1"
  mv dist/*.deb "$work/$1/chronik.deb"
  mv dist/*.rpm "$work/$1/chronik.rpm"
  mv dist/*.tar.gz "$work/$1/chronik.tar.gz"
}

# Git fetches the module from the copy, and the dependencies come from the module cache. A second cache keeps the copy out of the first.
go_install() {
  local module cache
  module=$(go list -m) cache=$(go env GOMODCACHE)
  go mod download
  GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0="url.file://$work/source.insteadOf" GIT_CONFIG_VALUE_0="https://$module" GIT_ALLOW_PROTOCOL=file \
    GOPRIVATE=$module GOPROXY=file://$cache/cache/download GOSUMDB=off GOTOOLCHAIN=local GOMODCACHE=$work/modules GOBIN=$work/go-install \
    "$(go env GOROOT)/bin/go" install -C / -trimpath -modcacherw -ldflags=-w "$module/cmd/...@$commit"
}

dist snapshot
go_install
git -c tag.gpgSign=false tag v1.0.0
dist release

root=()
[ "$EUID" = 0 ] || root=(sudo --non-interactive)
"${root[@]}" tests/deploy/packages/machine.sh "$work" /mnt/source/tests/deploy/packages/checks.sh "${commit:0:8}" v1.0.0
