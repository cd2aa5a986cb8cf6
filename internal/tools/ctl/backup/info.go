package backup

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// The states of a backup.
const (
	stateComplete   = "complete"
	stateIncomplete = "incomplete"
	stateUnreadable = "unreadable"
	stateDamaged    = "damaged"
)

// gapsShown is how many gaps or damaged objects a text names. JSON has all that the cluster has sent.
const gapsShown = 20

// backupDoc is a backup in JSON. The counts are -1 if Error is set.
type backupDoc struct {
	Number            int64    `json:"number"`
	Cluster           string   `json:"cluster"`
	State             string   `json:"state"`
	TimeMs            int64    `json:"timeMs"`
	DurationMs        int64    `json:"durationMs"`
	KeptUntilMs       int64    `json:"keptUntilMs"`
	KeptUntilReleased bool     `json:"keptUntilReleased"`
	Topics            int32    `json:"topics"`
	Partitions        int32    `json:"partitions"`
	FrozenTopics      int32    `json:"frozenTopics"`
	ExcludedTopics    int32    `json:"excludedTopics"`
	Groups            int32    `json:"groups"`
	Offsets           int64    `json:"offsets"`
	Bytes             int64    `json:"bytes"`
	GapCount          int32    `json:"gapCount"`
	Gaps              []gapDoc `json:"gaps"`
	Error             string   `json:"error,omitempty"`
	ID                string   `json:"id"`
	// Saved are the topics that the user may describe, if one backup is listed.
	Saved []chronikapi.SavedTopic `json:"savedTopics,omitempty"`
	// Unchecked is set if a complete backup may have damage that the controller has not looked for yet.
	Unchecked bool `json:"unchecked,omitempty"`
	// DeletedTopics are those whose latest records `backup delete` removes.
	DeletedTopics []chronikapi.DeletedTopic `json:"deletedTopics,omitempty"`
}

type gapDoc struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Reason    string `json:"reason"`
}

func newBackupDoc(b *chronikapi.BackupInfo) *backupDoc {
	d := &backupDoc{Number: b.Number, Cluster: b.Cluster, State: stateIncomplete, TimeMs: b.TimeMs, DurationMs: b.DurationMs, KeptUntilMs: b.KeptUntilMs,
		Topics: b.Topics, Partitions: b.Partitions, FrozenTopics: b.FrozenTopics, ExcludedTopics: b.ExcludedTopics, Groups: b.Groups, Offsets: b.Offsets,
		Bytes: b.Bytes, GapCount: b.GapCount, Gaps: []gapDoc{}, Error: b.Error, ID: b.ID, Saved: b.Saved,
		Unchecked: b.Unchecked, DeletedTopics: b.DeletedTopics}
	if b.Error != "" {
		d.State, d.DurationMs, d.Offsets, d.Bytes = stateUnreadable, -1, -1, -1
		d.Topics, d.Partitions, d.FrozenTopics, d.ExcludedTopics, d.Groups, d.GapCount = -1, -1, -1, -1, -1, -1
	} else if b.Damaged {
		d.State = stateDamaged
	} else if b.Complete {
		d.State = stateComplete
	}
	if b.KeptUntilMs == chronikapi.KeptUntilReleased {
		d.KeptUntilMs, d.KeptUntilReleased = 0, true
	}
	for _, g := range b.Gaps {
		d.Gaps = append(d.Gaps, gapDoc(g))
	}
	return d
}

func (d *backupDoc) name() string { return "backup/" + strconv.FormatInt(d.Number, 10) }

// renumbered reports whether the store knows the backup by another number.
func (d *backupDoc) renumbered() bool {
	return !strings.HasPrefix(d.ID, fmt.Sprintf("%010d-", d.Number))
}

// needIDs reports whether the numbers of a sorted list do not tell which stored backups are meant.
func needIDs(all []*backupDoc) bool {
	for i, d := range all {
		if d.renumbered() || i > 0 && d.Number == all[i-1].Number && d.Cluster == all[i-1].Cluster {
			return true
		}
	}
	return false
}

func moment(ms int64) string { return time.UnixMilli(ms).Format("2006-01-02 15:04:05 MST") }

func momentCell(ms int64) cli.Cell {
	if ms <= 0 {
		return cli.Amount("-", int64(-1))
	}
	return cli.Amount(moment(ms), ms)
}

func countCell[N int32 | int64](n N) cli.Cell {
	if n < 0 {
		return cli.Amount("?", int64(n))
	}
	return cli.Amount(cli.Count(int64(n)), int64(n))
}

