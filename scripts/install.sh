#!/usr/bin/env bash
# Copies the programs, manual pages and completions below a prefix, or deletes them there: scripts/install.sh install|uninstall BIN PREFIX
set -euo pipefail
cd "$(dirname "$0")/.."
action=$1 bin=$2 prefix=$3
programs=(chronik-server chronikctl chronik-bench chronik-top)
umask 022

# place MODE FILE DIRECTORY
place() {
  local target=$prefix/$3/${2##*/}
  if [ "$action" = uninstall ]; then
    rm -f "$target"
  else
    mkdir -p "$prefix/$3"
    install -m "$1" "$2" "$target"
  fi
}

for program in "${programs[@]}"; do
  if [ "$action" = install ] && [ ! -x "$bin/$program" ]; then
    echo "$bin/$program is missing: run make build first" >&2
    exit 1
  fi
done
for program in "${programs[@]}"; do
  place 755 "$bin/$program" bin
  place 644 "man/$program.1" share/man/man1
  place 644 "completions/bash/$program" share/bash-completion/completions
  place 644 "completions/zsh/_$program" share/zsh/site-functions
  place 644 "completions/fish/$program.fish" share/fish/vendor_completions.d
done
echo "${action}ed ${programs[*]} in $prefix/bin"
