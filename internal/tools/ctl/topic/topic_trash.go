package topic

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/uuid"
)

// trashRow is one topic in `topic list --trash`.
type trashRow struct {
	Name       string `json:"name"`
	ID         string `json:"id"`
	DeletedMs  int64  `json:"deletedMs"`
	DeletedBy  string `json:"deletedBy,omitempty"`
	Partitions int32  `json:"partitions"`
	Bytes      int64  `json:"bytes"` // of all replicas, -1 if unknown
	GoneMs     int64  `json:"goneMs"`
	// Successor is the topic that has the name now.
	Successor   *successor `json:"successor,omitempty"`
	StoredBytes int64      `json:"storedBytes"` // of a tiered topic in the store, -1 if unknown
}

type successor struct {
	ID         string `json:"id"`
	CreatedMs  int64  `json:"createdMs"`
	Partitions int32  `json:"partitions"`
}

func shortID(id uuid.UUID) string { return id.String()[:command.ShownID] }

// listTrash prints the deleted topics that can be restored.
func listTrash(ctx context.Context, app *cli.App, c *metaclient.Client, out *cli.Output, patterns []string) error {
	trash, err := c.Trash(ctx)
	if err != nil {
		return err
	}
	if len(trash.Topics) > 0 && c.NodesDown(ctx) {
		defer app.Hintf("note: the sizes are lower bounds, because they lack the replicas on nodes that are down")
	}
	defer command.NoteFiltered(ctx, app, c, command.Topics)
	return app.Print(out, trashView(trash, patterns))
}

func trashView(trash *chronikapi.DescribeTrashResponse, patterns []string) cli.View {
	now := time.UnixMilli(trash.NowMs)
	g := &cli.Grid{Empty: "the trash is empty", Columns: []cli.Column{{Title: "TOPIC"}, {Title: "ID"}, {Title: "DELETED", Plain: "deleted_ms_ago", Right: true}, {Title: "BY"}, {Title: "SIZE", Plain: "size_bytes", Right: true},
		{Title: "GONE IN", Plain: "gone_in_ms", Right: true}, {Title: "NAME IN USE"}, {Title: "PARTITIONS", Right: true, Wide: true}, {Title: "FULL ID", Wide: true},
		{Title: "STORED", Plain: "stored_bytes", Right: true, Wide: storedBytes(trash.Topics) == 0}}}
	rows := []trashRow{}
	v := cli.View{Kind: "TrashList", Table: g}
	for i := len(trash.Topics) - 1; i >= 0; i-- { // the newest first
		t := &trash.Topics[i]
		if !command.MatchesAny(t.Name, patterns) {
			continue
		}
		id := uuid.UUID(t.TopicID)
		r := trashRow{Name: t.Name, ID: id.String(), DeletedMs: t.DeletedMs, DeletedBy: t.DeletedBy, Partitions: t.Partitions, Bytes: t.Bytes, GoneMs: t.GoneMs,
			StoredBytes: t.StoredBytes}
		inUse := cli.Cell{Text: "no"}
		if next := uuid.UUID(t.SuccessorID); !next.IsZero() {
			r.Successor = &successor{ID: next.String(), CreatedMs: t.SuccessorMs, Partitions: t.SuccessorPartitions}
			inUse = cli.Cell{Level: cli.LevelWarn, Text: fmt.Sprintf("yes, by %s, created %s ago", shortID(next),
				cli.Age(now.Sub(time.UnixMilli(t.SuccessorMs))))}
		}
		g.Add(t.Name, shortID(id), cli.AgeCell(now.Sub(time.UnixMilli(t.DeletedMs)), " ago"), command.OrDash(t.DeletedBy), cli.BytesCell(t.Bytes),
			cli.AgeCell(time.UnixMilli(t.GoneMs).Sub(now), ""), inUse, t.Partitions, id.String(), cli.BytesCell(t.StoredBytes))
		v.Names = append(v.Names, "topic/"+id.String())
		rows = append(rows, r)
	}
	if len(trash.Topics) > 0 {
		g.Empty = "no deleted topic matches " + strings.Join(patterns, " ")
	}
	v.Doc = rows
	return v
}

// findTrashed returns the deleted topics with the given former name or id prefix, the newest first.
func findTrashed(trash *chronikapi.DescribeTrashResponse, arg string) ([]*chronikapi.TrashedTopic, error) {
	var named, byID []*chronikapi.TrashedTopic
	for i := len(trash.Topics) - 1; i >= 0; i-- {
		t := &trash.Topics[i]
		if t.Name == arg {
			named = append(named, t)
		}
		if len(arg) >= command.ShortestID && strings.HasPrefix(uuid.UUID(t.TopicID).String(), arg) {
			byID = append(byID, t)
		}
	}
	if len(named) == 0 {
		named = byID
	}
	if len(named) == 0 {
		names := make([]string, len(trash.Topics))
		for i := range trash.Topics {
			names[i] = trash.Topics[i].Name
		}
		if s := cli.Nearest(arg, names); s != "" {
			return nil, cli.Failf("no deleted topic %s can be restored (did you mean %s?)", arg, s)
		}
		return nil, cli.Failf("no deleted topic %s can be restored", arg).WithNext("chronikctl topic list --trash")
	}
	return named, nil
}

