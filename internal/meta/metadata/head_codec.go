package metadata

import (
	"encoding/json"
	"fmt"
	"strconv"
)

// A change of a head is an array, because the log gets one for each active partition with each backup:
//
//	[topic id, partition, leader epoch, log start]      with StartOnly
//	[..., sequence, end, end epoch, tiered (0 or 1), bytes, spanning]      without a manifest
//	[..., random part in hexadecimal, size, checksum]      with a manifest of the head's sequence number and epoch
//	[..., sequence, epoch]      with an earlier manifest
const (
	headFieldsStart    = 4
	headFieldsEmpty    = 10
	headFieldsManifest = 13
	headFieldsKept     = 15
)

func (e *HeadsCommitted) appendFields(w *jsonWriter) {
	w.int("leader", int64(e.Leader))
	w.name("heads")
	w.buf = appendList(w.buf, e.Heads, appendHeadChange)
}

func appendHeadChange(b []byte, c HeadChange) []byte {
	numbers := func(values ...int64) {
		for _, v := range values {
			b = strconv.AppendInt(append(b, ','), v, 10)
		}
	}
	b = appendString(append(b, '['), c.TopicID.String())
	numbers(int64(c.Partition), int64(c.LeaderEpoch), c.LogStart)
	if c.StartOnly {
		return append(b, ']')
	}
	var tiered int64
	if c.Tiered {
		tiered = 1
	}
	numbers(c.Sequence, c.End, int64(c.EndEpoch), tiered, c.Bytes, int64(c.Spanning))
	if m := c.Manifest; !m.IsZero() {
		b = append(strconv.AppendUint(append(b, ',', '"'), m.Random, 16), '"')
		numbers(m.Size, int64(m.Checksum))
		if m.Sequence != c.Sequence || m.Epoch != c.LeaderEpoch {
			numbers(m.Sequence, int64(m.Epoch))
		}
	}
	return append(b, ']')
}

// MarshalJSON returns the change as an array.
func (c HeadChange) MarshalJSON() ([]byte, error) { return appendHeadChange(nil, c), nil }

// UnmarshalJSON is the inverse of MarshalJSON.
func (c *HeadChange) UnmarshalJSON(b []byte) error {
	*c = HeadChange{}
	var tiered uint8
	var random string
	m := &c.Manifest
	// The decoder stores each element through the pointer at its position, and cuts the slice to the length of the array.
	fields := []any{&c.TopicID, &c.Partition, &c.LeaderEpoch, &c.LogStart, &c.Sequence, &c.End, &c.EndEpoch, &tiered, &c.Bytes, &c.Spanning,
		&random, &m.Size, &m.Checksum, &m.Sequence, &m.Epoch}
	err := json.Unmarshal(b, &fields)
	if err != nil {
		return fmt.Errorf("read head: %w", err)
	}
	n := len(fields)
	if n != headFieldsStart && n != headFieldsEmpty && n != headFieldsManifest && n != headFieldsKept || tiered > 1 {
		return fmt.Errorf("read head: %d fields, with the tiered flag %d", n, tiered)
	}
	c.StartOnly, c.Tiered = n == headFieldsStart, tiered == 1
	if n == headFieldsManifest {
		m.Sequence, m.Epoch = c.Sequence, c.LeaderEpoch
	}
	if n >= headFieldsManifest {
		if m.Random, err = strconv.ParseUint(random, 16, 64); err != nil {
			return fmt.Errorf("read head: %w", err)
		}
	}
	return nil
}

// tagged appends the fields of a struct as its tags describe them. It serves what is not written on the path of a client's request.
func (w *jsonWriter) tagged(v any) {
	b, err := json.Marshal(v)
	if err != nil || len(b) <= len("{}") { // Marshal of numbers, strings and ids does not fail
		return
	}
	if w.open {
		w.buf = append(w.buf, ',')
	}
	w.buf, w.open = append(w.buf, b[1:len(b)-1]...), true
}

// taggedRecord returns the record of an entity as its tags describe it. Fields that are added later must be omitted while they are zero.
func taggedRecord(key string, v any) record {
	return newRecord(key, func(w *jsonWriter) { w.tagged(v) })
}
