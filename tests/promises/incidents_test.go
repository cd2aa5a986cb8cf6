package promises

import (
	"path/filepath"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
)

// upgradeAfterIncidents takes over a cluster that has the records of metadata.version 5 that only
// an incident leaves. They need a cluster of their own, because it loses a node and its store.
func upgradeAfterIncidents(r *rig, version int) {
	build, store := thisBuild(r.t), r.t.TempDir()
	withoutStore := []string{"CHRONIK_TEST_MIRROR_SPEEDUP=20", "CHRONIK_KAFKA_SUPER_USERS=User:ANONYMOUS",
		"CHRONIK_KAFKA_AUTHORIZER_CLASS_NAME=StandardAuthorizer"}
	source := testcluster.Start(r.t, testcluster.Options{Binary: filepath.Join(r.bin, "chronik-server"),
		Env: withoutStore, Config: "wal_max_bytes = 268435456\n"})
	r.setenv("SOURCE", source.Kafka)
	r.setenv("STORE", store)
	r.nodeEnv = append(teststore.Intervals(0, time.Hour, 5), "CHRONIK_STORE_URL="+store)
	r.nodeEnv = append(r.nodeEnv, withoutStore...)
	r.start(3, version)

	r.restoreWithGap()
	r.acceptMirrorAlarms()
	r.eachNode(kill)
	for _, s := range r.Nodes {
		s.SetEnv(withoutStore)
	}
	r.startAll()
	r.await("chronikctl store forget --yes")
	r.healThirdNode()
	want := r.contentsAfterIncidents()

	r.bin = build
	reopen := func(when string, stop func(*testcluster.Server) error) {
		r.eachNode(stop)
		r.startAll()
		r.await("chronikctl status")
		r.wantContents(when, r.contentsAfterIncidents(), want)
	}
	reopen("before finalizing", kill)
	if current, latest := r.metadataVersions(); latest > current {
		r.await("chronikctl cluster upgrade --finalize --yes")
	}
	reopen("after the second start", (*testcluster.Server).Stop)

	// The mirror still copies records, and also ACLs, although a topic has been promoted.
	r.must("echo 5 | chronikctl produce lossy -b $SOURCE && chronikctl acl create ben read lossy -b $SOURCE")
	r.expect("chronikctl consume lossy -o 4: -n 1", "5\n")
	r.await("chronikctl acl list -o csv | grep ben")
	r.await("chronikctl partition verify && chronikctl metadata verify")
}

// restoreWithGap restores a topic from a backup that has lost the second of its three chunks.
func (r *rig) restoreWithGap() {
	r.await("chronikctl topic create whole -p 1")
	for _, value := range []string{"first", "second", "third"} {
		r.must("echo " + value + " | chronikctl produce whole -z none")
		r.await("chronikctl backup now")
	}
	r.must(`rm "$(grep -l second "$STORE"/*/topics/*/0/*.chunk)"`)
	r.must("chronikctl backup restore --topic whole --as gapped --skip-missing --yes")
	r.expect(`chronikctl consume gapped -o :end -f '%o %v\n'`, "0 first\n2 third\n")
}

// acceptMirrorAlarms makes a mirror lose records, miss a topic, and see its source grow after a
// cut-over, and accepts all three.
func (r *rig) acceptMirrorAlarms() {
	r.must(`set -e
		chronikctl -b $SOURCE topic create lossy grown -p 1
		echo 1 | chronikctl -b $SOURCE produce lossy
		chronikctl mirror create --from $SOURCE --name old
		chronikctl -b $SOURCE topic create whole -p 1`)
	r.expect("chronikctl consume lossy -n 1", "1\n")
	r.await("chronikctl mirror promote grown")
	r.must(`set -e
		echo late | chronikctl -b $SOURCE produce grown
		chronikctl mirror pause lossy
		seq 2 3 | chronikctl -b $SOURCE produce lossy
		echo 4 | chronikctl -b $SOURCE produce lossy
		chronikctl -b $SOURCE topic trim lossy --before 3 --yes
		chronikctl mirror resume lossy`)
	for _, code := range []string{"mirror-records-lost", "mirror-source-grew", "mirror-topics-skipped"} {
		r.await("chronikctl mirror status -o json | grep " + code)
	}
	r.must("chronikctl mirror accept --yes")
}

// healThirdNode keeps node 3 down until its replicas of a topic are rebuilt on the other nodes.
func (r *rig) healThirdNode() {
	r.await("chronikctl status")
	r.must(`set -e
		chronikctl topic create healed -p 3 -r 2 -c min.insync.replicas=1
		for p in 0 1 2; do echo $p | chronikctl produce healed -p $p; done
		chronikctl config set cluster healing.delay.ms=10000 --yes`)
	r.check(r.Nodes[2].Stop())
	r.await("chronikctl operation list --all -o csv | grep heal | grep done")
	r.must("chronikctl config set cluster healing.delay.ms=1h --yes")
	r.Nodes[2].Restart()
	r.await("chronikctl status")
}

func (r *rig) contentsAfterIncidents() contents {
	c := contents{}
	for _, topic := range []string{"whole", "gapped", "lossy", "healed"} {
		c[topic] = r.await("set -o pipefail; chronikctl consume " + topic + ` -o :end -f '%p %o %v\n' | sort | grep .`)
	}
	c["accepted differences"] = r.inMetadata(`"accepted":\[[^]]*\]`)
	c["growth"] = r.inMetadata(`"growth":{[^}]*}`)
	c["loss"] = r.inMetadata(`"loss":{[^}]*}`)
	c["heal"] = r.inMetadata(`"kind":"heal".*`)
	r.addShown(c, map[string]string{"metadata tail --from 0 -o jsonl": "StoreForgotten"})
	return c
}