// onlyTrashed is findTrashed for changes that cannot be undone: the argument must select one topic.
func onlyTrashed(trash *chronikapi.DescribeTrashResponse, arg string) (*chronikapi.TrashedTopic, error) {
	found, err := findTrashed(trash, arg)
	if err != nil || len(found) == 1 {
		return append(found, nil)[0], err
	}
	ids := make([]string, len(found))
	for i, t := range found {
		ids[i] = shortID(t.TopicID)
	}
	return nil, cli.Failf("%d deleted topics match %s: %s", len(found), arg, strings.Join(ids, ", ")).WithNext("name one by its id: %s", cli.Ctl("topic list --trash", found[0].Name))
}

// purgeTrash deletes topics in the trash permanently: those named by args, or all.
func purgeTrash(parent context.Context, app *cli.App, c *metaclient.Client, out *cli.Output, change cli.Change, args []string, all bool) error {
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	trash, err := c.Trash(ctx)
	if err != nil {
		return err
	}
	var ids []uuid.UUID
	var names []string
	add := func(t *chronikapi.TrashedTopic) {
		ids, names = append(ids, t.TopicID), append(names, t.Name)
		if !change.Yes {
			app.Hintf("  - topic %s (%s), %s%s%s", t.Name, shortID(t.TopicID), cli.Plural(int(t.Partitions), "partition"), sizeText(t.Bytes), storedText(t.StoredBytes))
		}
	}
	if all {
		command.NoteFiltered(ctx, app, c, command.Topics)
		for i := range trash.Topics {
			add(&trash.Topics[i])
		}
	} else {
		for _, a := range args {
			t, err := onlyTrashed(trash, a)
			if err != nil {
				command.NoteFiltered(ctx, app, c, command.Topics)
				return err
			}
			add(t)
		}
	}
	if len(ids) == 0 {
		app.Hintf("the trash is empty")
		return finishItems(app, out, "TopicDeleteResult", []command.ItemResult{})
	}
	name, err := command.ClusterName(ctx, app, c)
	if err != nil {
		return err
	}
	proceed, err := app.Confirm(change, fmt.Sprintf("Delete %s permanently?", cli.Plural(len(ids), "topic")), name)
	if err != nil {
		return err
	}
	if !proceed {
		results := make([]command.ItemResult, len(names))
		for i, n := range names {
			results[i] = command.ItemResult{Name: n, Result: "would be deleted permanently"}
		}
		return finishItems(app, out, "TopicDeleteResult", results)
	}
	return purge(parent, app, c, out, ids)
}

// keptFor formats how long deleted topics can be restored, in hours up to a few days.
func keptFor(ms int64) string {
	d := time.Duration(ms) * time.Millisecond
	if d >= time.Hour && d < 72*time.Hour && d%time.Hour == 0 {
		return cli.Plural(int(d/time.Hour), "hour")
	}
	return cli.Age(d)
}

func sizeText(bytes int64) string {
	if bytes < 0 {
		return ""
	}
	return ", " + cli.Bytes(bytes)
}

func storedText(bytes int64) string {
	if bytes <= 0 {
		return ""
	}
	return ", and " + cli.Bytes(bytes) + " in the store"
}

// storedBytes returns the known size of the topics' tiered records.
func storedBytes(topics []chronikapi.TrashedTopic) (total int64) {
	for i := range topics {
		total += max(topics[i].StoredBytes, 0)
	}
	return total
}

// purge deletes topics permanently and prints the results.
func purge(parent context.Context, app *cli.App, c *metaclient.Client, out *cli.Output, ids []uuid.UUID) error {
	ctx, cancel := app.WithTimeout(parent) // the timeout does not include the time at the prompt
	defer cancel()
	purged, err := c.PurgeTopics(ctx, ids)
	if err != nil {
		return err
	}
	results := make([]command.ItemResult, len(purged))
	for i, t := range purged {
		results[i] = command.ItemResult{Name: t.Name, Result: "deleted permanently"}
		if t.ErrorCode != 0 {
			results[i] = command.ItemResult{Name: t.Name, Result: "failed", Error: t.ErrorMessage, Code: cli.ExitFailed}
		}
	}
	return finishItems(app, out, "TopicDeleteResult", results)
}

// EmptyTrash deletes all topics in the trash permanently, before another change.
func EmptyTrash(parent context.Context, app *cli.App, c *metaclient.Client, change cli.Change) error {
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	trash, err := c.Trash(ctx)
	if err != nil || len(trash.Topics) == 0 {
		return err
	}
	ids := make([]uuid.UUID, len(trash.Topics))
	for i := range trash.Topics {
		ids[i] = trash.Topics[i].TopicID
	}
	name, err := command.ClusterName(ctx, app, c)
	if err != nil {
		return err
	}
	count := cli.Plural(len(ids), "deleted topic")
	if stored := storedBytes(trash.Topics); stored > 0 {
		app.Hintf("▲ the trash has tiered topics with %s in the store", cli.Bytes(stored))
	}
	proceed, err := app.Confirm(change, fmt.Sprintf("Delete %s permanently?", count), name)
	if err != nil || !proceed {
		return err
	}
	ctx, cancel = app.WithTimeout(parent) // the timeout does not include the time at the prompt
	defer cancel()
	purged, err := c.PurgeTopics(ctx, ids)
	if err != nil {
		return err
	}
	for _, t := range purged {
		if t.ErrorCode != 0 {
			return cli.Failf("delete topic %s permanently: %s", t.Name, t.ErrorMessage)
		}
	}
	app.Hintf("deleted permanently: %s", count)
	return nil
}
