package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// Store is the state of the object store.
type Store struct{ chronikapi.StoreStatus }

// StoreSummary is the store in one line. Numbers that are unknown are -1.
type StoreSummary struct {
	State        string `json:"state"`
	URL          string `json:"url"`
	StoredBytes  int64  `json:"storedBytes"`
	WaitingBytes int64  `json:"waitingBytes"`
	// BackupAgeMs is the age of the newest complete backup, -1 if there is none.
	BackupAgeMs int64 `json:"backupAgeMs"`
	// Text and Running are for people: Store.Headline and Store.Running.
	Text    string   `json:"text"`
	Running []string `json:"running,omitempty"`
	// Tiered are the tiered topics.
	Tiered []chronikapi.StoreTopic `json:"tiered,omitempty"`
}

// Summary returns the store without most of its lists.
func (s *Store) Summary() *StoreSummary {
	tiered := slices.DeleteFunc(slices.Clone(s.Topics), func(t chronikapi.StoreTopic) bool { return t.Mode != chronikapi.TopicTiered })
	return &StoreSummary{State: s.State, URL: s.URL, StoredBytes: s.StoredBytes, WaitingBytes: s.WaitingBytes, BackupAgeMs: s.backupAgeMs(),
		Text: s.Headline(), Running: s.Running(), Tiered: tiered}
}

func (s *Store) backupAgeMs() int64 {
	if s.Backups.NewestComplete == 0 {
		return -1
	}
	return max(0, s.NowMs-s.Backups.NewestCompleteMs)
}

// Headline says what is stored, or why nothing is: "14.2 TiB stored, 310 MiB waiting. Newest complete backup: 6 min ago."
func (s *Store) Headline() string {
	switch s.State {
	case chronikapi.StoreNone:
		return "The cluster has no store."
	case chronikapi.StoreNeedsUpgrade:
		return fmt.Sprintf("Nothing is stored: the store needs metadata.version %d.", metadata.StoreVersion)
	case chronikapi.StoreSettingUp:
		return "Nothing is stored: the store is not set up yet."
	}
	waiting := cli.Bytes(s.WaitingBytes)
	if s.WaitingBytes < 0 {
		waiting = "an unknown amount"
	}
	backup := "No complete backup yet."
	if age := s.backupAgeMs(); age >= 0 {
		backup = "Newest complete backup: " + RoughSpan(age) + " ago"
		switch s.Backups.Damaged {
		case 0:
			backup += "."
		case s.Backups.NewestComplete:
			backup += ", but it is damaged."
		default:
			backup += ", but it may be damaged."
		}
	}
	return fmt.Sprintf("%s stored, %s waiting. %s", cli.Bytes(s.StoredBytes), waiting, backup)
}

// RoughSpan formats milliseconds in one unit: "40 s", "6 min", "3 h", "2 days".
func RoughSpan(ms int64) string {
	switch s := max(0, ms) / 1000; {
	case s < 120:
		return fmt.Sprintf("%d s", s)
	case s < 120*60:
		return fmt.Sprintf("%d min", s/60)
	case s < 48*3600:
		return fmt.Sprintf("%d h", s/3600)
	default:
		return cli.Plural(s/(24*3600), "day")
	}
}

// Running describes the restore, backup and sweep that have begun and not ended.
func (s *Store) Running() (all []string) {
	if s.Restore.Phase != "" {
		all = append(all, s.restoreProgress())
	}
	if b := &s.Backups; b.Running != 0 {
		step := "beginning"
		switch b.Step {
		case 2:
			step = "saving group offsets"
		case 3:
			step = fmt.Sprintf("%s of %s uploaded", cli.Count(int64(b.Done)), cli.Plural(int(b.Total), "partition"))
		case 4:
			step = "saving the metadata"
		}
		all = append(all, fmt.Sprintf("backup %d: %s", b.Running, step))
	}
	if s.Sweep.Running {
		all = append(all, "sweep: deleting objects that nothing refers to")
	}
	return all
}

func (s *Store) restoreProgress() string {
	r := &s.Restore
	text := fmt.Sprintf("%s of %s, %s of %s", cli.Count(int64(r.FilledPartitions)), cli.Plural(int(r.Partitions), "partition"),
		cli.Bytes(r.FilledBytes), cli.Bytes(r.Bytes))
	switch metadata.RestorePhase(r.Phase) {
	case metadata.RestoreTopics:
		text = "creating topics"
	case metadata.RestoreOffsets:
		if r.OnlyTopics == 0 {
			text = "restoring group offsets"
		}
	case metadata.RestoreCancelling:
		text = "cancelling"
	}
	if r.FailedPartitions > 0 {
		text += fmt.Sprintf(", %s failed", cli.Count(int64(r.FailedPartitions)))
	}
	if r.OnlyTopics > 0 {
		return fmt.Sprintf("restore from backup %d: %s", r.Backup, text)
	}
	return fmt.Sprintf("restore of backup %d: %s", r.Backup, text)
}

// NodesWith returns the nodes whose access is one of some.
func (s *Store) NodesWith(access ...string) (ids []int32) {
	for _, n := range s.Nodes {
		if slices.Contains(access, n.Access) {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// NodeList names nodes: "node 1", "nodes 1, 2".
func NodeList(ids []int32) string {
	if len(ids) == 1 {
		return "node " + IDs(ids)
	}
	return "nodes " + IDs(ids)
}

// PartitionName names a partition of the store's lists, in which a hidden topic is empty.
func PartitionName(topic string, partition int32) string {
	if topic == "" {
		return "a topic that this user may not describe"
	}
	return fmt.Sprintf("%s-%d", topic, partition)
}

// Line joins the headline and what is running.
func (s *StoreSummary) Line() string {
	if len(s.Running) == 0 {
		return s.Text
	}
	return s.Text + " In progress: " + strings.Join(s.Running, "; ") + "."
}
