package promises

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// contents is what a cluster holds, as values by path. A later build may show more paths.
type contents map[string]string

func (u *upgrade) contents() contents {
	c := contents{"topics": u.await("chronikctl topic list -o name")}
	topics, groups := []string{"records", "empty", "bulk", "idempotent", "transactions"}, []string{"early", "late"}
	if u.version >= 4 {
		topics, groups = append(topics, "mirrored", "tiered", "jobs"), append(groups, "copied", "readers")
	}
	if u.version >= 5 {
		topics = append(topics, "discarded", "renamed", "cut", "cold")
	}
	records := u.read(false, topics...)
	c["number of records"] = fmt.Sprint(len(records))
	for _, r := range records {
		c[fmt.Sprintf("record %s/%d/%d", r.Topic, r.Partition, r.Offset)] = describe(r)
	}
	for _, group := range groups {
		u.eventually(func() error {
			offsets, err := u.admin.FetchOffsets(u.step(), group)
			c["group "+group] = fmt.Sprint(offsets.Sorted())
			return errors.Join(err, offsets.Error())
		})
	}
	// Each command comes with a word that its output must have, so that two empty answers are not taken for equal data.
	shown := map[string]string{
		"topic describe records empty bulk idempotent transactions -o json": "2592000000",
		"metadata tail --from 0 -o jsonl":                                   "TopicCreated",
	}
	if u.version >= 2 {
		for _, r := range u.read(false, "compacted") { // the cleaner may remove all but the last of each key at any time
			c["compacted "+string(r.Key)] = describe(r)
		}
		shown["config get cluster log.retention.ms -o json"] = "1209600000"
		shown["topic list --trash -o json"] = "deleted"
		shown["metadata show topic/deleted --at $BEFORE_DELETION -o json"] = "createdMs"
		shown["txn describe open early-commit early-abort -o json"] = "Ongoing"
	}
	if u.version >= 3 {
		shown["user list -o json"] = "anna"
		shown["acl list -o json"] = "anna"
		shown["quota list -o json"] = "anna"
		shown["cluster security status -o json"] = "ANONYMOUS"
	}
	if u.version >= 4 {
		c["mirror"] = u.await("chronikctl metadata dump -o jsonl | grep '\"mirror/'")
		c["backups"] = u.await("chronikctl backup list -o name | grep .")
		shown["group describe workers -o json"] = "jobs"
		shown["config get group/workers share.auto.offset.reset -o json"] = "earliest"
	}
	if u.version >= 5 {
		shown["config get cluster healing.delay.ms -o json"] = "1800000"
		c["earlier names"] = u.inMetadata(`"earlierNames":\["misnamed"\]`)
		c["tiered copies"] = u.inMetadata(`"tier":\["cold"\]`)
	}
	u.addShown(c, shown)
	return c
}

// inMetadata returns the parts of the metadata that match a pattern of grep. There must be one.
func (r *rig) inMetadata(pattern string) string {
	return r.await(`chronikctl metadata dump -o jsonl | grep -o "$PATTERN"`, "PATTERN="+pattern)
}

// addShown adds the JSON output of commands, each of which must show its word.
func (r *rig) addShown(c contents, shown map[string]string) {
	for command, word := range shown {
		out := r.await("chronikctl " + command)
		if !strings.Contains(out, word) {
			r.t.Fatalf("%s does not show %s:\n%s", command, word, out)
		}
		for i, d := 0, json.NewDecoder(strings.NewReader(out)); d.More(); i++ {
			var doc any
			r.check(d.Decode(&doc))
			c.flatten(fmt.Sprintf("%s: %d", command, i), doc)
		}
	}
}

// notStored are the JSON fields that are prose, or that change with a restart or with time.
var notStored = []string{"what", "leader", "leaderEpoch", "isr", "bytes", "coordinator", "ageMs", "openMs"}

func (c contents) flatten(path string, value any) {
	switch v := value.(type) {
	case map[string]any:
		for name, field := range v {
			if !slices.Contains(notStored, name) {
				c.flatten(path+"."+name, field)
			}
		}
	case []any:
		c[path+" length"] = fmt.Sprint(len(v))
		for i, item := range v {
			c.flatten(fmt.Sprintf("%s[%d]", path, i), item)
		}
	default:
		c[path] = fmt.Sprint(v)
	}
}

func describe(r *kgo.Record) string {
	return fmt.Sprintf("offset %d, epoch %d, time %d, attributes %v, producer %d/%d, key: null %v, CRC %x, headers %#v, value: null %v, %d bytes, CRC %x",
		r.Offset, r.LeaderEpoch, r.Timestamp.UnixMilli(), r.Attrs, r.ProducerID, r.ProducerEpoch, r.Key == nil, crc32.ChecksumIEEE(r.Key), r.Headers,
		r.Value == nil, len(r.Value), crc32.ChecksumIEEE(r.Value))
}

// read returns all records of topics, including transaction markers.
func (u *upgrade) read(committed bool, topics ...string) (records []*kgo.Record) {
	list, level := u.admin.ListEndOffsets, kgo.ReadUncommitted()
	if committed {
		list, level = u.admin.ListCommittedOffsets, kgo.ReadCommitted()
	}
	var ends kadm.ListedOffsets
	u.eventually(func() (err error) {
		ends, err = list(u.step(), topics...)
		return errors.Join(err, ends.Error())
	})
	unfinished := 0
	ends.Each(func(end kadm.ListedOffset) {
		if end.Offset > 0 {
			unfinished++
		}
	})
	c := u.client(kgo.ConsumeTopics(topics...), kgo.FetchIsolationLevel(level), kgo.KeepControlRecords())
	defer c.Close()
	for unfinished > 0 {
		fetches := c.PollFetches(u.step())
		u.check(fetches.Err())
		for _, r := range fetches.Records() {
			records = append(records, r)
			if r.Offset == ends[r.Topic][r.Partition].Offset-1 {
				unfinished--
			}
		}
	}
	return records
}

// awaitCommitted waits until a read_committed consumer sees exactly these transactions. Markers are written after a commit returns.
func (u *upgrade) awaitCommitted(want ...string) {
	u.eventually(func() error {
		var got []string
		for _, r := range u.read(true, "transactions") {
			if !r.Attrs.IsControl() {
				got = append(got, string(r.Value))
			}
		}
		if slices.Equal(got, want) {
			return nil
		}
		err := fmt.Errorf("committed transactions are %q, want %q", got, want)
		if len(got) > len(want) {
			u.t.Fatal(err)
		}
		return err
	})
}

// wantContents fails the test unless got has every value of want.
func (r *rig) wantContents(when string, got, want contents) {
	r.t.Helper()
	for _, path := range slices.Sorted(maps.Keys(want)) {
		if value, ok := got[path]; !ok || value != want[path] {
			r.t.Errorf("%s: %s is %q, was %q", when, path, value, want[path])
		}
	}
	if r.t.Failed() {
		r.t.FailNow()
	}
}
