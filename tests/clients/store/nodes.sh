#!/usr/bin/env bash
# The nodes of a test of the suite "store". Usage: nodes.sh start | kill | copy DIRECTORY
# DATA, BASE_PORT and SETTINGS are those of tests/cluster/start.sh.
set -euo pipefail
. "$(dirname "$0")/../nodes.sh"

case $1 in
  start)
    TIMEOUT=120 "$bin/../tests/cluster/start.sh"
    CHRONIK_NODES=$DATA CHRONIK_BOOTSTRAP=$(bootstrap "$BASE_PORT") whole
    ;;
  kill) # also the applications that have a pid file there
    end_processes "$DATA"/*.pid
    rm -f "$DATA"/*.pid
    ;;
  copy) # a snapshot of the three disks
    mapfile -t pids < <(cat "$DATA"/node?.pid)
    trap 'kill -CONT "${pids[@]}"' EXIT
    kill -STOP "${pids[@]}"
    for pid in "${pids[@]}"; do
      while grep -qs '^State:.[RSD]' "/proc/$pid"/task/*/status; do sleep 0.01; done
    done
    mkdir "$2"
    cp -a "$DATA"/node? "$2"
    ;;
esac
