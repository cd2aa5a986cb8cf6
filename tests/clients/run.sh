#!/usr/bin/env bash
# Runs real Kafka clients against one node or three: franz-go, sarama, segmentio, confluent (librdkafka), kafka-python, the Java client,
# Kafka's console tools, and kcat; transactional producers also of aiokafka and kafkajs. On three nodes also Kafka Connect, MirrorMaker and
# Kafka Streams (apps), and the exactly-once modes of Flink, Connect, Streams, Spring and syslog-ng (frameworks; FRAMEWORKS=regexp selects).
# The suite "changes" adds and removes nodes and moves replicas with topicctl and with Kafka's tools.
# The suite "groups" has consumer groups (KIP-848) and share groups: Java, librdkafka, franz-go and Kafka's tools. GROUPS_KAFKA chooses the Java release.
# The suite "migration" moves clients and frameworks from Kafka to three nodes with a mirror. MIGRATION is a pattern for go test -run.
# The suite "store" has clients of backups and tiered topics, on three nodes of its own. STORE is a pattern for go test -run.
# The suite "registry" decodes the records of Confluent's serializers with chronikctl and a schema registry.
# Usage: run.sh [1|3] [go|python|java|transactions|groups|console|kcat|sasl|registry|apps|frameworks|changes|migration|store]...   (one node, and all suites without an argument)
# On three nodes each client also works on while nodes are killed (kills.sh); KILLS=only runs nothing but that.
# It installs what it needs: Go modules, Python virtual environments, jars by their Maven coordinates, npm packages, kcat from Debian.
# CHRONIK_BOOTSTRAP=host:port uses a server that runs already, without kills. CHRONIK_CLIENTS_DIR keeps the downloads (default
# .venv/clients). PORT is the first of the nine ports of three nodes (29600). KEEP=dir keeps the nodes' directories when a suite fails.
set -euo pipefail
cd "$(dirname "$0")"
export CGO_ENABLED=1 # for librdkafka
root=$(cd ../.. && pwd)
work=${CHRONIK_CLIENTS_DIR:-$root/.venv/clients}
kafka=4.4.0     # the Java client and the console tools
old_kafka=2.8.2
v1_kafka=3.6.2  # uses the first transaction protocol
kafkajs=2.2.4
old_kafkajs=1.16.0
old_aiokafka=0.10.0
old_confluent=2.3.0 # for Python
apps_kafka=4.3.1 # Connect, MirrorMaker with the cluster that it copies, and Streams
groups_kafka=${GROUPS_KAFKA:-4.3.1}
flink=2.2.1
flink_connector=5.0.0-2.2
spring=4.2.0
apicurio=2.3.1.Final
mkdir -p "$work"
. ./nodes.sh
nodes=1
case "${1:-}" in 1|3) nodes=$1; shift ;; esac
suites=("$@")
[ $# -gt 0 ] || suites=(go python java transactions groups console kcat sasl registry)
[ $# -gt 0 ] || [ "$nodes" = 1 ] || suites+=(apps frameworks changes migration store)
failed=()

end() {
  end_processes "$data"/*.pid
  rm -rf "$data"
}

start_server() {
  data=$(mktemp -d)
  trap end EXIT
  printf '[kafka]\n%s\n' "$often" >"$data/node.toml"
  "$bin/chronik-server" start --config "$data/node.toml" --data-dir "$data/node" --kafka 127.0.0.1:0 --wal 127.0.0.1:0 --raft 127.0.0.1:0 --http 127.0.0.1:0 \
    >"$data/node1.out" 2>"$data/node1.log" &
  echo $! >"$data/node1.pid"
  disown
  ready 1
  CHRONIK_BOOTSTRAP=$(address 1)
}

start_nodes() {
  local n
  data=$(mktemp -d)
  trap end EXIT
  export CHRONIK_NODES=$data
  for n in 1 2 3; do BASE_PORT=${PORT:-29600} launch "$n"; done
  for n in 1 2 3; do ready "$n"; done
  CHRONIK_BOOTSTRAP=$(address 1),$(address 2),$(address 3)
}

address() { sed -n 's/.*msg=ready kafka=\([^ ]*\).*/\1/p' "$data/node$1.out"; }

ready() {
  for _ in $(seq 300); do
    [ -z "$(address "$1")" ] || return 0
    sleep 0.1
  done
  cat "$data/node$1.log" >&2
  echo "node $1 did not start" >&2
  exit 1
}

# The newest release of each library runs everything, an old one what every application needs: all codecs, groups, offsets, topics.
suite_go() {
  go vet ./...
  go test -count=1 -parallel 8 -timeout 15m ${kills:+-v -run TestNodesKilled} -skip TestNodesKilledUnderGroupKinds ./... # that is in suite_groups
  [ -n "$kills" ] || go test -tags old -modfile=old.mod -count=1 -parallel 8 -timeout 5m -run 'TestCodecs|TestGroupResumesAtItsCommit|TestAdministration' ./...
}

# environment NAME PACKAGE==VERSION...: a virtual environment of Python with these and the codecs.
environment() {
  local dir=$work/python-$1 want
  shift
  want=$(printf '%s\n' "$@" && cat python/requirements.txt)
  [ "$want" = "$(cat "$dir/installed" 2>/dev/null)" ] && return
  python3 -m venv --clear "$dir"
  "$dir/bin/pip" install --quiet --disable-pip-version-check -r python/requirements.txt
  [ $# -eq 0 ] || "$dir/bin/pip" install --quiet --disable-pip-version-check "$@"
  echo "$want" >"$dir/installed"
}

old_environment() { environment old "confluent-kafka==$old_confluent" "aiokafka==$old_aiokafka"; }

suite_python() {
  local old core=(codecs group_resumes_at_its_commit offsets_and_times admin)
  environment newest
  if [ -z "$kills" ]; then
    "$work/python-newest/bin/python" python/test_kafka_python.py
    "$work/python-newest/bin/python" python/test_confluent.py
    for old in 3.0.7 2.0.6; do
      echo "# kafka-python $old"
      environment "$old" "kafka-python==$old"
      "$work/python-$old/bin/python" python/test_kafka_python.py "${core[@]/#/KafkaPython.test_}"
    done
    echo "# confluent-kafka $old_confluent"
    old_environment
    "$work/python-old/bin/python" python/test_confluent.py
  fi
  [ -z "${CHRONIK_NODES:-}" ] || "$work/python-newest/bin/python" python/test_killed.py
}

dependencies() { "$root/scripts/need-jars.sh" "$@"; }

jars() {
  libs=$work/libs-$kafka
  dependencies "$libs" org.apache.kafka:{kafka_2.13,kafka-tools,kafka-clients}:"$kafka" org.apache.logging.log4j:{log4j-core,log4j-slf4j-impl,log4j-1.2-api}:2.24.3
}

# node_modules [VERSION]: installs kafkajs in the directory $js.
node_modules() {
  local version=${1:-$kafkajs}
  js=$work/node-$version
  "$root/scripts/need.sh" npm
  [ -d "$js/node_modules/kafkajs" ] || npm install --silent --no-audit --no-fund --prefix "$js" "kafkajs@$version" >/dev/null
}

suite_java() {
  jars
  local run=(java -Dlog4j2.configurationFile="$libs/log4j2.properties" -cp "$libs/*") old=$work/libs-$old_kafka
  if [ -z "$kills" ]; then
    "${run[@]}" java/ClientTest.java "$CHRONIK_BOOTSTRAP"
    echo "# kafka-clients $old_kafka"
    dependencies "$old" org.apache.kafka:kafka-clients:"$old_kafka" org.slf4j:slf4j-nop:1.7.30
    java -cp "$old/*" java/CoreTest.java "$CHRONIK_BOOTSTRAP"
  fi
  [ -z "${CHRONIK_NODES:-}" ] || "${run[@]}" java/KilledTest.java "$CHRONIK_BOOTSTRAP"
}

# Transactional producers that are not Go's. Each is a program, which transactions_test.go runs.
suite_transactions() {
  local old=$work/libs-$v1_kafka java='java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC' name # which start quickly
  jars
  dependencies "$old" org.apache.kafka:kafka-clients:"$v1_kafka" org.slf4j:slf4j-nop:1.7.36
  environment newest
  old_environment
  node_modules "$old_kafkajs"
  node_modules
  for name in "$kafka" "$v1_kafka"; do
    mkdir -p "$work/copier-$name"
    javac -d "$work/copier-$name" -cp "$work/libs-$name/*" java/Copier.java
  done
  cat >"$work/copiers" <<END
java-$kafka $java -cp $work/copier-$kafka:$(printf %s: "$libs"/{kafka-clients,slf4j-api}-*.jar) Copier
java-$v1_kafka $java -cp $work/copier-$v1_kafka:$old/* Copier
aiokafka $work/python-newest/bin/python python/copier.py
kafkajs env NODE_PATH=$js/node_modules KAFKAJS_NO_PARTITIONER_WARNING=1 node node/copier.js
END
  cat "$work/copiers" - >"$work/copiers-all" <<END
aiokafka-$old_aiokafka $work/python-old/bin/python python/copier.py
kafkajs-$old_kafkajs env NODE_PATH=$work/node-$old_kafkajs/node_modules node node/copier.js
END
  [ -n "$kills" ] || CHRONIK_COPIERS=$work/copiers-all go test -count=1 -parallel 8 -timeout 5m -run TestTransactionsCopyExactlyOnce .
  [ -z "${CHRONIK_NODES:-}" ] || CHRONIK_COPIERS=$work/copiers go test -count=1 -parallel 8 -timeout 5m -v -run TestNodesKilledInTransactions .
}

# Members of consumer groups and share groups. Those that are not Go's are programs, which members_test.go runs.
suite_groups() {
  local kafka=$groups_kafka classes=$work/groups-$groups_kafka java code=0
  jars
  environment newest
  javac -J-XX:TieredStopAtLevel=1 -proc:none -d "$classes" -cp "$libs/*" java/{Member,Copier,GroupsTest}.java
  java="java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp $classes:$(printf %s: "$libs"/{kafka-clients,slf4j-api}-*.jar)"
  printf '%s\n' "java-$kafka $java Member" "librdkafka $work/python-newest/bin/python python/member.py" >"$classes/members"
  echo "java-$kafka $java -Dgroup.protocol=consumer Copier" >"$classes/copiers"
  export CHRONIK_MEMBERS=$classes/members CHRONIK_COPIERS=$classes/copiers CHRONIK_COPIERS_FENCE=1
  if [ -z "$kills" ]; then
    go test -count=1 -parallel 8 -timeout 10m -v -run 'TestGroupKinds|TestTransactionsCopyExactlyOnce' . || code=1
    $java GroupsTest "$CHRONIK_BOOTSTRAP" || code=1
    CHRONIK_LIBS=$libs ./console_groups.sh || code=1
  fi
  [ -z "${CHRONIK_NODES:-}" ] || go test -count=1 -timeout 15m -v -run 'TestNodesKilled(UnderGroupKinds|InTransactions)' . || code=1
  return "$code"
}

suite_console() {
  jars
  export CHRONIK_LIBS=$libs
  [ -n "$kills" ] || ./console.sh
  [ -z "${CHRONIK_NODES:-}" ] || ./console_killed.sh
}

suite_kcat() {
  "$root/scripts/need.sh" kcat
  [ -n "$kills" ] || ./kcat.sh
  [ -z "${CHRONIK_NODES:-}" ] || ./kcat_killed.sh
}

suite_sasl() {
  [ -z "$kills" ] || return 0
  "$root/scripts/need.sh" kcat
  jars
  environment newest
  node_modules
  NODE_PATH=$js/node_modules CHRONIK_LIBS=$libs CHRONIK_PYTHON=$work/python-newest/bin/python ./sasl.sh
}

suite_registry() {
  [ -z "$kills" ] || return 0
  local dir=$work/apicurio-$apicurio
  if [ ! -f "$dir/complete" ]; then
    "$root/scripts/need.sh" mvn=maven
    mkdir -p "$dir"
    (cd "$dir" && mvn -q -B dependency:copy -Dartifact="io.apicurio:apicurio-registry-app:$apicurio:tar.gz:all" -DoutputDirectory="$dir" && tar xzf ./*.tar.gz)
    touch "$dir/complete"
  fi
  environment registry 'confluent-kafka[avro,json,protobuf,schemaregistry]' grpcio-tools==1.86.0
  ./registry.sh "$dir/apicurio-registry-app-$apicurio-runner.jar" "$work/python-registry/bin/python"
}

apps_jars() {
  export CHRONIK_LIBS=$work/libs-apps-$apps_kafka
  dependencies "$CHRONIK_LIBS" org.apache.kafka:{kafka_2.13,kafka-tools,kafka-streams,connect-runtime,connect-file,connect-mirror}:"$apps_kafka" \
    org.apache.logging.log4j:{log4j-core,log4j-slf4j-impl,log4j-1.2-api}:2.24.3
}

suite_apps() {
  [ -n "${CHRONIK_NODES:-}" ] || { echo 'apps: only on three nodes'; return 1; }
  "$root/scripts/need.sh" curl
  apps_jars
  PORT=$((${PORT:-29600} + 9)) ./apps.sh
}

# syslog_ng DIR: unpacks Debian's packages. Installing them would replace the machine's log daemon.
syslog_ng() {
  local deb needs
  [ ! -f "$1/complete" ] || return 0
  mkdir -p "$1"
  apt-get update -qq
  mapfile -t needs < <(apt-cache depends syslog-ng-{core,mod-rdkafka} | awk '$1 == "Depends:" && $2 ~ /^lib/ { print $2 }')
  apt-get install -y -qq --no-upgrade kcat "${needs[@]}" >/dev/null
  (cd "$1" && apt-get download -qq syslog-ng-{core,mod-rdkafka})
  for deb in "$1"/*.deb; do dpkg -x "$deb" "$1"; done
  touch "$1/complete"
}

flink_jars() {
  flink_libs=$work/libs-flink-$flink-$flink_connector
  dependencies "$flink_libs" org.apache.flink:flink-{clients,streaming-java,connector-base}:"$flink" \
    org.apache.flink:flink-connector-kafka:"$flink_connector" org.slf4j:slf4j-simple:1.7.36
}

# Frameworks that manage transactions themselves. Each is a program as in suite_transactions. They are large, so they run one at a time.
suite_frameworks() {
  [ -n "${CHRONIK_NODES:-}" ] || { echo 'frameworks: only on three nodes'; return 1; }
  local classes=$work/frameworks spring_libs=$work/libs-spring-$spring name code=0
  local java="java -Xmx512m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Djava.io.tmpdir=$CHRONIK_NODES -Dorg.slf4j.simpleLogger.defaultLogLevel=warn"
  apps_jars
  flink_jars
  dependencies "$spring_libs" org.springframework.kafka:spring-kafka:"$spring" org.slf4j:slf4j-simple:2.0.17
  syslog_ng "$work/syslog-ng"
  javac -J-XX:TieredStopAtLevel=1 -proc:none -d "$classes" -cp "$CHRONIK_LIBS/*:$flink_libs/*:$spring_libs/*" frameworks/*.java
  cat >"$classes/copiers" <<END
flink-incrementing $java -cp $classes:$flink_libs/* FlinkCopier INCREMENTING
flink-pooling $java -cp $classes:$flink_libs/* FlinkCopier POOLING
connect $java -cp $classes:$CHRONIK_LIBS/* ConnectCopier
streams $java -cp $classes:$CHRONIK_LIBS/* StreamsCopier
spring $java -cp $classes:$spring_libs/* SpringCopier
syslog-ng frameworks/syslog-ng.sh $work/syslog-ng
END
  local names prints
  names=$(cut -d ' ' -f 1 "$classes/copiers" | grep -E "${FRAMEWORKS:-.}")
  for name in $names; do
    prints='on purpose'
    [ "$name" != syslog-ng ] || prints=''
    CHRONIK_COPIER_PRINTS=$prints CHRONIK_COPIERS=$classes/copiers \
      go test -count=1 -timeout 10m -v -run "TestNodesKilledInTransactions/^$name\$" . || code=1
  done
  return "$code"
}

suite_changes() {
  [ -n "${CHRONIK_NODES:-}" ] || { echo 'changes: only on three nodes'; return 1; }
  jars
  CGO_ENABLED=0 go build -C topicctl -o "$work/topicctl" github.com/segmentio/topicctl/cmd/topicctl
  CHRONIK_LIBS=$libs TOPICCTL=$work/topicctl PORT=${PORT:-29600} ./changes.sh
}

# Clients work on Kafka, and continue here after a mirror's cut-over. Each test starts a node of Kafka (kafka.sh).
suite_migration() {
  [ -n "${CHRONIK_NODES:-}" ] || { echo 'migration: only on three nodes'; return 1; }
  local classes=$work/migration client java
  apps_jars
  flink_jars
  environment newest
  javac -J-XX:TieredStopAtLevel=1 -proc:none -d "$classes" -cp "$CHRONIK_LIBS/*:$flink_libs/*" java/{Member,Copier}.java migration/*.java
  java="java -Xmx512m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Djava.io.tmpdir=$CHRONIK_NODES -Dorg.slf4j.simpleLogger.defaultLogLevel=error"
  java+=" -Dlog4j2.configurationFile=$CHRONIK_LIBS/log4j2.properties -cp $classes"
  client=$java:$(printf %s: "$CHRONIK_LIBS"/{kafka-clients,lz4-java,slf4j-api}-*.jar)
  printf '%s\n' "java $client Member" "librdkafka $work/python-newest/bin/python python/member.py" >"$classes/members"
  echo "java $client Copier" >"$classes/copiers"
  cat >"$classes/applications" <<END
seeker $client Seeker
streams $java:$CHRONIK_LIBS/* StreamsCounter
connect $java:$CHRONIK_LIBS/* ConnectFiles
flink $java:$flink_libs/* FlinkSavepoint
END
  # Without CHRONIK_NODES no node is killed, so a copier must not end.
  CHRONIK_NODES='' CHRONIK_MEMBERS=$classes/members CHRONIK_COPIERS=$classes/copiers CHRONIK_APPLICATIONS=$classes/applications \
    go test -count=1 -parallel 12 -timeout 20m -v -run "${MIGRATION:-TestMigration}" .
}

# Each test starts three nodes with a directory as their store (store/nodes.sh), on the nine ports from PORT + 40 on.
suite_store() {
  [ -z "$kills" ] || return 0
  local classes=$work/store client java='java -Xmx512m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC'
  jars
  apps_jars
  environment newest
  CHRONIK_SITES=$(mktemp -d)
  export CHRONIK_SITES
  trap 'end_processes "$CHRONIK_SITES"/*/nodes/*.pid; rm -rf "$CHRONIK_SITES"' EXIT # of the suite's subshell
  javac -J-XX:TieredStopAtLevel=1 -proc:none -d "$classes" -cp "$CHRONIK_LIBS/*" java/{Member,Copier}.java migration/StreamsCounter.java store/*.java
  java+=" -Djava.io.tmpdir=$CHRONIK_SITES -Dlog4j2.configurationFile=$CHRONIK_LIBS/log4j2.properties -cp $classes"
  client=$java:$(printf %s: "$CHRONIK_LIBS"/{kafka-clients,lz4-java,slf4j-api}-*.jar)
  printf '%s\n' "java $client Member" "librdkafka $work/python-newest/bin/python python/member.py" >"$classes/members"
  echo "java $client Copier" >"$classes/copiers"
  cat >"$classes/applications" <<END
streams $java:$CHRONIK_LIBS/* StreamsCounter
writer $client NumberWriter
java $client StoredReader
kafka-python $work/python-newest/bin/python python/stored_reader.py
tools $java:$libs/*
END
  CHRONIK_NODES='' BASE_PORT=$((${PORT:-29600} + 40)) CHRONIK_MEMBERS=$classes/members CHRONIK_COPIERS=$classes/copiers \
    CHRONIK_APPLICATIONS=$classes/applications go test -count=1 -timeout 30m -v -run "${STORE:-TestStore}" .
}

if [ -z "${CHRONIK_BOOTSTRAP:-}" ]; then
  if [ "$nodes" = 3 ]; then start_nodes; else start_server; fi
fi
kills=''
[ -z "${CHRONIK_NODES:-}" ] || [ "${KILLS:-}" != only ] || kills=only
export CHRONIK_BOOTSTRAP
echo "# server at $CHRONIK_BOOTSTRAP"
for s in "${suites[@]}"; do
  echo "# $s ($SECONDS s)"
  # In a subshell with -e of its own: a suite ends at its first failing command, the others go on.
  set +e
  (set -e; "suite_$s")
  [ $? -eq 0 ] || failed+=("$s")
  set -e
done
if [ ${#failed[@]} -gt 0 ]; then
  echo "not ok: ${failed[*]} ($SECONDS s)"
  [ -z "${data:-}" ] || tail -n 20 "$data"/*.log
  [ -z "${data:-}" ] || [ -z "${KEEP:-}" ] || cp -a "$data" "$KEEP"
  exit 1
fi
echo "ok: ${suites[*]} ($SECONDS s)"
