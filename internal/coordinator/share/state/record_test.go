package state

import (
	"encoding/hex"
	"errors"
	"reflect"
	"testing"

	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

func someRecords(t *testing.T) []statelog.Record {
	r := newRig(t)
	r.do(initialize(OpInitialize, 2, 10), nil)
	r.do(read(5), nil)
	r.do(write(2, 5, 11, released(11, 12, 2), accepted(14, 15)), nil)
	r.do(write(2, 5, 12), nil)
	r.do(remove(3), nil)
	return r.sink.Records
}

// The bytes are those that the classes of Kafka 4.3.1 write for the same values. The last record is a marker.
func TestRecordsHaveKafkasFormat(t *testing.T) {
	const key = "0007776f726b6572730100000000000000000000000000000000000003"
	want := []string{
		"0000" + key + " 00000000000000000002ffffffff000000000000000a0000018bcfe568000000018bcfe568000101000400000000",
		"0001" + key + " 00000000000000000005ffffffffffffffff0101000400000000",
		"0001" + key + " 00000000000000000005000000000000000b03000000000000000b000000000000000c00000200000000000000000e000000000000000f0200010001000400000002",
		"0000" + key + " 0000000000010000000200000005000000000000000c0000018bcfe568000000018bcfe5680003000000000000000c000000000000000c00000200000000000000000e000000000000000f0200010001000400000002",
		"0000" + key + " 00000000000200000003ffffffffffffffffffffffff0000018bcfe568000000018bcfe568000102000400000000e80700",
	}
	var got []string
	for _, r := range someRecords(t) {
		got = append(got, hex.EncodeToString(r.Key)+" "+hex.EncodeToString(r.Value))
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

// A partition with a record that is cut short is not served.
func TestDamagedRecords(t *testing.T) {
	for _, r := range someRecords(t) {
		for n := range r.Value {
			if err := newRig(t).Load(r.Key, r.Value[:n]); !errors.Is(err, statelog.ErrCorruptRecord) {
				t.Fatalf("%x: %v", r.Value[:n], err)
			}
		}
	}
	if err := newRig(t).Load([]byte{0, 9, 1}, []byte{1}); err != nil {
		t.Errorf("a record of another type: %v", err)
	}
}

func TestKeys(t *testing.T) {
	k := Key{"a:b", jobs.Topic, 3}
	if got, err := ParseKey("a:b:AQAAAAAAAAAAAAAAAAAAAA:3"); got != k || err != nil {
		t.Errorf("%+v, %v", got, err)
	}
	if n := statelog.PartitionOf(jobs.String(), 50); n != 42 {
		t.Errorf("partition %d is not Kafka's", n)
	}
	for _, bad := range []string{"", "g", "g:3", " :AQAAAAAAAAAAAAAAAAAAAA:3", "g:topic:3", "g:AQAAAAAAAAAAAAAAAAAAAA:x"} {
		if _, err := ParseKey(bad); !errors.Is(err, ErrInvalid) {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

// Whatever arrives from another node or from the log is refused or applied, and what is decoded survives encoding.
func FuzzDecoding(f *testing.F) {
	f.Add(appendRequests(appendCallHeader(nil, firstWait), []Request{initialize(OpReset, 1, 0), read(1), write(1, 1, 5, accepted(3, 7), released(9, 9, 2))}))
	f.Add(appendResults(nil, []Result{{State: State{1, 2, 3, 4, []queue.Range{accepted(4, 7)}}}}))
	f.Add((&snapshot{State: State{1, 2, 3, 4, []queue.Range{accepted(4, 7)}}}).record(jobs).Value)
	f.Fuzz(func(t *testing.T, b []byte) {
		r := newRig(t)
		if wait, requests, err := decodeCall(b); err == nil {
			if _, again, err := decodeCall(appendRequests(appendCallHeader(nil, wait), requests)); !reflect.DeepEqual(again, requests) {
				t.Fatalf("%+v became %+v: %v", requests, again, err)
			}
			for i := range requests {
				r.Do(&requests[i], func(Result) {})
			}
			r.reload()
		}
		_, _ = decodeResults(b, 1)
		_ = r.Load(b, b)
		_ = r.Load(encodeKey(typeSnapshot, jobs), b)
		_ = r.Load(encodeKey(typeUpdate, jobs), b)
	})
}
