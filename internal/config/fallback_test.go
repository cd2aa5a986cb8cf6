package config

import (
	"errors"
	"reflect"
	"testing"
)

func TestIsolatedIgnoresTheEnvironment(t *testing.T) {
	f := &Fallback{Values: map[string]FallbackValue{"node_id": {Text: "7"}, "kafka.num.partitions": {Text: "4"}}}
	want, err := Load(Options{Fallback: func(*Config) (*Fallback, error) { return f, nil }})
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("CHRONIK_NODE_ID", "2")
	t.Setenv("CHRONIK_PEERS", "nonsense")
	t.Setenv("CHRONIK_KAFKA_MISSPELLED", "1")
	got, err := Isolated(f)
	if err != nil {
		t.Fatal(err)
	}
	got.sources, want.sources = nil, nil // Load also lists the defaults
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	f.Values["replication_factor"] = FallbackValue{Text: "3"}
	if _, err := Isolated(f); !errors.Is(err, ErrContradiction) {
		t.Errorf("three replicas on one node: %v", err)
	}
}
