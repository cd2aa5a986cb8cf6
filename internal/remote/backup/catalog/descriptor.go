package catalog

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
)

// Errors of this package, besides those of the store; match with errors.Is.
var (
	// ErrDamaged is returned for an object that is not what its name or its descriptor says.
	ErrDamaged = errors.New("object is damaged")
	// ErrNewer is returned for a format that only a later release can read.
	ErrNewer = errors.New("a later release has written the backup")
	// ErrTooLarge is returned if a limit of the format is exceeded.
	ErrTooLarge = errors.New("too large for a backup")
)

// ObjectError says which object could not be read.
type ObjectError struct {
	Name string
	Err  error
}

func (e *ObjectError) Error() string {
	if text := e.Err.Error(); strings.Contains(text, e.Name) { // the store has named it
		return text
	}
	return fmt.Sprintf("read %s: %v", e.Name, e.Err)
}

func (e *ObjectError) Unwrap() error { return e.Err }

func damaged(name, format string, args ...any) error {
	return &ObjectError{name, fmt.Errorf("%w: %s", ErrDamaged, fmt.Sprintf(format, args...))}
}

const (
	descriptorFormat   = "chronik-backup"
	formatVersion      = 1
	maxDescriptorBytes = 1 << 20
	// MaxGaps is how many gaps a descriptor lists. The heads say for each partition whether it is one.
	MaxGaps = 100
	// maxReason bounds the text of a gap, in bytes.
	maxReason = 300
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Descriptor describes a backup and names its parts. Its texts come from the store: print them as text.
type Descriptor struct {
	// Cluster is the object.ClusterName of the cluster's id.
	Cluster string `json:"cluster"`
	ID      ID     `json:"id"`
	// Time is when the backup began. A complete backup has every record that was acknowledged before.
	Time     time.Time `json:"time"`
	Finished time.Time `json:"finished"`
	// Complete is false if there are gaps.
	Complete bool `json:"complete"`
	// Gaps are the first MaxGaps of GapCount.
	Gaps            []Gap `json:"gaps,omitempty"`
	GapCount        int   `json:"gap_count"`
	MetadataVersion int   `json:"metadata_version"`
	// Topics and Partitions count those that are backed up, including FrozenTopics, but not ExcludedTopics.
	Topics         int   `json:"topics"`
	Partitions     int   `json:"partitions"`
	FrozenTopics   int   `json:"frozen_topics"`
	ExcludedTopics int   `json:"excluded_topics"`
	Groups         int   `json:"groups"`
	Offsets        int64 `json:"offsets"`
	// Bytes is the sum of the stored bytes of all heads.
	Bytes int64 `json:"bytes"`
	Parts Parts `json:"parts"`
}

// Backup returns the entry of the backup in the metadata.
func (d *Descriptor) Backup() metadata.Backup {
	return metadata.Backup{Number: d.ID.Number, Random: d.ID.Random, TimestampMs: d.Time.UnixMilli(), Complete: d.Complete}
}

// Gap is a partition that has contributed an older state than S16 asks for. For __consumer_offsets this means the offsets of its groups.
type Gap struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Reason    string `json:"reason"`
}

// Parts lists the objects of each section, in order.
type Parts struct {
	Image  []Part `json:"image"`
	Topics []Part `json:"topics"`
	Heads  []Part `json:"heads"`
	Groups []Part `json:"groups"`
}

// Part is one object of a section.
type Part struct {
	Size   int64  `json:"size"`
	CRC32C uint32 `json:"crc32c"`
}

// envelope is the stored form of a descriptor. The checksum is that of the bytes of Backup.
type envelope struct {
	Format  string          `json:"format"`
	Version int             `json:"version"`
	CRC32C  uint32          `json:"crc32c"`
	Backup  json.RawMessage `json:"backup"`
}

func (d *Descriptor) encode() ([]byte, error) {
	body, err := json.MarshalIndent(d, "  ", "  ")
	if err != nil {
		return nil, fmt.Errorf("encode descriptor: %w", err)
	}
	data := fmt.Appendf(nil, "{\n  \"format\": %q,\n  \"version\": %d,\n  \"crc32c\": %d,\n  \"backup\": %s\n}\n",
		descriptorFormat, formatVersion, crc32.Checksum(body, castagnoli), body)
	if len(data) > maxDescriptorBytes {
		return nil, fmt.Errorf("a descriptor of %d bytes is %w", len(data), ErrTooLarge)
	}
	return data, nil
}

func decodeDescriptor(name string, data []byte, cluster string, id ID) (*Descriptor, error) {
	var e envelope
	switch err := json.Unmarshal(data, &e); {
	case err != nil || e.Format != descriptorFormat || e.Version < 1:
		return nil, damaged(name, "it is not the descriptor of a backup")
	case e.Version > formatVersion:
		return nil, &ObjectError{name, fmt.Errorf("%w: format %d", ErrNewer, e.Version)}
	case crc32.Checksum(bytes.TrimSpace(e.Backup), castagnoli) != e.CRC32C:
		return nil, damaged(name, "wrong checksum")
	}
	d := &Descriptor{}
	if err := json.Unmarshal(e.Backup, d); err != nil {
		return nil, damaged(name, "%v", err)
	}
	if d.Cluster != object.ClusterName(cluster) || d.ID != id {
		return nil, damaged(name, "it describes backup %d of cluster %.40q", d.ID.Number, d.Cluster)
	}
	if len(d.Gaps) > MaxGaps {
		return nil, damaged(name, "it lists %d gaps", len(d.Gaps))
	}
	for _, parts := range [][]Part{d.Parts.Image, d.Parts.Topics, d.Parts.Heads, d.Parts.Groups} {
		for n, p := range parts {
			if n >= maxParts || p.Size < int64(partHeader) || p.Size > maxStoredPart {
				return nil, damaged(name, "part %d has %d bytes", n, p.Size)
			}
		}
	}
	return d, nil
}

func readDescriptor(ctx context.Context, s objstore.Store, name, cluster string, id ID) (*Descriptor, []byte, error) {
	data, _, err := s.Read(ctx, name, maxDescriptorBytes)
	if errors.Is(err, objstore.ErrSize) {
		return nil, nil, damaged(name, "it has more than %d bytes", maxDescriptorBytes)
	} else if err != nil {
		return nil, nil, &ObjectError{name, err}
	}
	d, err := decodeDescriptor(name, data, cluster, id)
	return d, data, err
}

// Read returns the descriptor of a backup that the index lists.
func Read(ctx context.Context, s objstore.Store, cluster string, id ID) (*Descriptor, error) {
	d, _, err := readDescriptor(ctx, s, DescriptorName(cluster, id), cluster, id)
	return d, err
}

// ReadCommitted is Read for a backup that the metadata lists, which may not be in the index yet.
func ReadCommitted(ctx context.Context, s objstore.Store, cluster string, id ID) (*Descriptor, error) {
	d, err := Read(ctx, s, cluster, id)
	if Lost(err) {
		d, _, err = readDescriptor(ctx, s, draftName(cluster, id), cluster, id)
	}
	return d, err
}

// Lost reports whether err says that an object is missing or damaged. Other errors may pass.
func Lost(err error) bool { return errors.Is(err, ErrDamaged) || errors.Is(err, objstore.ErrNotFound) }
