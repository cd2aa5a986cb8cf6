#!/usr/bin/env bash
# Builds Chronik, measures it beside Apache Kafka on this machine, and writes the tables in docs/reference/performance.md.
# Arguments are those of side-by-side.py, such as --table main, or --only async --rounds 1. With --only, the rows are printed instead.
set -euo pipefail
cd "$(dirname "$0")/.."
make --no-print-directory build
exec bench/side-by-side.py --write docs/reference/performance.md "$@"
