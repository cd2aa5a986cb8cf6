package group

import (
	"errors"
	"testing"

	"github.com/chronik-io/chronik/internal/coordinator/group/classic"
	"github.com/chronik-io/chronik/internal/coordinator/group/offsets"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The encoded bytes equal Kafka's, so that Kafka's tools can read them.
func TestRecordsAreKafkas(t *testing.T) {
	key := offsets.Key("g", "t", 3)
	if want := "\x00\x01\x00\x01g\x00\x01t\x00\x00\x00\x03"; string(key) != want {
		t.Errorf("offset key %q", key)
	}
	o := offsets.Offset{Offset: 5, LeaderEpoch: 2, Metadata: "m", CommitMs: 7, ExpireMs: -1}
	if want := "\x00\x03\x00\x00\x00\x00\x00\x00\x00\x05\x00\x00\x00\x02\x00\x01m\x00\x00\x00\x00\x00\x00\x00\x07"; string(o.Encode()) != want {
		t.Errorf("offset value %q", o.Encode())
	}
	o.Topic = uuid.UUID{0: 1, 15: 2}
	if want := "\x00\x04\x00\x00\x00\x00\x00\x00\x00\x05\x00\x00\x00\x02\x02m\x00\x00\x00\x00\x00\x00\x00\x07" +
		"\x01\x00\x10\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x02"; string(o.Encode()) != want {
		t.Errorf("offset value with a topic id %q", o.Encode())
	}
	o.ExpireMs = 9
	if want := "\x00\x01\x00\x00\x00\x00\x00\x00\x00\x05\x00\x01m\x00\x00\x00\x00\x00\x00\x00\x07\x00\x00\x00\x00\x00\x00\x00\x09"; string(o.Encode()) != want {
		t.Errorf("offset value with an expiry %q", o.Encode())
	}
	if want := "\x00\x02\x00\x01g"; string(classic.Key("g")) != want {
		t.Errorf("group key %q", classic.Key("g"))
	}
}

func TestDecodeErrors(t *testing.T) {
	good := (&offsets.Offset{}).Encode()
	newer := append([]byte{0, 5}, good[2:]...)
	withID := (&offsets.Offset{ExpireMs: -1, Topic: idA}).Encode()
	for _, c := range []struct {
		what       string
		key, value []byte
		want       error
	}{
		{"no key", nil, good, statelog.ErrCorruptRecord},
		{"a kind of record that is not known", []byte{0, 99, 1, 2}, []byte{1}, nil},
		{"cut key", []byte{0, 1, 0, 9}, good, statelog.ErrCorruptRecord},
		{"cut value", offsets.Key("g", "t", 0), good[:10], statelog.ErrCorruptRecord},
		{"empty value", offsets.Key("g", "t", 0), []byte{}, statelog.ErrCorruptRecord},
		{"cut topic id", offsets.Key("g", "t", 0), withID[:len(withID)-1], statelog.ErrCorruptRecord},
		{"more fields than bytes", offsets.Key("g", "t", 0), append(withID[:23:23], 0xff, 0xff, 0xff, 0xff, 0x0f), statelog.ErrCorruptRecord},
		{"a version that is not known", offsets.Key("g", "t", 0), newer, statelog.ErrCorruptRecord},
		{"cut group", classic.Key("g"), []byte{0, 3, 0, 9}, statelog.ErrCorruptRecord},
		{"tombstone", classic.Key("g"), nil, nil},
	} {
		if err := newRig(t, Config{}).m.Load(c.key, c.value); !errors.Is(err, c.want) || (c.want == nil) != (err == nil) {
			t.Errorf("%s: %v, want %v", c.what, err, c.want)
		}
	}
}

// A corrupt or foreign log is either rejected or loaded, but never causes a panic.
func FuzzDecodeRecord(f *testing.F) {
	protocol := "range"
	g := kmsg.GroupMetadataValue{Version: 3, ProtocolType: "consumer", Protocol: &protocol,
		Members: []kmsg.GroupMetadataValueMember{{MemberID: "a", Subscription: subscription("t")}}}
	f.Add(offsets.Key("g", "t", 1), (&offsets.Offset{Offset: 5, ExpireMs: -1}).Encode())
	f.Add(offsets.Key("g", "t", 1), (&offsets.Offset{Offset: 5, ExpireMs: 7, Metadata: "m"}).Encode())
	f.Add(offsets.Key("g", "t", 1), (&offsets.Offset{Offset: 5, ExpireMs: -1, Topic: idA}).Encode())
	f.Add(classic.Key("g"), g.AppendTo(nil))
	f.Add(classic.Key("g"), []byte(nil))
	f.Add([]byte{0, 9}, []byte{1})
	f.Fuzz(func(t *testing.T, key, value []byte) {
		m := newRig(t, Config{}).m
		if err := m.Load(key, value); err != nil {
			if !errors.Is(err, statelog.ErrCorruptRecord) {
				t.Fatalf("error %v", err)
			}
			return
		}
		m.Loaded()
		if kind, _ := keyType(key); offsets.IsKeyType(kind) && value != nil { // decoding the re-encoded record gives the same result
			s, _ := offsets.Decode(key, value)
			again, err := offsets.Decode(offsets.Key(s.Group, s.Topic, s.Partition), s.Offset.Encode())
			if err != nil || (s.Offset.ExpireMs < 0 && *again.Offset != *s.Offset) {
				t.Fatalf("%+v, again %+v, %v", s.Offset, again.Offset, err)
			}
		}
		m.journal.Tick()
		m.journal.Drop(m, statelog.ErrNotCoordinator)
		if n := m.usage.memory.Used(); n != 0 {
			t.Fatalf("%d bytes left in the books", n)
		}
	})
}

func FuzzReplayBatches(f *testing.F) {
	b := recordbatch.NewBuilder()
	b.Append(1, offsets.Key("g", "t", 1), (&offsets.Offset{Offset: 5, ExpireMs: -1}).Encode())
	b.Append(1, classic.Key("g"), nil)
	batch, err := b.Build(recordbatch.None)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(batch, int64(0))
	f.Add(append(append([]byte{}, batch...), batch[:30]...), int64(1))
	f.Fuzz(func(t *testing.T, b []byte, from int64) {
		m := newRig(t, Config{}).m
		for batch, err := range recordbatch.Batches(b) {
			if err != nil || statelog.EachRecord(&batch, from, m.Load) != nil {
				break
			}
		}
	})
}
