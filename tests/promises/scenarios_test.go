package promises

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
)

// scenarios run in parallel, each on nodes of its own. Their names and command lines are part of the lists: add lines, and edit none.
var scenarios = map[string]func(*script){
	"topics": topics, "security": security, "server": server, "bench": bench, "node-down": nodeDown, "membership": membership, "mirrors": mirrors,
	"backups": backups, "damaged-backup": damagedBackup, "racks": racks,
	"export": export, "certificates": certificates, "variables": variables,
}

func topics(s *script) {
	s.start(1, 3)
	s.inEachFormat(`
		chronikctl topic create t-$O -p 2 --dry-run -o $O
		chronikctl topic create t-$O u-$O -p 2 -r 1 -c retention.ms=1d -o $O
		chronikctl topic create t-$O v-$O -o $O
		seq 5 | chronikctl produce t-$O -p 0 -k key -H a=b -o $O
		chronikctl consume t-$O -g g-$O -n 2 -o $O
		chronikctl client list -o $O
		chronikctl topic list -o $O
		echo 'topics: [{name: new}]' | chronikctl apply - --dry-run -o $O
		chronikctl topic describe t-$O -o $O
		chronikctl topic offsets t-$O -o $O
		chronikctl topic offsets t-$O --at @-1h -o $O
		chronikctl topic add-partitions u-$O -n 1 --yes -o $O
		chronikctl topic alter u-$O -c retention.ms=2d --yes -o $O
		chronikctl topic trim t-$O:0 --before 1 --yes -o $O
		chronikctl config set u-$O retention.ms=3d segment.ms=1d --yes -o $O
		chronikctl config get u-$O -o $O
		chronikctl config diff t-$O u-$O -o $O
		chronikctl config unset u-$O segment.ms --yes -o $O
		chronikctl config explain retention.ms -o $O
		chronikctl topic delete u-$O --yes -o $O
		chronikctl topic list --trash -o $O
		chronikctl topic restore u-$O --yes -o $O
		! chronikctl config set u-$O retention.ms=1h --yes && chronikctl metadata tail -n 1 -o jsonl | grep -o '"offset":[0-9]*' | head -n 1 | cut -d: -f2 >last
		chronikctl rollback --undo $(<last) --dry-run -o $O
		chronikctl cluster rollback --undo $(<last) --yes --reason test -o $O
		chronikctl group list -o $O
		chronikctl group describe g-$O -o $O
		chronikctl group seek g-$O t-$O --to end --yes -o $O
		chronikctl group watch g-$O --exit-when-caught-up -o $O
		chronikctl group delete-offsets g-$O t-$O:1 --yes -o $O
		chronikctl group delete g-$O --yes -o $O
		chronikctl partition list -o $O
		chronikctl partition verify t-$O -o $O
		chronikctl partition discard-damage t-$O --dry-run -o $O
		chronikctl metadata tail --from 0 --diff -o $O
		chronikctl metadata tail --from 0 --summary -o $O
		chronikctl metadata history topic/u-$O --from 0 -o $O
		chronikctl metadata show topic/t-$O -o $O
		chronikctl metadata diff 4 -o $O
		chronikctl metadata dump -o $O
		chronikctl metadata verify -o $O
		chronikctl status -o $O
		chronikctl cluster status -o $O
		chronikctl cluster upgrade --finalize --yes -o $O`)
	for _, format := range []string{"json", "jsonl", "csv"} {
		s.beginTransaction("abort-"+format, "v-json")
		id, epoch, err := s.beginTransaction("commit-"+format, "v-json").ProducerID(s.step())
		s.check(err)
		s.setenv("PRODUCER_"+format, fmt.Sprintf("--producer %d --epoch %d", id, epoch))
	}
	s.joinGroup("members", "t-json")
	s.recordMetrics("chronik_group_", "chronik_group_lag_records", "chronik_group_members",
		"chronik_group_lag_unknown_partitions")
	s.run(`
		chronik-top --once --record session.jsonl -o json
		chronik-top --once --replay session.jsonl --speed 0 --screen metadata --ascii --theme mono`)
	s.inEachFormat(`
		chronikctl group describe members -o $O
		chronikctl txn list -o $O
		chronikctl txn delete 'abort-*' --idle 1d --dry-run -o $O
		chronikctl group delete 'g-*' --idle 1d --dry-run -o $O
		chronikctl txn describe abort-$O -o $O
		chronikctl txn abort abort-$O --yes -o $O
		chronikctl txn commit commit-$O $PRODUCER_$O --yes -o $O`)
	s.run(`
		= chronikctl consume t-json -p 0 -o 1:3 -f '%t %p %o %k %v %h{%k=%v}\n'
		= chronikctl consume t-json -o -1:end
		= chronikctl consume t-json -o @-1h: -n 2
		= chronikctl topic ls -o name
		= chronikctl group ls -o name
		= chronikctl partition list t-json -o name
		= chronikctl status -o name
		chronikctl metadata dump --at 3
		chronikctl metadata dump --at -1
		chronikctl topic create t-json
		chronikctl topic create t-json --if-not-exists
		chronikctl topic create x -r 3
		chronikctl topic describe missing
		chronikctl topic delete t-json
		chronikctl consume missing -o :end`)
	s.check(s.Nodes[0].Stop())
	s.inEachFormat(`
		chronikctl metadata dump --dir "$DATA" -o $O
		chronikctl metadata verify --dir "$DATA" -o $O
		chronikctl partition verify --dir "$DATA" -o $O`)
}

