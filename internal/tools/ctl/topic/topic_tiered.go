package topic

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// tieredDoc has the sizes of a tiered topic, -1 if they are unknown. Other topics have none.
type tieredDoc struct {
	StoredBytes int64 `json:"storedBytes"`
	LocalBytes  int64 `json:"localBytes"`
}

func newTieredDoc(t chronikapi.StoreTopic) *tieredDoc { return &tieredDoc{t.StoredBytes, t.LocalBytes} }

func (t *tieredDoc) String() string {
	if t.StoredBytes < 0 {
		return "tiered"
	}
	if t.LocalBytes < 0 {
		return fmt.Sprintf("tiered: %s stored", cli.Bytes(t.StoredBytes))
	}
	return fmt.Sprintf("tiered: %s stored, %s on disk", cli.Bytes(t.StoredBytes), cli.Bytes(t.LocalBytes))
}

func (t *tieredDoc) storedCell() cli.Cell {
	if t == nil {
		return cli.BytesCell(-1)
	}
	return cli.BytesCell(t.StoredBytes)
}

func isTiered(rc kadm.ResourceConfig) bool {
	return slices.ContainsFunc(rc.Configs, func(c kadm.Config) bool { return c.Key == "remote.storage.enable" && c.MaybeValue() == "true" })
}

// addTiered adds the sizes and local starts of the tiered topics. It sends no request if there are none.
func addTiered(ctx context.Context, c *metaclient.Client, docs []topicDoc, configs kadm.ResourceConfigs) {
	var names []string
	for _, rc := range configs {
		if isTiered(rc) {
			names = append(names, rc.Name)
		}
	}
	if len(names) == 0 {
		return
	}
	slices.Sort(names)
	sizes := c.TieredTopics(ctx)
	starts, err := c.Admin().ListLocalLogStartOffsets(ctx, names...)
	for i := range docs {
		d := &docs[i]
		if _, tiered := slices.BinarySearch(names, d.Name); !tiered {
			continue
		}
		d.Tiered = &tieredDoc{-1, -1}
		if t, ok := sizes[d.Name]; ok {
			d.Tiered = newTieredDoc(t)
		}
		for j := range d.Partitions {
			start, _ := listed(starts, err, d.Name, d.Partitions[j].Partition, "")
			d.Partitions[j].LocalStartOffset = &start
		}
	}
}

// addLocalStart adds a column to a table of partitions, if one of the topics is tiered.
func addLocalStart(g *cli.Grid, docs ...topicDoc) {
	if slices.ContainsFunc(docs, func(d topicDoc) bool { return d.Tiered != nil }) {
		g.Columns = append(g.Columns, cli.Column{Title: "LOCAL START", Right: true})
	}
}

func (p *partitionDoc) localStart() string {
	if p.LocalStartOffset == nil {
		return command.CountOrDash(p.StartOffset)
	}
	return command.CountOrDash(*p.LocalStartOffset)
}

// topicSizes returns the sizes of all partitions on the disks, and those of the tiered topics if a node says that there is a store.
func topicSizes(ctx context.Context, c *metaclient.Client) (map[command.PartitionID]int64, map[string]*tieredDoc) {
	logDirs, tiered, store := c.LogDirs(ctx, nil), map[string]*tieredDoc{}, false
	for _, dirs := range logDirs {
		store = store || len(dirs) > 0 && chronikapi.HasStoreTag(&dirs[0].UnknownTags)
	}
	if store {
		for name, t := range c.TieredTopics(ctx) {
			tiered[name] = newTieredDoc(t)
		}
	}
	return largestSizes(sizesIn(logDirs)), tiered
}
