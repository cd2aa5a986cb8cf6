package history

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient/logreader"
)

// summaryPause is the gap after which a repeated change starts a new line.
const summaryPause = time.Minute

// summary combines entries that made equal changes to different entities, by the same author and at about the same time.
type summary struct {
	rows  []*summaryRow
	index map[string]*summaryRow
}

type summaryRow struct {
	First    int64            `json:"first"`
	Last     int64            `json:"last"`
	Time     string           `json:"time,omitempty"`
	Author   *metadata.Author `json:"author,omitempty"`
	Change   string           `json:"change"`
	Entities []string         `json:"entities"`
	by       string
	at       time.Time // of the first entry
	last     time.Time
	on       string // between the change and the entities; "" if the change names the entity
	seen     map[string]bool
}

// verbs describe the events that are combined for several entities.
var verbs = map[string]string{
	"TopicCreated": "created", "TopicTrashed": "deleted", "TopicRestored": "restored", "TopicDeleted": "permanently deleted", "PartitionsAdded": "added partitions to",
	"AssignPartition": "changed the replicas of", "SetLeader": "changed the leader of", "UpdateIsr": "changed the in-sync replicas of",
}

func (s *summary) add(step logreader.Step) {
	e := step.Entry
	if e.Event == nil {
		return
	}
	if changes := settingChanges(step); len(changes) > 0 {
		for _, change := range changes {
			s.count(step, change, " on ")
		}
		return
	}
	if verb := verbs[e.Type]; verb != "" {
		s.count(step, verb, " ")
	} else {
		s.count(step, logreader.Describe(e), "")
	}
}

// authorOf names who made a change. Logs below metadata.version 2 do not record that.
func authorOf(step logreader.Step) string {
	switch {
	case !step.Entry.Author.IsCluster():
		return step.Entry.Author.String()
	case step.Before.NamesAuthors():
		return "the cluster"
	}
	return "unknown"
}

func (s *summary) count(step logreader.Step, change, on string) {
	e := step.Entry
	key := fmt.Sprintf("%+v %s", e.Author, change)
	row := s.index[key]
	if row == nil || e.Time.Sub(row.last) > summaryPause {
		row = &summaryRow{First: e.Offset, Change: change, Entities: []string{}, by: authorOf(step), at: e.Time, on: on, seen: map[string]bool{}}
		if !e.Author.IsCluster() {
			row.Author = &e.Author
		}
		if !e.Time.IsZero() {
			row.Time = e.Time.UTC().Format(time.RFC3339Nano)
		}
		if s.index == nil {
			s.index = map[string]*summaryRow{}
		}
		s.index[key], s.rows = row, append(s.rows, row)
	}
	row.Last, row.last = e.Offset, e.Time
	if !row.seen[e.Key] {
		row.seen[e.Key] = true
		row.Entities = append(row.Entities, e.Key)
	}
}

// settingChanges returns the changed settings of an event with their values before and after.
func settingChanges(step logreader.Step) []string {
	ev, ok := step.Entry.Event.(*metadata.ConfigChanged)
	if !ok {
		return nil
	}
	before := step.Before.Config(ev.Resource, ev.Name)
	old := func(name string) string {
		if v, ok := before[name]; ok {
			return v
		}
		return "default"
	}
	var out []string
	for _, name := range slices.Sorted(maps.Keys(ev.Set)) {
		out = append(out, fmt.Sprintf("%s %s -> %s", name, old(name), ev.Set[name]))
	}
	for _, name := range ev.Remove {
		out = append(out, fmt.Sprintf("%s %s -> default", name, old(name)))
	}
	return out
}

func (r *summaryRow) what() string {
	if r.on == "" {
		return r.Change
	}
	return r.Change + r.on + entitiesText(r.Entities)
}

// entitiesText names one entity, or counts several of one kind.
func entitiesText(keys []string) string {
	kind, name := entityName(keys[0])
	if len(keys) == 1 {
		return strings.TrimSpace(kind + " " + name)
	}
	for _, k := range keys {
		if other, _ := entityName(k); other != kind || kind == "" {
			return cli.Plural(len(keys), "resource")
		}
	}
	return cli.Plural(len(keys), kind)
}

// entityName returns the kind and the name of an entity in words: "topic", "orders" for topic/orders and config/topic/orders.
func entityName(key string) (kind, name string) {
	kind, name, _ = strings.Cut(strings.TrimPrefix(key, "config/"), "/")
	switch {
	case name == "<default>":
		return "", "all brokers"
	case kind == "partition":
		if i := strings.LastIndexByte(name, '/'); i >= 0 {
			name = name[:i] + "-" + name[i+1:]
		}
	}
	return kind, name
}

func (s *summary) view(now time.Time) cli.View {
	g := &cli.Grid{Empty: "no changes", Columns: []cli.Column{{Title: "OFFSETS", Plain: "first_offset,last_offset"}, {Title: "TIME"}, {Title: "AUTHOR"}, {Title: "WHAT"}}}
	v := cli.View{Kind: "MetadataSummary", Doc: s.rows, Table: g}
	if s.rows == nil {
		v.Doc = []summaryRow{}
	}
	for _, r := range s.rows {
		when, span := "-", fmt.Sprint(r.First)
		if !r.at.IsZero() {
			when = r.at.In(now.Location()).Format("15:04:05")
		}
		if r.Last > r.First {
			span = fmt.Sprintf("%d..%d", r.First, r.Last)
		}
		g.Add(cli.Cell{Text: span, Plain: []string{fmt.Sprint(r.First), fmt.Sprint(max(r.First, r.Last))}}, when, r.by, r.what())
	}
	return v
}
