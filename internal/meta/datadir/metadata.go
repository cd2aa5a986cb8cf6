package datadir

import (
	"fmt"
	"path/filepath"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// MetadataEntry is a committed entry of the log. Payload is valid only during the callback.
type MetadataEntry struct {
	Offset  int64
	Epoch   int32
	Kind    string // event, epoch-start, voters, image-hash, noop
	Hash    [metalog.HashSize]byte
	Payload []byte
}

// MetadataImage is one image file.
type MetadataImage struct {
	Offset int64           // of the last entry in the image
	Image  *metadata.Image // nil if it could not be read; see Err
	Err    error
}

// MetadataLog is the content of the metadata log's directory.
type MetadataLog struct {
	Start, Commit, End int64
	Epoch              int32
	FaultFrom          int64           // entries from here on may be lost; -1 if there is no fault
	Torn               bool            // the last write is incomplete; nothing in it was acknowledged
	Damage             []string        // unreadable parts
	Repaired           []string        // unreadable parts whose entries were since received again from other nodes
	Images             []MetadataImage // newest first
}

// ReadMetadata reads the metadata log of a stopped node and calls take for every committed entry, in order, after verifying its checksum and
// its place in the hash chain. It returns a *vfs.LockedError if the node is running.
func ReadMetadata(dataDir string, take func(e *MetadataEntry) error) (*MetadataLog, error) {
	lock, err := vfs.ShareDir(dataDir)
	if err != nil {
		return nil, fmt.Errorf("read directory %s: %w", dataDir, err)
	}
	defer func() { _ = lock.Close() }()
	var e MetadataEntry
	in, err := metalog.Inspect(vfs.OS, filepath.Join(dataDir, Metadata), func(m *metalog.Entry) error {
		e = MetadataEntry{Offset: m.Offset, Epoch: int32(m.Epoch), Kind: m.Type.String(), Hash: m.Hash, Payload: m.Payload}
		return take(&e)
	})
	if err != nil {
		return nil, fmt.Errorf("read directory %s: %w", dataDir, err)
	}
	r := &MetadataLog{Start: in.Start, Commit: in.Commit, End: in.End, Epoch: int32(in.Epoch), FaultFrom: -1, Torn: in.Torn, Damage: in.Damage, Repaired: in.Repaired}
	if in.Fault != nil {
		r.FaultFrom = in.Fault.From
	}
	for _, f := range in.Images {
		r.Images = append(r.Images, MetadataImage{Offset: f.End - 1, Image: f.Image, Err: f.Err})
	}
	return r, nil
}
