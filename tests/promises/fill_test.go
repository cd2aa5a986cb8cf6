package promises

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// notCarried is a size from which the records of a partition move to segments, instead of being carried along in the WAL.
const notCarried = 80 << 10

// fill stores some of everything that the release supports. Early records move to segments; late ones stay in the WAL.
func (u *upgrade) fill() {
	u.must("chronikctl topic create records empty -p 3 -c retention.ms=2592000000 -c max.message.bytes=2000000")
	u.must("chronikctl topic create bulk idempotent transactions deleted later -p 1 -c segment.bytes=16777216")
	u.produce(u.kafka, &kgo.Record{Topic: "deleted", Value: []byte("from the trash")})
	var image struct{ Offset int64 }
	u.decode("chronikctl metadata dump -o json", &image)
	u.setenv("BEFORE_DELETION", fmt.Sprint(image.Offset))
	u.must("chronikctl topic delete deleted --yes")
	var err error
	u.producer, _, err = u.client().ProducerID(u.step())
	u.check(err)
	u.write("early", 0)
	bulk := u.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	if u.version >= 5 {
		u.writeDamageable(bulk)
	}
	written, filler := 0, "bulk"
	if u.version >= 4 { // only the bulk of a compacted topic is sure to pass through the WAL
		filler = "filler"
		u.must("chronikctl topic create filler -p 1 -c cleanup.policy=compact")
	}
	u.eventually(func() error {
		moved := func(text string) bool { return u.nodesWithSegment(text) == len(u.Nodes) }
		if moved("early record") && (u.version < 5 || moved(damageableText)) {
			return nil
		}
		var records []*kgo.Record
		for ; len(records) < 40 && written < 400; written++ {
			records = append(records, &kgo.Record{Topic: filler, Key: []byte("k"), Value: bytes.Repeat(fmt.Appendf(nil, "%08d", written), 1<<16)})
		}
		u.produce(bulk, records...)
		return errors.New("the early records do not move to segments")
	})
	trimmed := max(written-40, 0)
	if u.version >= 4 {
		u.must("chronikctl topic delete filler --now --yes")
		u.fillVersion4()
		if u.version >= 5 {
			u.fillVersion5()
		}
		u.place(bulk)
		trimmed = 1
	}
	if u.version >= 2 {
		u.must(fmt.Sprintf("chronikctl topic trim bulk --before %d --yes", trimmed))
		u.must("chronikctl config set cluster log.retention.ms=14d --yes")
		u.compact()
	}
	if u.version >= 3 {
		u.must("CHRONIK_NEW_PASSWORD=$PASSWORD chronikctl user create anna")
		altered, err := u.admin.AlterUserSCRAMs(u.step(), nil, []kadm.UpsertSCRAM{{User: "anna", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: password}})
		u.check(errors.Join(err, altered.Error()))
		u.addSuperUsers()
		u.await("CHRONIK_PASSWORD=$PASSWORD chronikctl cluster security enable -b $LOGIN --user admin -X security.protocol=sasl_plaintext")
		u.await("chronikctl acl create anna read 'rec*' empty group/early")
		u.await("chronikctl acl create anna describe empty --deny")
		u.must("chronikctl quota set user/anna producer_byte_rate=10MiB consumer_byte_rate=20MiB")
	}
	u.write("late", 1)
	if u.version >= 2 {
		u.awaitCommitted("early-commit", "late-commit")
		u.open = u.beginTransaction("open", "transactions")
	}
}

// write stores records with each codec, a group's offsets, an idempotent batch, and finished transactions.
func (u *upgrade) write(when string, sequence int32) {
	for _, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(),
		kgo.ZstdCompression()} {
		records := []*kgo.Record{{Topic: "records"}, {Topic: "records", Key: []byte{}, Value: []byte{}}}
		for i := range int32(30) {
			records = append(records, &kgo.Record{Topic: "records", Partition: i % 3, Key: fmt.Appendf(nil, "größe %d", i),
				Value:   bytes.Repeat([]byte(when+" record"), 1000),
				Headers: []kgo.RecordHeader{{Key: "h", Value: []byte{0, 0xff, byte(i)}}, {Key: "h"}}})
		}
		u.produce(u.client(kgo.ProducerBatchCompression(codec)), records...)
	}
	offsets := kadm.Offsets{}
	for p := range int32(3) {
		offsets.Add(kadm.Offset{Topic: "records", Partition: p, At: int64(7 + p + sequence), LeaderEpoch: -1, Metadata: when})
	}
	u.eventually(func() error { return u.admin.CommitAllOffsets(u.step(), when, offsets) })
	u.sendSequence(sequence)
	if u.version >= 2 {
		u.check(u.beginTransaction(when+"-abort", "transactions").EndTransaction(u.step(), kgo.TryAbort))
		u.check(u.beginTransaction(when+"-commit", "transactions").EndTransaction(u.step(), kgo.TryCommit))
	}
}