func security(s *script) {
	s.start(1, 3)
	s.addSuperUsers()
	s.inEachFormat(`
		chronikctl cert create-ca --dir $O -o $O
		chronikctl cert create-node --dir $O --id 1 --host 127.0.0.1 -o $O
		chronikctl cert create-client anna --dir $O -o $O
		chronikctl cert revoke anna --dir $O -o $O
		CHRONIK_NEW_PASSWORD=first-password chronikctl user create anna -o $O
		CHRONIK_NEW_PASSWORD=$PASSWORD chronikctl user passwd anna -o $O
		chronikctl user list -o $O
		chronikctl cluster security add-superuser ben -o $O
		CHRONIK_PASSWORD=$PASSWORD chronikctl cluster security enable -b $LOGIN --user admin -X security.protocol=sasl_plaintext -o $O
		chronikctl cluster security status -o $O
		chronikctl acl create anna read 'orders-*' group/billing -o $O
		chronikctl acl list -o $O
		chronikctl acl check anna read orders-eu -o $O
		chronikctl acl check anna write orders-eu -o $O
		CHRONIK_PASSWORD=$PASSWORD chronikctl topic list -b $LOGIN --user anna -X security.protocol=sasl_plaintext -o $O
		CHRONIK_PASSWORD=$PASSWORD chronikctl acl list -b $LOGIN --user anna -X security.protocol=sasl_plaintext -o $O
		chronikctl quota set user/anna client/web producer_byte_rate=10MiB consumer_byte_rate=20MiB -o $O
		chronikctl quota list -o $O
		chronikctl metadata dump -o $O
		chronikctl quota unset user/anna client/web producer_byte_rate -o $O
		chronikctl acl delete anna --yes -o $O
		chronikctl user delete anna --yes -o $O
		chronikctl cluster security remove-superuser ben -o $O
		chronikctl cluster security disable --yes -o $O
		chronikctl metadata tail --from 0 --diff -o $O`)
}

func server(s *script) {
	s.start(1, 3)
	s.setenv("CLOSED", testcluster.FreeAddress(s.t))
	s.recordRoutes()
	s.recordMetrics("")
	s.recordAPIs()
	s.recordSettings()
	s.inEachFormat(`
		chronikctl version -o $O
		chronik-top version -o $O
		chronik-bench version -o $O
		chronik-server cluster status -o $O
		chronikctl profile add $O -b $CHRONIK_BOOTSTRAP -X client.id=me -o $O
		chronikctl profile use $O
		chronikctl profile list -o $O
		chronikctl profile show $O -o $O
		chronikctl profile test $O -o $O
		? chronikctl doctor -o $O`)
	s.run(`
		CHRONIK_BOOTSTRAP=$CLOSED CHRONIK_PROFILE=json chronikctl topic list
		CHRONIK_BOOTSTRAP=$CLOSED chronikctl topic list --timeout 300ms
		chronikctl topic list -X request.timeout.ms=9000 -X socket.timeout.ms=9000 -X socket.connection.setup.timeout.ms=9000 -X metadata.max.age.ms=9000
		chronikctl profile add tls -b $CLOSED -X security.protocol=ssl -X ssl.ca.location=certs/ca.crt -X ssl.certificate.location=certs/node1.crt -X ssl.key.location=certs/node1.key -X enable.ssl.certificate.verification=true
		chronikctl profile add scram -b $CLOSED -X security.protocol=sasl_ssl -X sasl.mechanism=SCRAM-SHA-256 -X sasl.username=anna -X sasl.password=file:certs/node1.key
		chronikctl profile add token -b $CLOSED -X security.protocol=sasl_ssl -X sasl.mechanism=OAUTHBEARER -X sasl.oauthbearer.client.id=a -X sasl.oauthbearer.client.secret=file:certs/node1.key -X sasl.oauthbearer.scope=b -X sasl.oauthbearer.token.endpoint.url=https://$CLOSED
		chronikctl profile remove csv
		chronikctl status --profile missing
		chronikctl status -b $CLOSED --timeout 300ms
		chronik-top --once -b $CLOSED --timeout 300ms
		chronikctl nonsense
		chronikctl status --nonsense
		chronikctl completion bash
		chronik-server completion bash
		chronik-server version
		echo 'nonsense = 1' >bad.toml && chronik-server config check bad.toml
		printf '[[peers]]\nid = %d\nhost = "127.0.0.%d"\n' 1 1 2 2 3 3 >peers.toml && chronik-server config check peers.toml
		echo 'data_dir = "formatted"' >node.toml && CHRONIK_CONFIG=node.toml chronik-server format && test -d formatted`)
}

