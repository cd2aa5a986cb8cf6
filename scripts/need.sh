#!/usr/bin/env bash
# Installs the Debian packages of the programs that are missing: scripts/need.sh PROGRAM[=PACKAGE]...
# Fails with their names if it cannot.
set -euo pipefail
missing=()
for wanted; do
  type -P "${wanted%%=*}" >/dev/null || missing+=("${wanted#*=}")
done
[ ${#missing[@]} -gt 0 ] || exit 0

apt=(env DEBIAN_FRONTEND=noninteractive apt-get -qq)
[ "$EUID" = 0 ] || apt=(sudo --non-interactive "${apt[@]}")
if ! { "${apt[@]}" update && "${apt[@]}" install -y --no-install-recommends "${missing[@]}"; } >/dev/null; then
  echo "install these packages first: ${missing[*]}" >&2
  exit 1
fi