// compact writes a compacted topic until the cleaner has left gaps in it.
func (u *upgrade) compact() {
	u.must("chronikctl topic create compacted -p 1 -c cleanup.policy=compact -c segment.ms=100 -c max.compaction.lag.ms=100")
	put := func(key string, value []byte) {
		u.produce(u.kafka, &kgo.Record{Topic: "compacted", Key: []byte(key), Value: value})
	}
	put("kept", []byte("only"))
	put("removed", []byte("first"))
	put("removed", nil)
	u.eventually(func() error {
		put("replaced", []byte(time.Now().String()))
		if u.read(false, "compacted")[1].Offset == 1 {
			return errors.New("the topic is not compacted")
		}
		return nil
	})
}

// nodesWithSegment counts the nodes on which text is near the beginning of a segment.
func (u *upgrade) nodesWithSegment(text string) (count int) {
	for _, s := range u.Nodes {
		u.check(filepath.WalkDir(filepath.Join(s.Dir, "topics"), func(path string, _ fs.DirEntry, err error) error {
			var head []byte
			if err == nil && strings.HasSuffix(path, ".log") {
				head, err = readHead(path)
			}
			if bytes.Contains(head, []byte(text)) {
				count++
				return fs.SkipAll
			}
			if errors.Is(err, fs.ErrNotExist) { // the node creates and removes files meanwhile
				return nil
			}
			return err
		}))
	}
	return count
}

func readHead(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, 128<<10))
}

// sendSequence sends one record of the idempotent producer. However often it is sent, its offset must equal its sequence number.
func (u *upgrade) sendSequence(sequence int32) {
	record := kmsg.Record{Value: make([]byte, notCarried)}
	record.Length = int32(len(record.AppendTo(nil)) - 1)
	now := time.Now().UnixMilli()
	batch := (&kmsg.RecordBatch{Magic: 2, PartitionLeaderEpoch: -1, FirstTimestamp: now, MaxTimestamp: now, ProducerID: u.producer,
		FirstSequence: sequence, NumRecords: 1, Records: record.AppendTo(nil)}).AppendTo(nil)
	binary.BigEndian.PutUint32(batch[8:], uint32(len(batch)-12))
	binary.BigEndian.PutUint32(batch[17:], crc32.Checksum(batch[21:], crc32.MakeTable(crc32.Castagnoli)))
	u.eventually(func() error {
		topics, err := u.admin.ListTopics(u.step(), "idempotent")
		if err != nil {
			return err
		}
		topic := topics["idempotent"]
		request := kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 10000, Topics: []kmsg.ProduceRequestTopic{
			{Topic: topic.Topic, TopicID: topic.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}}
		response, err := request.RequestWith(u.step(), u.kafka.Broker(int(topic.Partitions[0].Leader)))
		if err != nil {
			return err
		}
		p := response.Topics[0].Partitions[0]
		if p.ErrorCode == 0 && p.BaseOffset != int64(sequence) {
			u.t.Fatalf("sequence %d of the idempotent producer got offset %d", sequence, p.BaseOffset)
		}
		return kerr.ErrorForCode(p.ErrorCode)
	})
}

// addSuperUsers adds the anonymous user, whom most commands use, and admin, because only a user who has logged in can enable authorization.
func (r *rig) addSuperUsers() {
	r.must("CHRONIK_NEW_PASSWORD=$PASSWORD chronikctl user create admin")
	r.must("chronikctl cluster security add-superuser admin")
	r.must("chronikctl cluster security add-superuser ANONYMOUS")
}

func (r *rig) produce(c *kgo.Client, records ...*kgo.Record) {
	r.t.Helper()
	r.check(c.ProduceSync(r.step(), records...).FirstErr())
}

// beginTransaction writes the transactional id as a record, and leaves the transaction open.
func (r *rig) beginTransaction(id, topic string) *kgo.Client {
	c := r.client(kgo.TransactionalID(id), kgo.TransactionTimeout(15*time.Minute), kgo.ProducerBatchCompression(kgo.NoCompression()))
	r.check(c.BeginTransaction())
	r.produce(c, &kgo.Record{Topic: topic, Key: make([]byte, notCarried), Value: []byte(id)})
	return c
}

// joinGroup adds a member to a group, which commits one record and then lags.
func (r *rig) joinGroup(group, topic string) {
	c := r.client(kgo.ConsumerGroup(group), kgo.InstanceID("static"), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit())
	fetches := c.PollRecords(r.step(), 1)
	r.check(fetches.Err())
	r.check(c.CommitRecords(r.step(), fetches.Records()...))
}
