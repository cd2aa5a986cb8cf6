package metadata

import (
	"bytes"
	"reflect"
	"strings"
	"testing"
)

// slow decodes an event's fields with encoding/json.
func slow(t *testing.T, name string, rest []byte) (Event, error) {
	t.Helper()
	return eventTypes[name].decode(append([]byte{'{'}, bytes.TrimPrefix(rest, []byte(","))...))
}

// rest returns the part of the encoded event after its version.
func rest(ev Event) []byte {
	return bytes.TrimPrefix(AppendEvent(nil, ev), []byte(`{"type":"`+ev.Type()+`","v":1`))
}

// For every input that it accepts, the fast path returns what encoding/json returns.
func TestFastReadsTheSame(t *testing.T) {
	fast := map[string]bool{}
	for _, ev := range append(samples(), numbered(7)) {
		got, ok := readFast(ev.Type(), rest(ev))
		if !ok {
			continue
		}
		fast[ev.Type()] = true
		if want, err := slow(t, ev.Type(), rest(ev)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: the fast path returns %#v, encoding/json %#v, %v", rest(ev), got, want, err)
		}
	}
	for _, name := range []string{"TopicCreated", "TopicDeleted", "SetLeader", "UpdateIsr", "ConfigChanged"} {
		if !fast[name] {
			t.Errorf("%s does not take the fast path", name)
		}
	}
}

// Any spelling that this package does not write is left to encoding/json.
func TestFastLeavesOtherSpellings(t *testing.T) {
	good := string(rest(&SetLeader{"t", idA, 3, 1, []int32{1, 2}, nil, 5, 6, false}))
	if _, ok := readFast("SetLeader", []byte(good)); !ok {
		t.Fatalf("%s does not take the fast path", good)
	}
	for _, change := range [][2]string{{`"t"`, `"\u0074"`}, {`"t"`, `"ä"`}, {`"t"`, "\"\x01\""}, {`"t"`, `"t`}, {`:3`, `: 3`}, {`:3`, `:03`}, {`:3`, `:-0`}, {`:3`, `:3.0`},
		{`:3`, `:3e0`}, {`:3`, `:2147483648`}, {`:3`, `:99999999999999999999`}, {`:3`, `:null`}, {`:3`, `:`}, {`[1,2]`, `[1,]`}, {`[1,2]`, `[1 ,2]`}, {`[1,2]`, `[1,2`},
		{`[1,2]`, `null`}, {`false`, `fals`}, {`false`, `"false"`}, {`"isr"`, `"ISR"`}, {`}`, `,"more":1}`}, {`}`, `}}`}, {`}`, ``}, {`,"name"`, `"name"`}} {
		text := strings.Replace(good, change[0], change[1], 1)
		if ev, ok := readFast("SetLeader", []byte(text)); ok {
			t.Errorf("%s takes the fast path, as %#v", text, ev)
		}
	}
}

func FuzzFastReadsTheSame(f *testing.F) {
	for _, ev := range append(samples(), numbered(7)) {
		f.Add(ev.Type(), rest(ev))
	}
	f.Fuzz(func(t *testing.T, name string, b []byte) {
		got, ok := readFast(name, b)
		if !ok {
			return
		}
		if want, err := slow(t, name, b); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%s %s: the fast path returns %#v, encoding/json %#v, %v", name, b, got, want, err)
		}
	})
}

// The fast path also returns what encoding/json returns for the records of a snapshot.
func TestFastRecords(t *testing.T) {
	p := &Partition{Replicas: []int32{3, 1, 2}, ISR: []int32{1}, ELR: []int32{2}, Adding: []int32{3}, Leader: NoLeader, LeaderEpoch: 7, PartitionEpoch: 9}
	var want struct {
		Topic string `json:"topic"`
		N     int32  `json:"partition"`
		Partition
	}
	value := p.entity("orders", 4).value
	if err := strictUnmarshal(value, &want); err != nil {
		t.Fatal(err)
	}
	if topic, n, got, ok := fastPartition(value); !ok || topic != want.Topic || n != want.N || !reflect.DeepEqual(got, want.Partition) {
		t.Errorf("%s is read as %q %d %+v, %v", value, topic, n, got, ok)
	}
	topic := Topic{Name: "orders", ID: idA, Internal: true, CreatedMs: 12}
	if got, ok := fastTopic(topic.entity().value); !ok || !reflect.DeepEqual(got, topic) {
		t.Errorf("%s is read as %+v, %v", topic.entity().value, got, ok)
	}
	config := &configResource{Resource: Resource{ResourceTopic, "orders"}, values: map[string]string{"retention.ms": "1", "cleanup.policy": "delete"}}
	if r, values, ok := fastConfig(config.entity().value); !ok || r != config.Resource || !reflect.DeepEqual(values, config.values) {
		t.Errorf("%s is read as %v %v, %v", config.entity().value, r, values, ok)
	}
}

func TestFastAuthor(t *testing.T) {
	for _, a := range []Author{{Principal: "User:anna"}, {Principal: "User:CN=anna,O=x", ClientID: "chronikctl", Address: "10.0.0.1", Reason: "a reason"}, {Principal: "User:x", Reason: "r"}} {
		object, _ := bytes.CutPrefix(a.appendTo(nil), []byte(`,"by":`))
		got, rest, ok := fastAuthor(append(object, ",more"...))
		if got != a || string(rest) != ",more" || !ok {
			t.Errorf("%s was read as %+v, %t, with the rest %s", object, got, ok, rest)
		}
	}
	for _, other := range []string{`{}`, `{"principal":"\u0041"}`, `{"principal":"a","reason":"r","address":"x"}`, `{"principal":"a"`, `{"principal":"a","more":1}`} {
		if a, _, ok := fastAuthor([]byte(other)); ok {
			t.Errorf("%s takes the fast path, as %+v", other, a)
		}
	}
}
