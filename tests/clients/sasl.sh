#!/usr/bin/env bash
# Clients that authenticate over TLS, with a password and with a certificate, on nodes of their own. CHRONIK_LIBS is the directory of Kafka's jars,
# CHRONIK_PYTHON an interpreter with the clients for Python, and NODE_PATH contains kafkajs.
set -euo pipefail
cd "$(dirname "$0")"
bin=$(cd ../../bin && pwd) scripts=$PWD
dir=$(mktemp -d)
node=
end() {
  [ -z "$node" ] || { kill "$node" 2>/dev/null && wait "$node"; } || true # it writes to its directory until it has stopped
  rm -rf "$dir"
}
trap end EXIT
cd "$dir"
number=0
check() { # description expected actual
  number=$((number + 1))
  if [ "$2" = "$3" ]; then
    echo "ok $number - $1"
  else
    printf 'not ok %d - %s\n# want: %s\n# got:  %s\n' "$number" "$1" "$2" "$3"
    tail -n 20 log
    exit 1
  fi
}
run() { java -Xshare:auto -XX:TieredStopAtLevel=1 -Dlog4j2.configurationFile="$CHRONIK_LIBS/log4j2.properties" -cp "$CHRONIK_LIBS/*" "$@"; }

"$bin/chronikctl" -q cert create-ca >/dev/null
"$bin/chronikctl" -q cert create-node --id 1 --host 127.0.0.1 >/dev/null

# start SETTINGS: replaces the node by a new one with these settings of Kafka
start() {
  [ -z "$node" ] || { kill "$node" && wait "$node"; }
  rm -rf data
  : >out
  : >log
  cat >node.toml <<END
http = "off"
bind = { wal = "127.0.0.1:0", raft = "127.0.0.1:0" }
tls = { ca = "certs/ca.crt", cert = "certs/node1.crt", key = "certs/node1.key" }
kafka = { $1, "group.initial.rebalance.delay.ms" = "0" }
END
  "$bin/chronik-server" start --config node.toml --data-dir data >out 2>log &
  node=$!
  for _ in $(seq 300); do
    address=$(sed -n 's/.*msg=ready kafka=\([^ ]*\).*/\1/p' out log)
    [ -z "$address" ] || break
    sleep 0.1
  done
}

# records MECHANISM USER PASSWORD: the command in $kcat writes records, and each client reads them
records() {
  seq 1 10 | "${kcat[@]}" -P -t "$1"
  check "kcat with $1" "$(seq 1 10)" "$("${kcat[@]}" -C -t "$1" -e -q)"
  check "kafka-python and librdkafka with $1" "$(seq 1 10)" "$("$CHRONIK_PYTHON" "$scripts/python/sasl.py" "$address" "$@" certs/ca.crt)"
  check "kafkajs with $1" "$(seq 1 10)" "$(timeout 120 node "$scripts/node/sasl.js" "$address" "$@" certs/ca.crt)"
}

start 'listeners = "SASL_SSL://127.0.0.1:0", "authorizer.class.name" = ""'
CHRONIK_NEW_PASSWORD='anna, "secret"=1' "$bin/chronikctl" -b unix:data/admin.sock user create anna >/dev/null

# settings MECHANISM USER PASSWORD: of the Java client
settings() {
  local module=scram.ScramLoginModule
  [ "$1" != PLAIN ] || module=plain.PlainLoginModule
  cat <<END
security.protocol=SASL_SSL
ssl.truststore.type=PEM
ssl.truststore.location=$dir/certs/ca.crt
sasl.mechanism=$1
sasl.jaas.config=org.apache.kafka.common.security.$module required username="$2" password="${3//\"/\\\\\"}";
END
}
settings SCRAM-SHA-512 anna 'anna, "secret"=1' >anna.properties
b=(--bootstrap-server "$address" --command-config anna.properties)
run org.apache.kafka.tools.ConfigCommand "${b[@]}" --alter --entity-type users --entity-name ben --add-config 'SCRAM-SHA-256=[iterations=4096,password=of-ben]' >/dev/null
check "kafka-configs creates and lists users" "anna SCRAM-SHA-256=iterations=8192, SCRAM-SHA-512=iterations=8192 ben SCRAM-SHA-256=iterations=4096" \
  "$(run org.apache.kafka.tools.ConfigCommand "${b[@]}" --describe --entity-type users | sed "s/.*'\(.*\)' are /\1 /" | sort | xargs)"

while read -r mechanism user password; do
  kcat=(timeout 60 kcat -b "$address" -X security.protocol=sasl_ssl -X ssl.ca.location=certs/ca.crt -X "sasl.mechanism=$mechanism" -X "sasl.username=$user" -X "sasl.password=$password")
  records "$mechanism" "$user" "$password"
  settings "$mechanism" "$user" "$password" >client.properties
  check "Java with $mechanism" "$mechanism" "$(run org.apache.kafka.tools.TopicCommand --bootstrap-server "$address" --command-config client.properties --list | grep -x -- "$mechanism")"
  refused=$("${kcat[@]}" -X sasl.password=wrong -L 2>&1 || true)
  check "a wrong password with $mechanism" "wrong user name or password" "$(grep -o -m 1 'wrong user name or password' <<<"$refused" | head -n 1)"
done <<END
SCRAM-SHA-512 anna anna, "secret"=1
PLAIN anna anna, "secret"=1
SCRAM-SHA-256 ben of-ben
END

start 'listeners = "SSL://127.0.0.1:0", "ssl.client.auth" = "required", "super.users" = "User:CN=admin"'
for name in admin carl; do "$bin/chronikctl" -q cert create-client "$name" >/dev/null; done
cat certs/admin.key certs/admin.crt >admin.pem
cat >admin.properties <<END
security.protocol=SSL
ssl.truststore.type=PEM
ssl.truststore.location=$dir/certs/ca.crt
ssl.keystore.type=PEM
ssl.keystore.location=$dir/admin.pem
END
acls() { run org.apache.kafka.tools.AclCommand --bootstrap-server "$address" --command-config admin.properties --topic mTLS "$@"; }
kcat=(timeout 60 kcat -b "$address" -X security.protocol=ssl -X ssl.ca.location=certs/ca.crt -X ssl.certificate.location=certs/carl.crt -X ssl.key.location=certs/carl.key)
denial() { "${kcat[@]}" -L -m 30 -t mTLS | grep -o 'Topic authorization failed'; }
check "a client without ACLs is denied" "Topic authorization failed" "$(denial)"
acls --add --allow-principal User:CN=carl --producer --consumer --group '*' >/dev/null
check "Java with mTLS: kafka-acls adds and lists ACLs" "CREATE DESCRIBE READ WRITE" "$(acls --list | sed -n 's/.*User:CN=carl.*operation=\([A-Z]*\).*/\1/p' | sort | xargs)"
records mTLS certs/carl.crt certs/carl.key
acls --remove --force >/dev/null
check "kafka-acls removes ACLs" "Topic authorization failed" "$(denial)"
echo "1..$number"