// certificates has the metrics that only a node with TLS reports.
func certificates(s *script) {
	s.must("chronikctl cert create-ca && chronikctl cert create-node --id 1 --host 127.0.0.1")
	config := fmt.Sprintf(`wal_max_bytes = 268435456
[tls]
ca = '%[1]s/ca.crt'
cert = '%[1]s/node1.crt'
key = '%[1]s/node1.key'
`, filepath.Join(s.dir, "certs"))
	binary := filepath.Join(s.bin, "chronik-server")
	node := testcluster.Start(s.t, testcluster.Options{Binary: binary, Config: config})
	s.Cluster = &testcluster.Cluster{Nodes: []*testcluster.Server{node}}
	s.recordMetrics("chronik_certificate_", "chronik_certificate_expiry_timestamp_seconds",
		"chronik_certificate_renewal_timestamp_seconds")
}

// variables has the environment variables that do not stand for a single setting.
func variables(s *script) {
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, given, _ := r.BasicAuth(); given != password {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		fmt.Fprint(w, `{"schema": "\"string\""}`)
	}))
	defer registry.Close()
	s.setenv("REGISTRY", "--registry "+registry.URL+" --registry-user anna")
	s.start(1, 3)
	s.must("chronikctl topic create t -p 1 && touch empty.toml")
	s.run(`
		CHRONIK_PEERS=1@127.0.0.1,2@127.0.0.2,3@127.0.0.3/wal=15000 chronik-server config check empty.toml | grep -F 127.0.0.3:15000
		CHRONIK_READ_KAFKA_ENV=true KAFKA_NUM_PARTITIONS=7 chronik-server config check empty.toml | grep 'num.partitions  *7 '
		echo '"a"' | CHRONIK_REGISTRY_PASSWORD=$PASSWORD chronikctl produce t --schema 1 $REGISTRY
		echo '"a"' | CHRONIK_REGISTRY_PASSWORD=wrong chronikctl produce t --schema 1 $REGISTRY
		chronik-bench --mode failover --duration 2s --warmup 0s --partitions 1 --fault 'echo $CHRONIK_BENCH_NODE $CHRONIK_BENCH_ADDRESS >fault'; grep -Fx "1 $CHRONIK_BOOTSTRAP" fault`)
}

func bench(s *script) {
	s.start(1, 3)
	s.run(`
		chronik-bench --bootstrap-servers $CHRONIK_BOOTSTRAP --messages 200 --partitions 1 --verify --save run.json -o json
		chronik-bench --messages 200 --partitions 1 -o csv
		chronik-bench --messages 200 --partitions 1 --mode consume -o json
		chronik-bench --messages 200 --partitions 1 --mode e2e --rate 1000 -o json
		chronik-bench --messages 50 --partitions 1 --mode transactions -o json
		chronik-bench --duration 2s --warmup 0s --partitions 1 --mode metadata --concurrency 1 -o json
		chronik-bench sweep concurrency=1,2 --messages 20 --partitions 1 -o json
		chronik-bench sweep concurrency=1,2 --messages 20 --partitions 1 -o csv
		chronik-bench --mode nonsense`)
	s.await("chronik-bench --duration 8s --warmup 0s --rate 100 --partitions 1 --save long.json && chronik-bench compare long.json long.json")
	s.inEachFormat(`chronik-bench compare long.json long.json -o $O`)
}

