package promises

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
)

// addStore gives the nodes that start founds a store. They make backups only on request.
func (r *rig) addStore() {
	_, env := teststore.Dir(r.t)
	r.nodeEnv = append(append(env, teststore.Intervals(0, time.Hour, 5)...), "CHRONIK_KAFKA_LOG_RETENTION_CHECK_INTERVAL_MS=200")
}

// fillVersion4 stores a mirror, a share group, a group of the consumer protocol, a tiered topic and a backup.
func (r *rig) fillVersion4() {
	source := testcluster.Start(r.t, testcluster.Options{Binary: filepath.Join(r.bin, "chronik-server"),
		Config: "wal_max_bytes = 268435456\n[kafka]\noffsets.topic.num.partitions = 1\n"})
	r.setenv("SOURCE", source.Kafka)
	r.must(`set -e
		chronikctl -b $SOURCE topic create mirrored -p 1
		seq 3 | chronikctl -b $SOURCE produce mirrored
		chronikctl -b $SOURCE group seek copied mirrored --to 2 --yes
		chronikctl mirror create --from $SOURCE --name old --topics mirrored --groups copied
		chronikctl topic create jobs -p 1
		chronikctl config set group/workers share.auto.offset.reset=earliest
		seq 3 | chronikctl produce jobs`)
	r.await("chronikctl topic create tiered -p 1 -c remote.storage.enable=true -c local.retention.ms=1")
	r.must("seq 3 | chronikctl produce tiered")
	r.expect("chronikctl consume jobs -g workers --group-protocol share -n 3", "1\n2\n3\n")
	r.expect("chronikctl consume jobs -g readers --group-protocol consumer -n 2", "1\n2\n")
	r.await("chronikctl mirror status --groups -o csv | grep equal")
	r.await("chronikctl backup now")
	r.awaitLocalStart("tiered", 3)
}

// continueVersion4 checks that everything of fillVersion4 continues where it was. The topics have had count records so far.
func (r *rig) continueVersion4(count int) {
	next := fmt.Sprintf("%d\n", count+1)
	r.must(fmt.Sprintf(`set -e; for to in jobs tiered "mirrored -b $SOURCE"; do echo %d | chronikctl produce $to; done`, count+1))
	all := r.must("seq " + next)
	r.expect("chronikctl consume mirrored -n "+next, all)
	r.expect("chronikctl consume tiered -o :end", all)
	r.expect("chronikctl consume jobs -g workers --group-protocol share -n 1", next)
	r.expect("chronikctl consume jobs -g readers --group-protocol consumer -n 1", fmt.Sprintln(count))
	r.await("chronikctl backup verify --read-all")
}

// restoreBackup restores the release's backup into a new cluster of this build.
func (u *upgrade) restoreBackup(nodes int) {
	u.eachNode(kill)
	r := newRig(u.t, u.bin)
	r.nodeEnv = u.nodeEnv
	r.start(nodes, u.version)
	r.await("chronikctl backup restore --dry-run")
	r.must("chronikctl backup restore --yes")
	r.expect("chronikctl consume tiered -n 3", "1\n2\n3\n")
	r.expect("chronikctl consume jobs -g readers -n 1", "3\n")
}

var placedBytes = regexp.MustCompile(`(?m)^chronik_placed_bytes_total [1-9]`)

// place writes bulk until every node has batches in a segment to which only its WAL refers.
func (u *upgrade) place(bulk *kgo.Client) {
	u.eventually(func() error {
		var records []*kgo.Record
		for i := range 4 {
			records = append(records, &kgo.Record{Topic: "bulk", Value: bytes.Repeat(fmt.Appendf(nil, "%08d", i), 1<<16)})
		}
		u.produce(bulk, records...)
		for _, s := range u.Nodes {
			if _, metrics, err := s.Get("/metrics"); !placedBytes.MatchString(metrics) {
				return errors.Join(errors.New("no batch is placed"), err)
			}
		}
		return nil
	})
}
