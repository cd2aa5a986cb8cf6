package bench

import (
	"strings"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// policySetting is the setting of a topic that decides whether it is compacted.
const policySetting = "cleanup.policy"

// latestKeys contains the latest acknowledged record of each key, by the key's number. Compaction may remove all others.
type latestKeys []keyRecord

// keyRecord is a record with a key. The zero value is none.
type keyRecord struct {
	end      int64 // the offset after it
	producer uint32
	seq      uint64
}

// acked records an acknowledgement.
func (l latestKeys) acked(key int, r keyRecord) {
	if r.end > l[key].end {
		l[key] = r
	}
}

// latestKeys returns the records that a compacted topic must still have, or nil if the topic is not compacted.
func (r *run) latestKeys() latestKeys {
	if !r.compacted {
		return nil
	}
	all := make(latestKeys, len(r.keys))
	for _, c := range r.producers {
		for key, record := range c.latest {
			all.acked(key, record)
		}
	}
	return all
}

// lostKeys returns the number of keys whose latest acknowledged record is missing and was not superseded by a later,
// possibly unacknowledged, record with the same key.
func (c *checker) lostKeys(latest latestKeys) (lost int64) {
	for key, r := range latest {
		if r.end > 0 && !c.seen[r.producer].has(r.seq) && c.keys[string(keyName(key))] <= r.end {
			lost++
		}
	}
	return lost
}

// checkKeys returns an error if the topic is compacted and the run would write records without keys, which brokers refuse.
func (r *run) checkKeys() error {
	switch {
	case !r.compacted || r.o.Mode == modeConsume && !r.ownTopic || countsRequests(r.o.Mode):
		return nil
	case r.keys == nil:
		return cli.Usagef("topic %s is compacted, so its records need keys", r.topic).WithNext("--keyed")
	case r.o.Acks == "0" && r.o.Verify:
		return cli.Usagef("records of a compacted topic cannot be verified with --acks 0, because their offsets are unknown").WithNext("--acks 1")
	}
	return nil
}

// notePolicy records whether the topic is compacted.
func (r *run) notePolicy(setting, value string) {
	if setting == policySetting {
		r.compacted = strings.Contains(value, "compact")
	}
}