func nodeDown(s *script) {
	s.start(3, 2)
	s.must("chronikctl topic create t -p 3 && chronikctl topic create lone -p 3 -r 1")
	s.await("seq 5 | chronikctl produce t && chronikctl status")
	s.inEachFormat(`
		chronikctl cluster upgrade --plan -o $O`)
	s.Nodes[2].Kill()
	s.await("chronikctl partition list lone --offline -o name | grep lone && chronikctl metadata show broker/3 -o json | grep 'fenced.*true'")
	s.inEachFormat(`
		chronikctl status -o $O
		chronikctl cluster status --can-stop 2 -o $O
		chronikctl partition status -o $O
		chronikctl partition list -o $O
		chronikctl topic describe t -o $O
		chronikctl doctor -o $O`)
	s.run(`chronik-top --once -o json`)
	s.recordMetrics("chronik_node_findings", "chronik_node_findings")
	s.eachNode(kill)
	s.inEachFormat(`chronikctl unsafe-recover --dir "$DATA" --dry-run -o $O`)
}

func racks(s *script) {
	s.racks = true
	s.start(3, 2)
	s.must("chronikctl topic create t -p 3")
	s.await("chronikctl status | grep 'any one may fail'")
	s.run(`chronikctl status -o json`)
	s.must("chronikctl topic create lone -p 1 -r 1")
	s.await("chronikctl status | grep 'must not fail' && chronikctl status")
	s.run(`chronikctl status -o json`)
}

func membership(s *script) {
	s.start(3, 2)
	s.must("chronikctl topic create t -p 4")
	s.await("seq 5 | chronikctl produce t && chronikctl status")
	added, ready := s.Join()
	s.setenv("NODE4", fmt.Sprintf("--kafka %s --wal %s --raft %s", added.Kafka, added.WAL, added.Raft))
	s.await("chronikctl cluster add-node 4 $NODE4 --dry-run")
	s.inEachFormat(`chronikctl cluster add-node 4 $NODE4 --dry-run -o $O`)
	s.run(`chronikctl cluster add-node 4 $NODE4 --no-rebalance --yes --wait -o json`)
	s.check(<-ready)
	s.inEachFormat(`
		! chronikctl status
		chronikctl cluster cordon 4 -o $O
		chronikctl cluster uncordon 4 -o $O
		chronikctl cluster rebalance --dry-run -o $O
		chronikctl cluster drain 2 --dry-run -o $O
		chronikctl cluster remove-node 3 --dry-run -o $O
		chronikctl partition move t:0 --replicas 4,1,2 --dry-run -o $O
		chronikctl partition elect t:0 -o $O`)
	s.run(`
		chronikctl cluster drain 4 --yes --wait --reason test -o json
		! chronikctl operation list -o csv | grep drain | grep -o '^[0-9]*' >id`)
	s.inEachFormat(`
		chronikctl operation list --all -o $O
		chronikctl operation show $(<id) -o $O
		chronikctl operation watch $(<id) -o $O
		chronikctl operation cancel $(<id) --dry-run -o $O`)
	s.run(`chronikctl operation cancel $(<id) --yes -o json`)

	added.Kill()
	s.check(os.RemoveAll(added.Dir))
	restarted := make(chan error, 1)
	go func() { restarted <- added.TryRestart() }()
	s.await("chronikctl cluster replace-disk 4 --dry-run")
	s.inEachFormat(`chronikctl cluster replace-disk 4 --dry-run -o $O`)
	s.run(`chronikctl cluster replace-disk 4 --yes --wait -o json`)
	s.check(<-restarted)
}