// backupTable shows the cluster only in wide formats, unless the backups may be those of several.
func backupTable(all []*backupDoc, withCluster bool) *cli.Grid {
	g := &cli.Grid{Columns: []cli.Column{{Title: "BACKUP", Right: true}, {Title: "TIME", Plain: "time_ms"}, {Title: "STATE"}, {Title: "TOPICS", Right: true},
		{Title: "PARTITIONS", Right: true, Wide: true}, {Title: "GROUPS", Right: true}, {Title: "SIZE", Plain: "size_bytes", Right: true},
		{Title: "KEPT UNTIL", Plain: "kept_until_ms"}, {Title: "GAPS", Right: true, Wide: true}, {Title: "CLUSTER", Wide: !withCluster},
		{Title: "ID", Wide: !needIDs(all)}}}
	for _, d := range all {
		state, kept := cli.Cell{Text: d.State}, momentCell(d.KeptUntilMs)
		if d.State != stateComplete || d.Unchecked {
			state.Level = cli.LevelWarn
		}
		if d.KeptUntilReleased {
			kept = cli.Amount("it is released", chronikapi.KeptUntilReleased)
		}
		g.Add(d.Number, momentCell(d.TimeMs), state, countCell(d.Topics), countCell(d.Partitions), countCell(d.Groups), cli.BytesCell(d.Bytes), kept,
			countCell(d.GapCount), d.Cluster, d.ID)
	}
	return g
}

// view is the result of a command about one backup.
func (d *backupDoc) view(text []string) cli.View {
	return cli.View{Kind: "Backup", Doc: d, Table: backupTable([]*backupDoc{d}, false), Names: []string{d.name()}, Text: sentences(text)}
}

// summary describes a backup with its gaps.
func (d *backupDoc) summary() []string {
	if d.Error != "" {
		return []string{fmt.Sprintf("Backup %d is unreadable: %s", d.Number, d.Error)}
	}
	text := []string{fmt.Sprintf("Backup %d of %s is %s: %s, %s, %s.", d.Number, moment(d.TimeMs), d.State, cli.Plural(int(d.Topics), "topic"),
		cli.Plural(int(d.Groups), "group"), cli.Bytes(d.Bytes))}
	if d.State == stateDamaged {
		text = append(text, d.damageHint())
	}
	if d.Unchecked {
		text = append(text, fmt.Sprintf("It is not checked yet, and may be damaged. To check it, run: %s", cli.Ctl("backup verify", d.Number)))
	}
	if d.renumbered() {
		text = append(text, fmt.Sprintf("A claim has renumbered it. A restore needs its id, %s.", d.ID))
	}
	if d.FrozenTopics > 0 {
		text = append(text, fmt.Sprintf("It has no new records of %s with remote.log.copy.disable=true.", cli.Plural(int(d.FrozenTopics), "topic")))
	}
	if d.ExcludedTopics > 0 {
		text = append(text, fmt.Sprintf("It leaves out the records of %s with backup.enable=false.", cli.Plural(int(d.ExcludedTopics), "topic")))
	}
	if d.GapCount > 0 {
		text = append(text, fmt.Sprintf("It may lack records or offsets of %s:", cli.Plural(int(d.GapCount), "partition")))
	}
	shown := d.Gaps[:min(len(d.Gaps), gapsShown)]
	for _, g := range shown {
		text = append(text, fmt.Sprintf("  %s/%d: %s", g.Topic, g.Partition, g.Reason))
	}
	text = append(text, notShown(int64(d.GapCount), len(shown))...)
	if slices.ContainsFunc(d.Gaps, gapDoc.suggestsDamage) {
		text = append(text, "To see whether a log is still damaged, and what to do, run: chronikctl status")
	}
	return text
}

// damageHint names the verification that reads every byte, because no other can end the state "damaged"
// of a backup with a damaged chunk.
func (d *backupDoc) damageHint() string {
	verify := cli.Ctl("backup verify", d.Number).With("--read-all")
	return fmt.Sprintf("To see which objects the store has lost, run: %s", verify)
}

// suggestsDamage reports whether damage on a disk may be the cause. A coordinator whose log is damaged
// only answers that it is loading.
func (g gapDoc) suggestsDamage() bool {
	return g.Topic == metadata.OffsetsTopic || strings.Contains(g.Reason, chronikapi.LogDamaged)
}

func notShown(total int64, shown int) []string {
	if total <= int64(shown) {
		return nil
	}
	return []string{fmt.Sprintf("  %s not shown: there are too many, or this user may not describe their topics", cli.Count(total-int64(shown)))}
}

// describeStep says how far a running backup is.
func describeStep(p *chronikapi.BackupProgress) string {
	var line string
	switch p.Step {
	case 0:
		return "waiting for the store"
	case 1, 2:
		line = fmt.Sprintf("backup %d: saving the offsets of groups", p.Number)
	case 3:
		line = fmt.Sprintf("backup %d: uploading, %s of %s done", p.Number, cli.Count(int64(p.Done)), cli.Plural(int(p.Total), "partition"))
	default:
		line = fmt.Sprintf("backup %d: saving the metadata", p.Number)
	}
	if len(p.Waiting) > 0 {
		line += fmt.Sprintf("; %s/%d: %s", p.Waiting[0].Topic, p.Waiting[0].Partition, p.Waiting[0].Reason)
		if gapDoc(p.Waiting[0]).suggestsDamage() {
			line += " (if this lasts, look for damage: chronikctl status)"
		}
	}
	return line
}
