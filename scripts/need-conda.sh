#!/usr/bin/env bash
# Prints the folder that has PROGRAM, and installs its conda-forge package below .venv if it is not on the PATH: scripts/need-conda.sh PROGRAM PACKAGE
# Fails with its name if it cannot.
set -euo pipefail
program=$1 package=$2
if found=$(type -P "$program"); then
  dirname "$found"
  exit 0
fi

prefix=$(cd "$(dirname "$0")/.." && pwd)/.venv/conda/$program
if [ ! -x "$prefix/bin/$program" ] && ! micromamba create --yes --quiet --prefix "$prefix" --override-channels --channel conda-forge "$package" >&2; then
  echo "install $program first, or micromamba, which gets it from conda-forge" >&2
  exit 1
fi
echo "$prefix/bin"
