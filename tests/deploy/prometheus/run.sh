#!/usr/bin/env bash
# Tests the alert rules and the dashboard with a real Prometheus. Arguments go to go test.
set -euo pipefail
cd "$(dirname "$0")/../../.."

# Debian's package is only unpacked: installing it would start a service. conda-forge's has no promtool.
unpacked=$PWD/.venv/debian/prometheus
PATH=$PATH:$unpacked/usr/bin
if ! type -P prometheus >/dev/null || ! type -P promtool >/dev/null; then
  mkdir -p "$unpacked"
  if ! (cd "$unpacked" && rm -f ./*.deb && apt-get -qq download prometheus && dpkg --extract ./*.deb .) || ! type -P promtool >/dev/null; then
    echo "install prometheus and promtool first, or run apt-get update" >&2
    exit 1
  fi
fi
go test -count=1 -v -timeout 15m -tags deploy ./tests/deploy/prometheus "$@"
