package object

import (
	"crypto/sha256"
	"fmt"
	"strconv"
	"strings"

	"github.com/chronik-io/chronik/internal/uuid"
)

// Kind is the type of an object, and the suffix of its name.
type Kind string

// Kinds of objects.
const (
	KindChunk    Kind = "chunk"
	KindManifest Kind = "manifest"
	KindPage     Kind = "page"
	// KindDamaged marks the chunk with the same id as damaged (S3). Its content means nothing.
	KindDamaged Kind = "damaged"
)

// ID identifies an object among those of its partition (S2). Sequence and Epoch are not negative.
type ID struct {
	Sequence int64 // of the head that may add the object
	Epoch    int32 // of the leader that wrote it
	Random   uint64
}

// String returns the name without folder and suffix. Names sort by sequence number, then by epoch.
func (id ID) String() string {
	return fmt.Sprintf("%016x-%08x-%016x", id.Sequence, id.Epoch, id.Random)
}

func (id ID) valid() bool { return id.Sequence >= 0 && id.Epoch >= 0 }

// Folder holds the objects of one partition.
type Folder struct {
	Cluster   string // the cluster's id, or its ClusterName
	Topic     uuid.UUID
	Partition int32
}

// maxClusterName keeps the name of a cluster's folder within what file systems allow.
const maxClusterName = 200

// ClusterName returns the name of a cluster's folder, without "/". A generated id is its own name. In a configured one, which may be any
// text, bytes other than letters, digits, "-" and "_" become "_" and two hex digits. The name of a name is that name.
func ClusterName(id string) string {
	var b strings.Builder
	for _, c := range []byte(id) {
		if 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '-' || c == '_' {
			b.WriteByte(c)
		} else {
			fmt.Fprintf(&b, "_%02x", c)
		}
	}
	if b.Len() > maxClusterName {
		return fmt.Sprintf("%s_%x", b.String()[:100], sha256.Sum256([]byte(id)))
	}
	return b.String()
}

// TopicsFolder returns the folder with all topics of a cluster. It ends with "/".
func TopicsFolder(cluster string) string { return ClusterName(cluster) + "/topics/" }

// TopicFolder returns the folder with all partitions of a topic. It ends with "/".
func TopicFolder(cluster string, topic uuid.UUID) string {
	return TopicsFolder(cluster) + topic.String() + "/"
}

// String returns the name of the folder. It ends with "/".
func (f Folder) String() string {
	return TopicFolder(f.Cluster, f.Topic) + strconv.Itoa(int(f.Partition)) + "/"
}

// Name returns the name of an object in the folder.
func (f Folder) Name(id ID, kind Kind) string { return f.String() + id.String() + "." + string(kind) }

// ParseName is the inverse of Folder.Name. ok is false for every name that Folder.Name does not return. f.Cluster is the ClusterName.
func ParseName(name string) (f Folder, id ID, kind Kind, ok bool) {
	parts := strings.SplitN(name, "/", 5)
	if len(parts) != 5 || parts[0] == "" {
		return Folder{}, ID{}, "", false
	}
	base, suffix, _ := strings.Cut(parts[4], ".")
	fields := strings.SplitN(base, "-", 3)
	if kind = Kind(suffix); len(fields) != 3 || kind != KindChunk && kind != KindManifest && kind != KindPage && kind != KindDamaged {
		return Folder{}, ID{}, "", false
	}
	// A part that cannot be parsed does not give the same name again.
	f.Cluster = parts[0]
	f.Topic, _ = uuid.Parse(parts[2])
	partition, _ := strconv.ParseUint(parts[3], 10, 31)
	sequence, _ := strconv.ParseUint(fields[0], 16, 63)
	epoch, _ := strconv.ParseUint(fields[1], 16, 31)
	random, _ := strconv.ParseUint(fields[2], 16, 64)
	f.Partition, id = int32(partition), ID{Sequence: int64(sequence), Epoch: int32(epoch), Random: random}
	if f.Name(id, kind) != name {
		return Folder{}, ID{}, "", false
	}
	return f, id, kind, true
}
