package history

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/tools/metaclient/logreader"
)

// past reads historical metadata, from the cluster or from the data directory of a stopped node (B12).
type past struct {
	app *cli.App
	out cli.Output
	dir string
	c   *metaclient.Client // nil with a directory
}

func (p *past) register(cmd *cobra.Command) {
	p.out.Register(cmd)
	cmd.Flags().StringVar(&p.dir, "dir", "", "read this data `directory` of a stopped node instead of the cluster")
}

// open connects to the cluster, unless a directory is read.
func (p *past) open(ctx context.Context) (err error) {
	if p.dir == "" {
		p.c, err = command.Connect(ctx, p.app)
	}
	return err
}

func (p *past) close() {
	if p.c != nil {
		p.c.Close()
	}
}

// offset converts an offset or @TIME. It prints which offset a time stands for (B13).
func (p *past) offset(parent context.Context, text string) (int64, error) {
	point, err := logreader.ParsePoint(text, p.app.Now())
	if err != nil || point.Time.IsZero() {
		return point.Offset, err
	}
	ctx, cancel := p.app.WithTimeout(parent)
	defer cancel()
	var offset int64
	if p.c != nil {
		offset, err = logreader.Offset(ctx, p.c, point)
	} else {
		offset, err = logreader.DirectoryOffset(p.dir, point)
	}
	if err == nil {
		p.app.Hintf("%s is offset %d (%s)", text, offset, point.Time.In(p.app.Now().Location()).Format("2006-01-02 15:04:05"))
	}
	return offset, command.TailError(err)
}

// image returns the image at an offset, or the newest for -1.
func (p *past) image(parent context.Context, offset int64) (*logreader.Replay, error) {
	if p.c == nil {
		return readDirectory(p.dir, offset)
	}
	ctx, cancel := p.app.WithTimeout(parent)
	defer cancel()
	r, err := logreader.ImageAt(ctx, p.c, offset)
	return r, command.TailError(err)
}

// at returns the image at an offset or @TIME, or the newest for "".
func (p *past) at(ctx context.Context, text string) (*logreader.Replay, error) {
	offset := int64(-1)
	if text != "" {
		var err error
		if offset, err = p.offset(ctx, text); err != nil {
			return nil, err
		}
	}
	r, err := p.image(ctx, offset)
	if err == nil && strings.HasPrefix(text, "@") && r.Image.Cluster().ID == "" {
		return nil, cli.Failf("the cluster did not exist yet at %s", text[1:]).WithNext("chronikctl metadata tail --from 0   (shows when it was founded)")
	}
	return r, err
}

type dumpDoc struct {
	Source   string       `json:"source"`
	Offset   int64        `json:"offset"`
	Hash     string       `json:"hash"`
	Notes    []string     `json:"notes"`
	Entities []dumpEntity `json:"entities"`
}

type dumpEntity struct {
	Key   string          `json:"key"`
	Value json.RawMessage `json:"value"`
}

func metadataDumpCommand(app *cli.App) *cobra.Command {
	p := past{app: app}
	var at string
	cmd := &cobra.Command{
		Use: "dump", Short: "Show all metadata as of an offset or time",
		Long: `Show all metadata as of an offset or time: every topic, partition, broker and setting, one entity per line.

--dir reads the data directory of a stopped node without changing it. The command fails if the node is running.`,
		Example: "  chronikctl metadata dump\n  chronikctl metadata dump --at 12 -o json",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return dump(cmd.Context(), &p, "", at) },
	}
	p.register(cmd)
	registerAt(cmd, &at)
	return cmd
}

func registerAt(cmd *cobra.Command, at *string) {
	cmd.Flags().StringVar(at, "at", "", "the metadata after the entry at this `offset`, or at @TIME such as @-10m (default: now)")
}

func metadataShowCommand(app *cli.App) *cobra.Command {
	p := past{app: app}
	var at string
	cmd := &cobra.Command{
		Use: "show ENTITY", Short: "Show an entity of the metadata, now or in the past",
		Long: `Show an entity of the metadata, now or in the past.

Entities are named as in the log: topic/orders (with its settings and partitions), config/topic/orders, partition/orders/0, broker/2. Names can
contain wildcards.`,
		Example: "  chronikctl metadata show topic/orders\n  chronikctl metadata show 'broker/*' --at 12",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: command.CompleteEntities(app),
		RunE: func(cmd *cobra.Command, args []string) error { return dump(cmd.Context(), &p, args[0], at) },
	}
	p.register(cmd)
	registerAt(cmd, &at)
	return cmd
}

