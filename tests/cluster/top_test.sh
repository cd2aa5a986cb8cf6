#!/usr/bin/env bash
# chronik-top in tmux: a killed node, an added node and a deleted topic appear on its screens, then lag and records. Each timed check prints the time since the kill, or since
# the command returned. LIMIT_MS is the longest that passes: the default only ends a test that hangs. LIMIT_MS=1000 checks the promised second.
set -uo pipefail
cd "$(dirname "$0")"
command -v tmux >/dev/null || { echo 'Bail out! tmux is not installed'; exit 1; }
. ./tap.sh
LIMIT_MS=${LIMIT_MS:-120000}
term() { tmux -u -f /dev/null -S "$WORK/tmux" "$@"; }
trap 'term kill-server 2>/dev/null; killed node4 >/dev/null 2>&1; cleanup' EXIT

now_ms() { echo $((${EPOCHREALTIME/[.,]/} / 1000)); }

# open SESSION COLUMNS LINES FLAGS...
open() { term new-session -d -s "$1" -x "$2" -y "$3" "$BIN/chronik-top" "${@:4}"; }

# shows SESSION PATTERN [ABSENT]: the screen has a line like PATTERN, and none like ABSENT.
shows() {
  local screen; screen=$(term capture-pane -p -t "$1:")
  grep -qE -- "$2" <<<"$screen" && { [ $# = 2 ] || ! grep -qE -- "$3" <<<"$screen"; } || { echo "$screen"; return 1; }
}

# change COMMAND...: runs the command and starts the clock.
change() { "$@" && changed=$(now_ms); }
changed=0

# soon SESSION PATTERN [ABSENT]: the screen shows it within the limit.
soon() {
  within $((LIMIT_MS / 1000 + 5)) shows "$@" || return 1
  local took=$(($(now_ms) - changed))
  echo "after $took ms"
  [ "$took" -le "$LIMIT_MS" ]
}

ok 'start' ./start.sh
ok 'topics' ctl topic create orders doomed -p 3
open overview 80 24
open nodes 120 32 --screen nodes
open topics 80 24 --screen topics
open metadata 200 60 --screen metadata
open unsampled 80 24 --screen topics --interval 1h
for s in overview nodes topics metadata unsampled; do ok "$s: connected" within 30 shows "$s" 'live'; done
for s in topics metadata unsampled; do ok "$s: the topic is there" within 30 shows "$s" doomed; done
term send-keys -t unsampled: 5
ok 'unsampled: it follows the log' within 30 shows unsampled 'topic doomed'
term send-keys -t unsampled: 3

ok 'a topic is deleted' change ctl topic delete doomed --yes
ok 'metadata: the event' soon metadata 'Topic(Trashed|Deleted) .*doomed'
ok 'topics: it is gone' soon topics orders doomed
ok 'also without a sample that is due' soon unsampled orders doomed
term kill-session -t unsampled:

for role in follower controller; do
  node=$($role) id=${node#node}
  ok "kill -9 of the $role" change dead "$node"
  ok 'overview: not healthy' soon overview 'DEGRADED|UNAVAILABLE'
  ok 'nodes: it is down' soon nodes " $id ✗ (fenced|unreachable)"
  ok 'topics: replicas are missing' soon topics 'orders .*(under-replicated|offline)'
  ok 'metadata: the event' soon metadata "BrokerFenced +broker/$id "
  killed "$node" >/dev/null
  ok 'it starts again' ./start.sh "$node"
  for s in overview nodes topics; do ok "$s: healthy again" within 30 shows "$s" '● HEALTHY'; done
done

ok 'a fourth node starts' env WAIT=0 ./start.sh node4
ok 'a wrong address is named' within 30 gives 'advertises 127.0.0.1:9095, which will be used instead of --kafka' ctl cluster add-node 4 --kafka localhost:9999 --wal localhost:9294 --raft localhost:5004 --dry-run
ok 'it is added' change within 30 ctl cluster add-node 4 --kafka localhost:9095 --wal localhost:9294 --raft localhost:5004
ok 'metadata: the event' soon metadata 'NodeAdded +node/4 '
ok 'nodes: its row' soon nodes '^ +4 (●|▲|✗) '
ok 'overview: four nodes' soon overview 'nodes up +[34] of 4'

# write VALUE: one record to each partition of orders.
write() { for p in 0 1 2; do ctl produce orders -p "$p" <<<"$1" || return 1; done; }
# recorded TEXT: the recording has the text, as it is or in base64.
recorded() { grep -qF -e "$1" -e "$(printf %s "$1" | base64)" "$WORK/session.jsonl"; }
unrecorded() { recorded orders && ! recorded "$1"; }

open records 80 24 --screen topics --record "$WORK/session.jsonl"
ok 'records are written' write 'confidential'
ok 'a group is behind' ctl group seek laggard orders --to start --yes
ok 'overview: its lag at 80x24' within 30 shows overview ' laggard +3 '
ok 'overview: and the topic' within 30 shows overview '^ orders +[0-9]'
ok 'records: connected' within 30 shows records orders
term send-keys -t records: / orders Enter r
ok 'records: the newest ones' within 30 shows records confidential
ok 'a record with an escape sequence is written' write $'\e[2Jwiped'
ok 'records: it is shown as text' within 30 shows records '\\x1b\[2Jwiped'
term send-keys -t records: q
ok 'records: none is in the recording' unrecorded confidential

# flood: writes to orders with a hostile client id, and looks at the screen.
flood() { ctl produce orders -X client.id=$'\e[2Jflood' <<<"$(seq 5000)" && shows clients "$@"; }
open clients 120 24 --screen topics
ok 'clients: connected' within 30 shows clients orders
term send-keys -t clients: / orders Enter u
ok 'clients: the producer of the topic, as text' within 30 flood 'ANONYMOUS +·\[2Jflood +127.0.0.1 .*KiB .*orders'
term send-keys -t clients: '!'
ok 'clients: the command for its quota' within 30 flood 'quota set .*user/ANONYMOUS .*client/.*2Jflood'
term send-keys -t clients: 7
ok 'clients: all of them' within 30 shows clients 'ANONYMOUS +chronik' 'CLIENTS OF'
ok 'clients: a node is killed' dead node4
ok 'clients: it is named' within 30 shows clients 'node 4 is missing'
ok 'also by client list' gives 'node 4 is missing' ctl client list
term kill-session -t clients:

ok 'a rollback preview' ctl rollback --to-time -1s --dry-run
ok 'metadata: its bookkeeping' within 30 shows metadata 'no change: the controller'
ok 'overview: it is hidden' within 30 shows overview 'b shows bookkeeping' 'no change'
term send-keys -t overview: b
ok 'overview: b shows it' within 30 shows overview 'no change'
finish
