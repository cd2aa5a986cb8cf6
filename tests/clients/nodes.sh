# The nodes that run.sh starts and kills.sh kills. To be sourced. CHRONIK_NODES is the directory of their settings, data, pids and logs.
bin=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../bin" && pwd)
. "$bin/../tests/cluster/nodes.sh" # alive

# Logs are compacted often.
often='"log.cleaner.backoff.ms" = 500'

# launch NODE: starts it, and does not wait. Its first start needs BASE_PORT.
launch() {
  DATA=$CHRONIK_NODES WAIT=0 SETTINGS=$(printf '[kafka]\n%s\n"log.cleaner.min.cleanable.ratio" = 0.1' "$often") "$bin/../tests/cluster/start.sh" "node$1"
}

# end_processes PID_FILE...: kill -9, and waits until they have ended. Until then the next run would find their ports taken.
end_processes() {
  local pid pids
  pids=$(cat "$@" 2>/dev/null) || true
  for pid in $pids; do kill -9 "$pid" 2>/dev/null || true; done
  for pid in $pids; do
    while alive "$pid"; do sleep 0.02; done
  done
}

# gone NODE: kill -9, and its process has ended.
gone() { end_processes "$CHRONIK_NODES/node$1.pid"; }

# whole: waits until all nodes serve and every partition has all its replicas in sync.
whole() { "$bin/chronikctl" -q status --exit-when-healthy --timeout 60s >"$CHRONIK_NODES/status" 2>&1 || { cat "$CHRONIK_NODES/status" >&2; return 1; }; }