func mirrors(s *script) {
	s.start(1, 3)
	s.setenv("SOURCE", s.Nodes[0].Kafka)
	for _, format := range []string{"json", "jsonl", "csv"} {
		s.must("chronikctl topic create a-$O b-$O -p 1", "O="+format)
		s.await("seq 5 | chronikctl produce a-$O && chronikctl consume a-$O -g g-$O -n 2", "O="+format)
	}
	s.must("chronikctl topic create measured -p 1 && echo x | chronikctl produce measured")
	s.nodeEnv = []string{"CHRONIK_TEST_MIRROR_SPEEDUP=20"}
	s.start(1, 3)
	s.inEachFormat(`
		chronikctl mirror create --from $SOURCE --name m --topics '*-$O' --groups g-$O -o $O
		! test $(chronikctl mirror status -o csv | grep -c following) = 2 && chronikctl mirror status --groups -o csv | grep equal
		? chronikctl mirror status -o $O
		? chronikctl mirror status --partitions -o $O
		? chronikctl mirror status --groups -o $O
		chronikctl mirror verify -o $O
		chronikctl mirror pause b-$O -o $O
		chronikctl mirror resume b-$O -o $O
		chronikctl mirror recopy b-$O --dry-run -o $O
		echo x | chronikctl produce a-$O
		! chronikctl mirror promote a-$O
		chronikctl mirror promote a-$O -o $O
		chronikctl mirror failover b-$O --yes -o $O
		chronikctl mirror accept --yes -o $O
		chronikctl mirror delete m --yes -o $O`)
	s.must("chronikctl mirror create --from $SOURCE --name m --topics measured")
	s.recordMetrics("chronik_mirror", "chronik_mirror_copied_bytes_total", "chronik_mirror_lag_records", "chronik_mirror_behind_seconds",
		"chronik_mirror_source_reachable", "chronik_mirror_round_age_seconds")
	s.await("chronikctl mirror promote measured")
	s.must("echo x | chronikctl produce measured -b $SOURCE")
	s.recordMetrics("chronik_mirror_source_grown", "chronik_mirror_source_grown_records")
}

func backups(s *script) {
	for _, format := range []string{"json", "jsonl", "csv"} {
		store := s.t.TempDir()
		s.setenv("STORE", store)
		s.nodeEnv = append(teststore.Intervals(0, time.Hour, 50), "CHRONIK_STORE_URL="+store)
		s.start(1, 3)
		s.run(strings.ReplaceAll(`
			! chronikctl topic create clicks -p 1 -c remote.storage.enable=true
			! seq 5 | chronikctl produce clicks && chronikctl consume clicks -g g -n 2
			chronikctl backup now -o $O
			chronikctl backup delete 1 --dry-run -o $O
			chronikctl backup keep --for 7d -o $O
			chronikctl backup list -o $O
			chronikctl backup verify -o $O
			! chronikctl store status
			? chronikctl store status -o $O
			chronikctl store forget --dry-run -o $O
			! rm "$STORE"/*/owner
			chronikctl store claim --yes -o $O`, "$O", format))
		s.start(1, 3)
		s.run(strings.ReplaceAll(`
			! chronikctl backup restore --dry-run
			chronikctl backup restore --dry-run -o $O
			chronikctl backup restore --yes -o $O`, "$O", format))
	}
}

// damagedBackup has the fields that only damage brings, and the metrics of the store.
func damagedBackup(s *script) {
	store := s.t.TempDir()
	s.setenv("STORE", store)
	s.nodeEnv = append(teststore.Intervals(0, time.Second, 50), "CHRONIK_STORE_URL="+store, "CHRONIK_KAFKA_LOG_RETENTION_CHECK_INTERVAL_MS=200")
	s.start(1, 3)
	s.run(`
		! chronikctl topic create clicks -p 1 -c remote.storage.enable=true -c local.retention.ms=1
		! echo click | chronikctl produce clicks
		! chronikctl store status -o json | tee status | grep '"localBytes": 0,' && ! grep '"storedBytes": 0,' status
		! chronikctl backup now`)
	s.recordMetrics("chronik_(store|backup)", "chronik_store_usable", "chronik_backup_age_seconds", "chronik_store_sweep_age_seconds")
	s.run(`
		! truncate -s 10 "$STORE"/*/topics/*/0/*.chunk
		! timeout 1 chronikctl consume clicks -n 1; chronikctl store status -o json | grep -A 1 '"lost"' | grep '{'`)
	s.inEachFormat(`
		chronikctl backup verify --read-all -o $O
		! chronikctl store status -o json | grep damageNeedsReadAll
		chronikctl store status -o $O`)
	s.start(1, 3)
	s.run(`
		! chronikctl backup restore --dry-run
		chronikctl backup restore --yes -o json
		! chronikctl store status -o json | grep '"failures"'
		chronikctl store status -o json`)
	s.recordMetrics("chronik_restore", "chronik_restore_partitions")
	s.run(`chronikctl backup restore --skip-missing --yes -o json`)
}
