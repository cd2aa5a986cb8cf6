package resources

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/storage/wal"
)

// File descriptors that the process needs in addition to those for logs, segments and clients.
const (
	ownDescriptors       = 48 // ports, standard streams, lock, raft.db, and briefly opened files
	handshakeDescriptors = 32 // connections to the ports for nodes that have not identified themselves yet
	nodeDescriptors      = 16 // connections to and from one other node
	// HTTPConnections is the number of connections to the http port.
	HTTPConnections = 32

	segmentDescriptors = 3 // files of an open segment

	mostSegments  = 512
	leastSegments = 8
	leastClients  = 16

	// The metadata log keeps all its files open. It gets a sixteenth of all descriptors.
	leastMetadataFiles = 32
	metadataShare      = 16
	segmentsShare      = 12 // one open segment per this many descriptors left for segments and clients
)

// ErrDescriptors is returned when the limit on open files is too low for a node to work.
var ErrDescriptors = errors.New("open file limit is too low")

// Descriptors is the allocation of the process's file descriptors. Clients get what the disk and the other nodes do not need, so that no
// number of connections prevents the node from opening a file.
type Descriptors struct {
	Limit        int
	Clients      int   // connections to the Kafka port
	Segments     int   // open segments of partitions
	HistoryBytes int64 // size of the metadata log's history
}

// shareDescriptors allocates limit descriptors. walFiles and metadataFiles are the numbers of files that the two logs have or may have.
// others is the number of other nodes.
func shareDescriptors(limit, walFiles, metadataFiles, others int) (Descriptors, error) {
	history := min(max(limit/metadataShare, leastMetadataFiles), metalog.MostFiles)
	fixed := ownDescriptors + handshakeDescriptors + HTTPConnections + nodeDescriptors*others + walFiles + max(history, metadataFiles)
	rest := limit - fixed
	if least := leastSegments*segmentDescriptors + leastClients; rest < least {
		return Descriptors{}, fmt.Errorf("%w: %d, and this node needs %d; raise the limit (ulimit -n, or LimitNOFILE= of a systemd unit)",
			ErrDescriptors, limit, fixed+least)
	}
	d := Descriptors{Limit: limit, HistoryBytes: metalog.HistoryWithin(history)}
	d.Segments = min(max(rest/segmentsShare, leastSegments), mostSegments)
	d.Clients = rest - segmentDescriptors*d.Segments
	return d, nil
}

// AllocateDescriptors allocates the descriptors available to this process, whose soft limit the Go runtime has already raised to the hard
// limit. A limit other than 0 replaces that of the process.
func AllocateDescriptors(c *config.Config, disk vfs.FS, limit int, logger *slog.Logger) (Descriptors, error) {
	if limit == 0 {
		var r unix.Rlimit
		if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &r); err != nil {
			return Descriptors{}, fmt.Errorf("read the limit of open files: %w", err)
		}
		limit = int(min(r.Cur, math.MaxInt32))
	}
	walFiles := max(wal.MostFiles(c.WALBytes), countSlots(disk, filepath.Join(c.DataDir, datadir.WAL)))
	d, err := shareDescriptors(limit, walFiles, countSlots(disk, filepath.Join(c.DataDir, datadir.Metadata, "log")), c.Nodes()-1)
	if err == nil && d.Segments < mostSegments {
		logger.Warn("low open file limit: allowing fewer connections and open segments", "limit", limit, "connections", d.Clients, "segments", d.Segments)
	}
	return d, err
}

// countSlots returns the number of log files left by an earlier start, whose limits may have been higher.
func countSlots(disk vfs.FS, dir string) int {
	entries, err := disk.ReadDir(dir)
	if err != nil {
		return 0 // not created yet; opening the log reports any other error
	}
	files := 0
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".wal") {
			files++
		}
	}
	return files
}
