#!/usr/bin/env bash
# Turns this process, which is in new namespaces, into the first one of a container.
# run.sh ROOT ro|rw HOSTNAME HOSTS UID:GID WORKDIR [SOURCE:TARGET]... -- [NAME=VALUE]... -- COMMAND...
set -euo pipefail
root=$1 mode=$2 user=$5 workdir=$6
hostname "$3"
mount --make-rprivate /
mount --bind "$root" "$root"
mkdir -p "$root/proc" "$root/dev"
mount -t proc proc "$root/proc"

bind() {
  if [ -d "$1" ]; then mkdir -p "$root$2"; else mkdir -p "$(dirname "$root$2")" && touch "$root$2"; fi
  mount --bind "$1" "$root$2"
}
bind "$4" /etc/hosts
bind /dev/null /dev/null
shift 6
while [ "$1" != -- ]; do
  bind "${1%%:*}" "${1#*:}"
  shift
done
mount -o "remount,bind,$mode" "$root"

shift
environment=()
while [ "$1" != -- ]; do
  environment+=("$1")
  shift
done
shift
exec env -i "${environment[@]}" "$(type -P unshare)" --root "$root" --wd "$workdir" --setuid "${user%:*}" --setgid "${user#*:}" "$@"