// dump prints the entities that a pattern selects; "" for all.
func dump(ctx context.Context, p *past, pattern, at string) error {
	if _, err := path.Match(pattern, ""); err != nil {
		return cli.Usagef("%s: %v", pattern, err)
	}
	if err := p.open(ctx); err != nil {
		return err
	}
	defer p.close()
	if at == "-1" { // the newest
		at = ""
	}
	r, err := p.at(ctx, at)
	if err != nil {
		return err
	}
	d := dumpDoc{Source: r.Source, Offset: r.Image.Offset(), Hash: r.Image.Hash().String(), Notes: append(r.Notes, r.Problems...), Entities: []dumpEntity{}}
	g := &cli.Grid{Empty: "no metadata yet", Columns: []cli.Column{{Title: "ENTITY"}, {Title: "VALUE"}}}
	v := cli.View{Kind: "MetadataImage", Table: g}
	var known []string
	for _, c := range metadata.Diff(metadata.Empty(), r.Image) {
		known = append(known, c.Key)
		if pattern != "" && !selectsEntity(pattern, c.Key) {
			continue
		}
		d.Entities = append(d.Entities, dumpEntity{c.Key, c.After})
		g.Add(cli.Printable(c.Key), cli.Printable(string(c.After)))
		v.Names = append(v.Names, c.Key)
	}
	if len(d.Entities) == 0 && pattern != "" {
		return unknownEntity(pattern, known, d.Offset)
	}
	v.Doc, v.Items = d, d.Entities
	if err := p.app.Print(&p.out, v); err != nil {
		return err
	}
	p.app.Hintf("image at offset %d, hash %s", d.Offset, d.Hash)
	if len(r.Problems) > 0 {
		return &cli.Error{Code: cli.ExitNo, What: "the metadata is inconsistent", Err: errors.New(r.Problems[0]), Next: "chronikctl metadata verify"}
	}
	return nil
}

func unknownEntity(pattern string, known []string, offset int64) error {
	e := cli.Failf("there is no entity %s at offset %d", cli.Printable(pattern), offset)
	if s := nearestEntity(pattern, known); s != "" {
		return e.WithNext("%s", cli.Ctl("metadata show", s))
	}
	return e.WithNext("%s   (shows whether it existed before)", cli.Ctl("metadata history", pattern))
}

// nearestEntity returns the known entity with the most similar name, of the same kind if there is that kind. It returns "" if none is similar.
func nearestEntity(typed string, known []string) string {
	if slices.Contains(known, "topic/"+typed) {
		return "topic/" + typed
	}
	kind, name, _ := strings.Cut(typed, "/")
	var names []string
	for _, k := range known {
		if n, ok := strings.CutPrefix(k, kind+"/"); ok {
			names = append(names, n)
		}
	}
	if len(names) == 0 {
		return cli.Nearest(typed, known)
	}
	if s := cli.Nearest(name, names); s != "" {
		return kind + "/" + s
	}
	return ""
}

type diffDoc struct {
	From    int64                    `json:"from"`
	To      int64                    `json:"to"`
	Changes []logreader.EntityChange `json:"changes"`
}

func metadataDiffCommand(app *cli.App) *cobra.Command {
	p := past{app: app, out: cli.Output{Formats: []cli.Format{cli.Table, cli.JSON, cli.YAML, cli.Name}}}
	var entity string
	var routine bool
	cmd := &cobra.Command{
		Use: "diff FROM [TO]", Short: "Show how the metadata differs between two offsets or times",
		Long: `Show how the metadata differs between two offsets or times. Without TO, FROM is compared with the current metadata.

The exit code is 0 if there is no difference, and 10 if there is one.`,
		Example: "  chronikctl metadata diff 12\n  chronikctl metadata diff 12 --entity 'config/*' -o json",
		Args:    cobra.RangeArgs(1, 2), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			return diffMetadata(cmd.Context(), &p, append(args, "")[:2], entity, routine || namesRoutine(entity))
		},
	}
	p.register(cmd)
	cmd.Flags().StringVar(&entity, "entity", "", "only this entity and its parts: topic/orders, broker/2, 'partition/orders/*'")
	cmd.Flags().BoolVar(&routine, "routine", false, routineUsage)
	return cmd
}

func diffMetadata(ctx context.Context, p *past, points []string, entity string, routine bool) error {
	if _, err := path.Match(entity, ""); err != nil {
		return cli.Usagef("--entity %s: %v", entity, err)
	}
	if err := p.open(ctx); err != nil {
		return err
	}
	defer p.close()
	var images [2]*metadata.Image
	for i, point := range points {
		r, err := p.at(ctx, point)
		if err != nil {
			return err
		}
		images[i] = r.Image
	}
	diff := metadata.DiffWithoutRoutine
	if routine {
		diff = metadata.Diff
	}
	d := diffDoc{From: images[0].Offset(), To: images[1].Offset(), Changes: logreader.ByField(diff(images[0], images[1]))}
	if entity != "" {
		d.Changes = slices.DeleteFunc(d.Changes, func(c logreader.EntityChange) bool { return !selectsEntity(entity, c.Key) })
	}
	v := cli.View{Kind: "MetadataDiff", Doc: d}
	for _, c := range d.Changes {
		v.Names = append(v.Names, c.Key)
	}
	v.Text = func(w io.Writer, st cli.Style) error {
		var b strings.Builder
		fmt.Fprintf(&b, "offset %d to %d: %s\n", d.From, d.To, entitiesDiffer(len(d.Changes)))
		for _, c := range d.Changes {
			writeChange(&b, st, c)
		}
		_, err := io.WriteString(w, b.String())
		return err
	}
	if err := p.app.Print(&p.out, v); err != nil || len(d.Changes) == 0 {
		return err
	}
	return cli.SilentExit(cli.ExitNo)
}

func entitiesDiffer(n int) string {
	switch n {
	case 0:
		return "no difference"
	case 1:
		return "1 entity differs"
	}
	return cli.Count(int64(n)) + " entities differ"
}
