#!/usr/bin/env bash
# Builds Chronik, measures it beside Apache Kafka on this machine, and writes the table in docs/reference/performance.md.
# Arguments are those of side-by-side.py, such as --rounds 3. With --only, the rows are printed instead, unless --append is given.
set -euo pipefail
cd "$(dirname "$0")/.."
make --no-print-directory build
exec bench/side-by-side.py --write docs/reference/performance.md "$@"
