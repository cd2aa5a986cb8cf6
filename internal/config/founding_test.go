package config

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestOnlyANewClusterIsAsLargeAsItsPeers(t *testing.T) {
	member := t.TempDir()
	if err := os.WriteFile(filepath.Join(member, "meta.properties"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	const two = "peers = [{ id = 1, host = \"a\" }, { id = 2, host = \"b\" }]\n"
	for start, founds := range map[string]bool{"": true, "node_id = 9\n": false, fmt.Sprintf("data_dir = %q\n", member): false, "cluster_id = \"c\"\n": false} {
		for text, refused := range map[string]bool{"replication_factor = 5": founds, "min_insync_replicas = 3": founds, "min_insync_replicas = 4": true,
			"replication_factor = 1\nmin_insync_replicas = 2": true} {
			if _, err := Load(Options{File: write(t, start+two+text)}); errors.Is(err, ErrContradiction) != refused || !refused && err != nil {
				t.Errorf("%s%s: %v", start, text, err)
			}
		}
		c, err := Load(Options{File: write(t, start+two)})
		if err != nil {
			t.Fatal(err)
		}
		if w := strings.Join(c.Warnings(true), "\n"); strings.Contains(w, "1, 3 or 5 founders") != founds {
			t.Errorf("%stwo peers: %q", start, w)
		}
	}
}

func TestUnknownBrokerSettingsHaveAReason(t *testing.T) {
	for name, says := range map[string]string{"log.retention.mss": "Unknown broker config", "listener.name.a.max.connections": "all listeners"} {
		if _, err := NormalizeDynamicBroker(name, "1"); !errors.Is(err, ErrUnknownSetting) || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
