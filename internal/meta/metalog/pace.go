package metalog

import "github.com/chronik-io/chronik/internal/storage/wal"

// Pace returns how long this node's commits to the log's files take. It does not wait for the disk.
func (l *Log) Pace() wal.Pace { return l.storage.wal.Pace() }

// Probe makes an idle log write a commit without entries; see wal.WAL.Probe.
func (l *Log) Probe() { l.storage.wal.Probe() }
