package share

import (
	"encoding/hex"
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

// kafkaRecords are the keys and values that the classes of Kafka 4.3.1 serialize for a group with one member, in the order of Live.
var kafkaRecords = [][2]string{
	{"000b000167", "000000000007000000000000006300"},
	{"000c000167", "00000000000601000800000000000004d2"},
	{"000f000167", "0000030000000000000000000000000000000102610200000002000000000000000000000000000000000202620200000000000200000000000000000000000000000001026103000000000000000100020000000000000000000000000000000202620000"},
	{"000a00016700016d", "000002720263032f68030261026200"},
	{"000d00016700016d", "000002000000000000000000000000000000010300000000000000010000"},
	{"000e00016700016d", "0000000000060000000400020000000000000000000000000000000102000000010000"},
}

func storedRecords(t testing.TB) (records []statelog.Record) {
	t.Helper()
	for _, r := range kafkaRecords {
		key, keyErr := hex.DecodeString(r[0])
		value, err := hex.DecodeString(r[1])
		if keyErr != nil || err != nil {
			t.Fatal(keyErr, err)
		}
		records = append(records, statelog.Record{Key: key, Value: value})
	}
	return records
}

func TestRecordsHaveKafkasFormats(t *testing.T) {
	g, records := New("g", nil), storedRecords(t)
	for _, r := range records {
		if err := g.Replay(r.Key, r.Value); err != nil {
			t.Fatal(err)
		}
	}
	if live := g.Live(nil); !reflect.DeepEqual(live, records) {
		t.Errorf("live records:\n%x\nwant:\n%x", live, records)
	}
	m := g.members["m"]
	want := memberValue{rack: "r", clientID: "c", clientHost: "/h", topics: []string{"a", "b"}}
	if !reflect.DeepEqual(m.memberValue, want) || m.current.epoch != 6 || m.current.previous != 4 || len(m.target[[16]byte{15: 1}]) != 2 {
		t.Errorf("member: %+v", m)
	}
	if g.epoch != 7 || g.hash != 99 || g.targetEpoch != 6 || g.targetMs != 1234 {
		t.Errorf("group: %+v", g)
	}
	if a, b := g.topics[[16]byte{15: 1}], g.topics[[16]byte{15: 2}]; a != (topicState{"a", 2, 2, 3, false}) || b != (topicState{"b", 0, 0, 1, true}) {
		t.Errorf("topics: %+v and %+v", a, b)
	}
}

func TestTruncatedRecordsAreCorrupt(t *testing.T) {
	for _, r := range storedRecords(t) {
		for n := range len(r.Value) {
			if err := New("g", nil).Replay(r.Key, r.Value[:n]); !errors.Is(err, statelog.ErrCorruptRecord) || !strings.Contains(err.Error(), `"g"`) {
				t.Errorf("%d bytes of %x: %v", n, r.Value, err)
			}
		}
	}
}

// FuzzReplay checks that whatever is accepted survives the cleaner.
func FuzzReplay(f *testing.F) {
	for _, r := range storedRecords(f) {
		f.Add(r.Key, r.Value)
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		g, again := New("g", nil), New("g", nil)
		if g.Replay(key, value) != nil {
			return
		}
		live := g.Live(nil)
		for _, r := range live {
			if err := again.Replay(r.Key, r.Value); err != nil {
				t.Fatal(err)
			}
		}
		if got := again.Live(nil); !reflect.DeepEqual(got, live) || int64(len(live)) != g.Size().Records {
			t.Fatalf("%x became %x", live, got)
		}
	})
}
