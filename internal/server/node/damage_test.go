package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/cluster/membership"
	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/storage/wal"
)

// Errors about corruption include recovery advice. A single node is advised to restore a backup, which the other nodes of a cluster would
// refuse. Other errors contain no advice.
func TestDamageIsToldWithWhatToDo(t *testing.T) {
	for _, damage := range []error{wal.ErrCorrupt, metalog.ErrDamaged, membership.ErrCorrupt} {
		err := fmt.Errorf("open: %w", damage)
		if alone := damageHint(err, false); !errors.Is(alone, damage) || !strings.Contains(alone.Error(), "restore all of it from a backup") {
			t.Errorf("alone: %v", alone)
		}
		if others := damageHint(err, true); !errors.Is(others, damage) || strings.Contains(others.Error(), "from a backup") || !strings.Contains(others.Error(), "They refuse an older copy") {
			t.Errorf("one of several: %v", others)
		}
	}
	if err := damageHint(datadir.ErrIdentity, true); err.Error() != datadir.ErrIdentity.Error() {
		t.Errorf("no damage: %v", err)
	}
}

// A corrupt raft.db is reported as corruption. The library's error only says that the file is not a database.
func TestDamagedRaftStoreIsDamage(t *testing.T) {
	c := testConfig(t)
	n := startNode(t, Options{Config: c})
	stopNode(t, n)
	if err := os.WriteFile(filepath.Join(c.DataDir, datadir.Raft, "raft.db"), make([]byte, 64<<10), 0o600); err != nil {
		t.Fatal(err)
	}
	n, err := Start(t.Context(), Options{Config: c, Logger: quiet()})
	if err == nil {
		stopNode(t, n)
		t.Fatal("it starts")
	}
	if !errors.Is(err, membership.ErrCorrupt) || !strings.Contains(err.Error(), "invalid database") || !strings.Contains(err.Error(), "restore all of it from a backup") {
		t.Error(err)
	}
}
