package resources

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

func TestDataInMemoryIsWarnedOf(t *testing.T) {
	var log strings.Builder
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := NewDiskSpace(vfs.OS, "/dev/shm", 0, slog.New(slog.NewTextHandler(&log, nil))).Run(ctx); err != nil {
		t.Fatal(err)
	}
	if got := log.String(); !strings.Contains(got, "level=WARN") || !strings.Contains(got, "file_system=tmpfs") {
		t.Errorf("the log has %q", got)
	}
}
