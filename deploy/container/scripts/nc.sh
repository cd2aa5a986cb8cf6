#!/bin/bash
# Adds -z, which most health checks use, to BusyBox's nc. Options may follow the address.
all=("$@") address=() scan='' verbose='' limit=10 other=''
while [ $# -gt 0 ]; do
  OPTIND=1
  while getopts :zvn4w: option; do
    case $option in
      z) scan=1 ;;
      v) verbose=1 ;;
      w) limit=$OPTARG ;;
      n | 4) ;;
      *) other=$OPTARG ;;
    esac
  done
  shift $((OPTIND - 1))
  [ $# = 0 ] || { address+=("$1") && shift; }
done
[ "$scan" ] || exec busybox nc "${all[@]}"
if [ "$other" ] || [ ${#address[@]} != 2 ]; then
  echo "usage: nc -z [-v] [-w SECONDS] HOST PORT" >&2
  exit 2
fi
# shellcheck disable=SC2016 # the inner shell expands them
if ! said=$(timeout "$limit" bash -c 'exec 3<>"/dev/tcp/$1/$2"' nc "${address[@]}" 2>&1); then
  [ ! "$verbose" ] || echo "${said:-nc: timed out}" >&2
  exit 1
fi
[ ! "$verbose" ] || echo "Connection to ${address[*]} port [tcp] succeeded!" >&2
