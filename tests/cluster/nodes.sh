# What start.sh, stop.sh and the tests know of the three nodes. To be sourced, in this folder.
# DATA is where the nodes' directories, pids and logs are: data by default.
DATA=${DATA:-data}

# alive PID: the process runs. One that has ended and whose parent has not asked for it yet does not. A killed process counts until its last
# thread has ended: until then its ports and its lock are taken, although its state is that of a zombie.
alive() {
  kill -0 "$1" 2>/dev/null || return 1
  [ ! -r "/proc/$1/status" ] || awk '/^State:/ { ended = $2 ~ /[ZX]/ } /^Threads:/ { threads = $2 } END { exit ended && threads < 2 }' "/proc/$1/status" 2>/dev/null
}

# running NODE: its process runs. A pid that another program has by now is not it.
running() {
  local pid
  [ -s "$DATA/$1.pid" ] || return 1
  pid=$(cat "$DATA/$1.pid")
  alive "$pid" || return 1
  [ ! -r "/proc/$pid/cmdline" ] || grep -qE "$1\.toml|start\.sh" "/proc/$pid/cmdline" # start.sh for the moment before it becomes the server
}

# waits <LOG: what a node is waiting for, according to its log; nothing if it is not.
waits() {
  sed -nE 's/.* waiting_for="(([^"\\]|\\.)*)".*/\1/p' | tail -n 1
}

# addresses NODE PORT: where it listens, as in its settings. Three nodes have nine ports from PORT on.
addresses() {
  printf 'kafka = "127.0.0.1:%d"\nwal = "127.0.0.1:%d"\nraft = "127.0.0.1:%d"\n' $(($2 + $1 - 1)) $(($2 + $1 + 2)) $(($2 + $1 + 5))
}

# bootstrap PORT: the addresses of those three nodes for clients.
bootstrap() { echo "127.0.0.1:$1,127.0.0.1:$(($1 + 1)),127.0.0.1:$(($1 + 2))"; }

# node_settings NODE PORT: of a cluster of three, with the TOML in SETTINGS, where {id} is the node's id. Nodes that join it have ports from PORT + 20 on.
node_settings() {
  local peer more=${SETTINGS:-}
  printf 'node_id = %d\nhttp = "off"\n%s\n[bind]\n' "$1" "${more//\{id\}/$1}"
  addresses "$1" $(($1 > 3 ? $2 + 20 : $2))
  for peer in 1 2 3; do
    printf '[[peers]]\nid = %d\n' "$peer"
    addresses "$peer" "$2"
  done
}
