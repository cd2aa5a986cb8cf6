package history

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient/logreader"
)

type historyItem struct {
	Offset int64                    `json:"offset"`
	Time   string                   `json:"time,omitempty"`
	Author *metadata.Author         `json:"author,omitempty"`
	Type   string                   `json:"type"`
	Entity string                   `json:"entity"`
	What   string                   `json:"what"`
	Change []logreader.EntityChange `json:"changes"`
	by     string
}

func metadataHistoryCommand(app *cli.App) *cobra.Command {
	p := past{app: app}
	var from string
	var routine bool
	cmd := &cobra.Command{
		Use: "history ENTITY", Short: "Show who changed an entity, when and how",
		Long: `Show who changed an entity, when and how.

Entities are named as in the log. topic/orders shows the topic and its settings; for leaders and in-sync replicas name the partition:
'partition/orders/*'. A topic can also be named by the beginning of its id, such as topic/BFLYxD, as topic list --trash shows it.`,
		Example: "  chronikctl metadata history topic/orders\n  chronikctl metadata history 'config/*' --from 0 -o json",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: command.CompleteEntities(app),
		RunE: func(cmd *cobra.Command, args []string) error {
			return showHistory(cmd.Context(), &p, args[0], from, routine || namesRoutine(args[0]))
		},
	}
	p.register(cmd)
	cmd.Flags().StringVar(&from, "from", "", "begin at this `offset`, or at @TIME such as @-2h (default: the oldest entry)")
	cmd.Flags().BoolVar(&routine, "routine", false, routineUsage)
	return cmd
}

func showHistory(ctx context.Context, p *past, pattern, from string, routine bool) error {
	if _, err := path.Match(pattern, ""); err != nil {
		return cli.Usagef("%s: %v", pattern, err)
	}
	if err := p.open(ctx); err != nil {
		return err
	}
	defer p.close()
	first := int64(0)
	if from != "" {
		var err error
		if first, err = p.offset(ctx, from); err != nil {
			return err
		}
	}
	items, byID := []historyItem{}, []historyItem{}
	known := map[string]bool{}
	each := func(s logreader.Step) {
		e := s.Entry
		if e.Event == nil || e.Offset < first || e.Routine() && !routine {
			return
		}
		former, names := s.Former(), []string{e.Key}
		if former != nil {
			names = append(names, "topic/"+former.FormerName)
		}
		for _, n := range names {
			known[n] = true
		}
		named := slices.ContainsFunc(names, func(n string) bool { return selectsEntity(pattern, n) })
		listed := !named && selectsListed(pattern, e.Event)
		if !named && !listed && !hasTopicID(pattern, s, former) || strings.HasPrefix(pattern, "topic/") && strings.HasPrefix(e.Key, "partition/") {
			return
		}
		item := newHistoryItem(s, former)
		if !routine { // which heads a deletion removes is unknown without them
			item.Change = slices.DeleteFunc(item.Change, func(c logreader.EntityChange) bool { return strings.HasPrefix(c.Key, "head/") })
		}
		if listed {
			item.Change = slices.DeleteFunc(item.Change, func(c logreader.EntityChange) bool { return !selectsEntity(pattern, c.Key) })
		}
		if named || listed {
			items = append(items, item)
		} else {
			byID = append(byID, item)
		}
	}
	var r *logreader.Replay
	var err error
	if p.c != nil {
		r, err = logreader.History(ctx, p.c, first, routine, each)
	} else {
		r, err = readDirectoryHistory(p.dir, -1, each)
	}
	if err != nil {
		return command.TailError(err)
	}
	for _, n := range r.Notes {
		p.app.Hintf("%s", n)
	}
	if len(items) == 0 {
		items = byID
	}
	if len(items) == 0 {
		for _, c := range metadata.Diff(metadata.Empty(), r.Image) {
			known[c.Key] = true
		}
		if err := requireEntity(pattern, slices.Collect(maps.Keys(known)), max(first, r.Start)); err != nil {
			return err
		}
	}
	return p.app.Print(&p.out, historyView(items, p.app.Now().Location()))
}

// newHistoryItem describes a step. former is the step's restored or purged topic, if any.
func newHistoryItem(s logreader.Step, former *metadata.Topic) historyItem {
	e := s.Entry
	item := historyItem{Offset: e.Offset, Type: e.Type, Entity: e.Key, What: strings.Join(settingChanges(s), ", "), Change: s.Changes(), by: authorOf(s)}
	switch _, restored := e.Event.(*metadata.TopicRestored); {
	case restored && former != nil && e.Key != "topic/"+former.FormerName:
		item.What = fmt.Sprintf("topic %s restored as %s", former.FormerName, strings.TrimPrefix(e.Key, "topic/"))
	case !restored && former != nil:
		item.What, item.Entity = fmt.Sprintf("topic %s deleted permanently", former.FormerName), "topic/"+former.FormerName
	case item.What == "":
		item.What = logreader.Describe(e)
	}
	if !e.Author.IsCluster() {
		item.Author = &e.Author
	}
	if !e.Time.IsZero() {
		item.Time = e.Time.UTC().Format(time.RFC3339Nano)
	}
	return item
}

// hasTopicID reports whether a pattern is topic/ and a prefix of the id of the topic that a step has changed, as the trash shows it.
func hasTopicID(pattern string, s logreader.Step, t *metadata.Topic) bool {
	id, ok := strings.CutPrefix(pattern, "topic/")
	id = strings.TrimPrefix(id, "~") // as the metadata names topics in the trash
	name, changed := strings.CutPrefix(strings.TrimPrefix(s.Entry.Key, "config/"), "topic/")
	if !ok || len(id) < command.ShortestID || !changed {
		return false
	}
	for _, im := range []*metadata.Image{s.Before, s.After} {
		if t == nil {
			t = im.Topic(name)
		}
	}
	return t != nil && strings.HasPrefix(t.ID.String(), id)
}

// requireEntity returns an error if a pattern selects none of the entities that have existed since an offset. Each of them can have settings.
func requireEntity(pattern string, known []string, since int64) error {
	owner := strings.TrimPrefix(pattern, "config/")
	if slices.ContainsFunc(known, func(k string) bool { return selectsEntity(pattern, k) || selectsEntity(owner, k) }) {
		return nil
	}
	e := cli.Failf("there is no entity %s, and there was none since offset %d", cli.Printable(pattern), since)
	if s := nearestEntity(pattern, known); s != "" {
		return e.WithNext("%s", cli.Ctl("metadata history", s))
	}
	return e.WithNext("chronikctl metadata dump -o name   (lists the entities)")
}

func historyView(items []historyItem, zone *time.Location) cli.View {
	g := &cli.Grid{Empty: "no changes", Columns: []cli.Column{{Title: "OFFSET", Right: true}, {Title: "TIME"}, {Title: "AUTHOR"}, {Title: "ENTITY"}, {Title: "WHAT"}, {Title: "REASON"}}}
	v := cli.View{Kind: "MetadataHistory", Doc: items, Table: g}
	for i := range items {
		it := &items[i]
		when, reason := "-", ""
		if t, err := time.Parse(time.RFC3339Nano, it.Time); err == nil {
			when = t.In(zone).Format("2006-01-02 15:04:05")
		}
		if it.Author != nil {
			reason = it.Author.Reason
		}
		g.Add(it.Offset, when, it.by, it.Entity, it.What, reason)
		v.Names = append(v.Names, it.Entity)
	}
	return v
}
