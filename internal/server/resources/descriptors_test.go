package resources

import (
	"errors"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/storage/wal"
)

// For every limit the allocation fits into it, and a higher limit never leaves less room for clients.
func TestShareDescriptors(t *testing.T) {
	walFiles := wal.MostFiles(1 << 30)
	clients := 0
	for limit := 64; limit < 1<<20; limit += 1 + limit/16 {
		d, err := shareDescriptors(limit, walFiles, 0, 2)
		if err != nil {
			if limit >= 256 || !errors.Is(err, ErrDescriptors) || !strings.Contains(err.Error(), "ulimit -n") {
				t.Fatalf("limit %d: %v", limit, err)
			}
			continue
		}
		logs := walFiles + int(4*d.HistoryBytes/(8<<20)) + 16
		if used := logs + segmentDescriptors*d.Segments + d.Clients; used > limit-ownDescriptors-HTTPConnections {
			t.Errorf("limit %d: %d given out: %+v", limit, used, d)
		}
		if d.Clients < max(clients, leastClients) || d.Segments < leastSegments {
			t.Errorf("limit %d: %+v after %d clients", limit, d, clients)
		}
		clients = d.Clients
	}
	if d, err := shareDescriptors(1024, walFiles, 0, 0); err != nil || d.Clients < 600 {
		t.Errorf("limit 1024: %+v, %v", d, err)
	}
	if d, err := shareDescriptors(20_000, walFiles, 0, 0); err != nil || d.Clients < 10_000 || d.Segments != mostSegments || d.HistoryBytes != 1<<30 {
		t.Errorf("limit 20000: %+v, %v", d, err)
	}
	if _, err := shareDescriptors(512, walFiles, metalog.MostFiles, 0); !errors.Is(err, ErrDescriptors) {
		t.Errorf("a log with more files than the limit allows: %v", err)
	}
}
