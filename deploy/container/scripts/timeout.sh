#!/bin/bash
# timeout DURATION COMMAND... exits with 124 if the command takes longer. BusyBox's timeout ignores the PATH, and each call leaves a
# zombie behind if the node is process 1.
[[ $# -ge 2 && $1 =~ ^[0-9]+(\.[0-9]+)?[smhd]?$ ]] || exec busybox timeout "$@"
[[ ! $1 =~ ^[0.]+[smhd]?$ ]] || exec "${@:2}"
"${@:2}" <&0 &
command=$! expired=''
sleep "$1" &
timer=$!
trap 'kill $command' INT TERM
# wait -n can miss a process that has already ended, so this polls.
while kill -0 $command 2>/dev/null && kill -0 $timer 2>/dev/null; do sleep 0.02; done
kill $command 2>/dev/null && expired=124
wait $command
code=$?
{ kill -KILL $timer && wait $timer; } 2>/dev/null
exit "${expired:-$code}"
