#!/usr/bin/env bash
# Builds the image and runs it without a container engine, as root or with sudo: run.sh [FLAG OF GO TEST]...
set -euo pipefail
cd "$(dirname "$0")/../../.."

scripts/need.sh bash-static buildah busybox=busybox-static ip=iproute2 kcat nsenter=util-linux runc
[ -e /usr/share/java/zookeeper.jar ] || scripts/need.sh libzookeeper-java
scripts/need.sh java=default-jre-headless
PATH=$(scripts/need-conda.sh docker-compose docker-compose):$PATH
root=()
[ "$EUID" = 0 ] || root=(-exec "sudo --non-interactive env 'PATH=$PATH'")
go test -tags deploy -count=1 -v -timeout 30m -parallel 3 "${root[@]}" ./tests/deploy/container "$@"
