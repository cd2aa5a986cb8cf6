package catalog

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
)

// ID names one attempt at a backup. An attempt takes the number after the last committed one, so attempts may share a number, but each copy of
// a cluster commits at most one of them.
type ID struct {
	Number int64
	Random uint64
}

// IDOf returns the id in the names of the objects of a committed backup.
func IDOf(b *metadata.Backup) ID { return ID{cmp.Or(b.StoredAs, b.Number), b.Random} }

// String returns the id as it appears in the names of objects.
func (id ID) String() string { return fmt.Sprintf("%010d-%016x", id.Number, id.Random) }

// MarshalText returns the same text as String.
func (id ID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText accepts only what String returns.
func (id *ID) UnmarshalText(text []byte) (err error) {
	number, random, _ := strings.Cut(string(text), "-")
	if id.Number, err = strconv.ParseInt(number, 10, 64); err == nil {
		id.Random, err = strconv.ParseUint(random, 16, 64)
	}
	if err != nil || id.Number < 1 || id.Number > maxNumber || id.String() != string(text) {
		return fmt.Errorf("%.60q is not the id of a backup", text)
	}
	return nil
}

// maxNumber is the highest number with which names sort by number.
const maxNumber = 9_999_999_999

// Folder returns the folder of all objects of a cluster's backups. IndexFolder sorts before PartsFolder. Throughout this package, a cluster
// is its id or its object.ClusterName.
func Folder(cluster string) string { return object.ClusterName(cluster) + "/backups/" }

// IndexFolder returns the folder of the descriptors and of the marks of `backup keep`.
func IndexFolder(cluster string) string { return Folder(cluster) + "index/" }

// PartsFolder returns the folder that has a folder for each attempt.
func PartsFolder(cluster string) string { return Folder(cluster) + "parts/" }

// DescriptorName returns the name of the descriptor that a restore looks for.
func DescriptorName(cluster string, id ID) string {
	return IndexFolder(cluster) + id.String() + ".json"
}

// draftName returns the name of the copy of the descriptor that is written before the backup is committed.
func draftName(cluster string, id ID) string {
	return PartsFolder(cluster) + id.String() + "/descriptor.json"
}

func partName(cluster string, id ID, section string, n int) string {
	return fmt.Sprintf("%s%s/%s-%04d", PartsFolder(cluster), id, section, n)
}

func markName(cluster string, id ID, m mark) string {
	return fmt.Sprintf("%s%s.keep-%d-%d", IndexFolder(cluster), id, m.serial, m.untilMs)
}

// ParseName returns the attempt that an object below Folder belongs to, and whether the object is in IndexFolder. ok is false for other names.
//
// S9 may delete the object if its image has no backup with this id, and the number is not above the last one that the image has committed.
// Higher numbers belong to attempts that may still commit.
func ParseName(cluster, name string) (id ID, inIndex, ok bool) {
	if rest, found := strings.CutPrefix(name, PartsFolder(cluster)); found {
		text, _, found := strings.Cut(rest, "/")
		ok = found && id.UnmarshalText([]byte(text)) == nil
		return id, false, ok
	}
	id, _, ok = parseIndexName(cluster, name)
	return id, ok, ok
}

// parseIndexName returns the zero mark for a descriptor.
func parseIndexName(cluster, name string) (id ID, m mark, ok bool) {
	rest, found := strings.CutPrefix(name, IndexFolder(cluster))
	text, suffix, _ := strings.Cut(rest, ".")
	if !found || id.UnmarshalText([]byte(text)) != nil {
		return ID{}, mark{}, false
	}
	if suffix == "json" {
		return id, mark{}, true
	}
	_, err := fmt.Sscanf(suffix, "keep-%d-%d", &m.serial, &m.untilMs)
	return id, m, err == nil && m.serial > 0 && m.untilMs >= 0 && markName(cluster, id, m) == name
}
