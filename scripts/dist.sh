#!/usr/bin/env bash
# Builds archives, packages and checksums in dist/, and publishes nothing: scripts/dist.sh VERSION [OS/ARCH...]
# VERSION is what the programs report. It needs no tag and no remote.
set -euo pipefail
cd "$(dirname "$0")/.."

export VERSION=${1:?usage: scripts/dist.sh VERSION [OS/ARCH...]}
shift
known=$(sed -nE 's,^ +- ([a-z]+)_([a-z0-9]+)$,\1/\2,p' .goreleaser.yaml | sort -u | xargs)
export PLATFORMS=${*:-$known}
for platform in $PLATFORMS; do
  if [[ " $known " != *" $platform "* ]]; then
    echo "there is no platform '$platform'; choose from: $known" >&2
    exit 2
  fi
done

PACKAGE_VERSION=$(scripts/package-version.sh)
SOURCE_DATE_EPOCH=$(git log -1 --no-show-signature --format=%ct)
PATH=$PATH:$(scripts/need-conda.sh goreleaser 'goreleaser=2')
STAGE=$(mktemp -d)
trap 'rm -rf "$STAGE"' EXIT
export PACKAGE_VERSION SOURCE_DATE_EPOCH STAGE

umask 022
mkdir "$STAGE/man" "$STAGE/doc" "$STAGE/doc/deploy"
cp man/*.1 "$STAGE/man"
gzip -9n "$STAGE"/man/*
cp -R README.md docs "$STAGE/doc"
cp -R deploy/monitoring "$STAGE/doc/deploy"
cp LICENSE "$STAGE/doc/copyright"
chmod -R u=rwX,go=rX "$STAGE/doc"

cp .goreleaser.yaml "$STAGE/config.yaml"
for platform in $known; do
  [[ " $PLATFORMS " == *" $platform "* ]] || sed -i.old "/- ${platform/\//_}\$/d" "$STAGE/config.yaml"
done
options=(--snapshot --clean --timeout 2h --config "$STAGE/config.yaml")
[[ $PLATFORMS == *linux/* ]] || options+=(--skip nfpm)
goreleaser release "${options[@]}"
