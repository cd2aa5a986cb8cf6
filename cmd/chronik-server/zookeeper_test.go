package main

import (
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/chronik-io/chronik/internal/config/rendezvous"
	"github.com/chronik-io/chronik/internal/meta/datadir"
)

// The ZooKeeper accepts connections and never answers. Broker 2 is refused if it asks, so it starts only with data.
func TestOnlyAnEmptyNodeAsksZooKeeper(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = silent.Close() })
	for _, c := range []struct {
		name, id, file, text string
		refused, stored      bool
	}{
		{name: "empty", id: "1", stored: true},
		{name: "empty, one of several", id: "2", refused: true},
		{name: "data of an earlier release", id: "2", file: datadir.IdentityFile},
		{name: "data of listed voters", id: "2", file: datadir.GenesisFile, refused: true},
		{name: "founders", id: "2", file: rendezvous.File, text: `[{"id":2}]`, stored: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			if c.file != "" {
				if err := os.WriteFile(filepath.Join(dir, c.file), []byte(c.text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			setenv(t, kafkaEnvVariable+"=true", "KAFKA_ZOOKEEPER_CONNECT="+silent.Addr().String(), "KAFKA_LOG_DIRS="+dir, "KAFKA_BROKER_ID="+c.id)
			var z zooKeeper
			loaded, err := loadBroker("", nil, &z.broker)
			if err != nil {
				t.Fatal(err)
			}
			_, leave, err := z.meet(t.Context(), loaded, slog.New(slog.DiscardHandler))
			if err == nil {
				leave()
			}
			if (err != nil) != c.refused || c.refused && !errors.Is(err, rendezvous.ErrRefused) {
				t.Errorf("got %v", err)
			}
			if founders, err := rendezvous.ReadFounders(dir); err != nil || (founders != nil) != c.stored {
				t.Errorf("stored %v, %v", founders, err)
			}
		})
	}
}
