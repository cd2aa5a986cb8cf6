package datadir

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path/filepath"

	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/uuid"
)

// ErrRunsDamaged is returned by ReadRuns for a file that does not match its checksum.
var ErrRunsDamaged = errors.New("file is damaged")

// Runs is what tells a data directory from a copy that was taken while its node ran (H2). RunsFile holds it as one line of JSON, followed by
// a line with the CRC-32 of the first. Releases that do not know the file ignore it.
type Runs struct {
	DiskID uuid.UUID `json:"disk"`
	// Stopped are the nonces of recent processes that have stopped cleanly, oldest first.
	Stopped []uint64 `json:"stopped,omitempty"`
	// CheckpointMs is the time of the last checkpoint in Unix milliseconds. It never decreases, whatever the clock does.
	CheckpointMs int64 `json:"checkpointMs,omitempty"`
	// Others are the last checkpoints of which other nodes have notified this one, by node id.
	Others map[int32]Checkpoint `json:"others,omitempty"`
}

// Checkpoint is a checkpoint of another node's disk.
type Checkpoint struct {
	DiskID uuid.UUID `json:"disk"`
	Boot   uint64    `json:"boot"` // of the process that reported it
	TimeMs int64     `json:"timeMs"`
}

// ReadRuns returns the Runs of a disk. They are empty if the directory has none, or those of a former disk.
func ReadRuns(fsys vfs.FS, dir string, disk uuid.UUID) (Runs, error) {
	path, empty := filepath.Join(dir, RunsFile), Runs{DiskID: disk}
	text, err := vfs.ReadFile(fsys, path)
	if errors.Is(err, fs.ErrNotExist) {
		return empty, nil
	}
	if err != nil {
		return empty, fmt.Errorf("read %s: %w", path, err)
	}
	var r Runs
	line, _, _ := bytes.Cut(text, []byte("\n"))
	if !bytes.Equal(text, withChecksum(line)) || json.Unmarshal(line, &r) != nil {
		return empty, fmt.Errorf("read %s: %w", path, ErrRunsDamaged)
	}
	if r.DiskID != disk {
		return empty, nil
	}
	return r, nil
}

// WriteRuns replaces the Runs of a directory atomically and durably.
func WriteRuns(fsys vfs.FS, dir string, r Runs) error {
	line, err := json.Marshal(r)
	if err != nil {
		return fmt.Errorf("encode %s: %w", RunsFile, err)
	}
	return vfs.WriteFileAtomic(fsys, filepath.Join(dir, RunsFile), withChecksum(line), 0o600)
}

func withChecksum(line []byte) []byte {
	return fmt.Appendf(nil, "%s\n%08x\n", line, crc32.ChecksumIEEE(line))
}
