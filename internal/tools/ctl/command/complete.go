package command

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/tools/metaclient/logreader"
)

// CompleteNames completes arguments with what read returns, omitting names that were already given. what identifies the names in the cache.
func CompleteNames(app *cli.App, what string, read func(ctx context.Context, c *metaclient.Client) ([]string, error)) cobra.CompletionFunc {
	return func(_ *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		target, err := metaclient.ResolveTarget(app)
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		c, err := metaclient.OpenTarget(app.Name, target)
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		defer func() { go c.Close() }() // closing waits for brokers that do not respond; the process ends before
		names := app.CompleteNames(what+" "+strings.Join(c.Target.Bootstrap, ","), prefix, func(within time.Duration) ([]string, error) {
			ctx, cancel := context.WithTimeout(context.Background(), within)
			defer cancel()
			return read(ctx, c)
		})
		return slices.DeleteFunc(names, func(n string) bool { return slices.Contains(args, n) }), cobra.ShellCompDirectiveNoFileComp
	}
}

// CompleteFirst returns a function that completes the first argument only.
func CompleteFirst(f cobra.CompletionFunc) cobra.CompletionFunc {
	return CompleteThen(f, cobra.NoFileCompletions)
}

// CompleteThen returns a function that completes the first argument with first, and the others with rest.
func CompleteThen(first, rest cobra.CompletionFunc) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return rest(cmd, args[1:], prefix)
		}
		return first(cmd, args, prefix)
	}
}

func CompleteTopics(app *cli.App) cobra.CompletionFunc {
	return CompleteNames(app, "topics", func(ctx context.Context, c *metaclient.Client) ([]string, error) { return c.TopicNames(ctx) })
}

func CompleteGroups(app *cli.App) cobra.CompletionFunc {
	return CompleteNames(app, "groups", func(ctx context.Context, c *metaclient.Client) ([]string, error) { return c.GroupNames(ctx) })
}

func CompleteUsers(app *cli.App) cobra.CompletionFunc {
	return CompleteNames(app, "users", func(ctx context.Context, c *metaclient.Client) ([]string, error) {
		all, err := c.Admin().DescribeUserSCRAMs(ctx)
		return slices.Sorted(maps.Keys(all)), err
	})
}

// CompleteTransactions completes transactional ids.
func CompleteTransactions(app *cli.App) cobra.CompletionFunc {
	return CompleteNames(app, "transactions", func(ctx context.Context, c *metaclient.Client) ([]string, error) {
		listed, err := c.Admin().ListTransactions(ctx, nil, nil)
		return listed.TransactionalIDs(), err
	})
}

// CompleteFlag returns a function for the value of a flag: f without the command's arguments.
func CompleteFlag(f cobra.CompletionFunc) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
		return f(cmd, nil, prefix)
	}
}

// CompleteList returns a function for a flag whose value is a list with commas. f gets the items before the last one as arguments.
func CompleteList(f cobra.CompletionFunc) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
		before := prefix[:strings.LastIndexByte(prefix, ',')+1]
		items, directive := f(cmd, strings.Split(before, ","), prefix[len(before):])
		for i := range items {
			items[i] = before + items[i]
		}
		return items, directive | cobra.ShellCompDirectiveNoSpace
	}
}

// CompleteNodes completes a node id as the first argument.
func CompleteNodes(app *cli.App) cobra.CompletionFunc { return CompleteFirst(CompleteNodeIDs(app)) }

func CompleteNodeIDs(app *cli.App) cobra.CompletionFunc {
	return CompleteNames(app, "nodes", func(ctx context.Context, c *metaclient.Client) ([]string, error) {
		m, err := c.Admin().BrokerMetadata(ctx)
		if err != nil {
			return nil, err
		}
		var ids []string
		for _, b := range m.Brokers {
			ids = append(ids, fmt.Sprint(b.NodeID))
		}
		return ids, nil
	})
}

// CompleteEntities completes an entity of the metadata as the first argument. It offers partitions only after their prefix was typed.
func CompleteEntities(app *cli.App) cobra.CompletionFunc {
	all := CompleteNames(app, "entities", func(ctx context.Context, c *metaclient.Client) ([]string, error) {
		r, err := logreader.ImageAt(ctx, c, -1)
		if err != nil {
			return nil, err
		}
		var keys, partitions []string
		for _, e := range metadata.DiffWithoutRoutine(metadata.Empty(), r.Image) {
			if strings.HasPrefix(e.Key, "partition/") {
				partitions = append(partitions, e.Key)
			} else {
				keys = append(keys, e.Key)
			}
		}
		return append(keys, partitions...), nil // the cache keeps the first ones
	})
	return CompleteFirst(func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		keys, directive := all(cmd, args, prefix)
		if prefix == "" {
			keys = slices.DeleteFunc(keys, func(k string) bool { return strings.HasPrefix(k, "partition/") })
		}
		return keys, directive
	})
}

// authorsWithin is how many of the latest changes are searched for authors.
const authorsWithin = 1000

// CompleteAuthors completes the author of a recent metadata change.
func CompleteAuthors(app *cli.App) cobra.CompletionFunc {
	return CompleteFlag(CompleteNames(app, "authors", func(ctx context.Context, c *metaclient.Client) ([]string, error) {
		start, end, err := c.LogBounds(ctx)
		if err != nil {
			return nil, err
		}
		at, err := logreader.LatestFrom(ctx, c, start, end, authorsWithin, context.WithCancel)
		if err != nil {
			return nil, err
		}
		tail, err := logreader.OpenTail(ctx, c, at)
		if err != nil {
			return nil, err
		}
		defer tail.Close()
		tail.SkipHeads = true
		names := map[string]bool{}
		for at < end {
			entries, err := tail.Next(ctx)
			if err != nil {
				return nil, err
			}
			for _, e := range entries {
				at = e.Offset + 1
				if !e.Author.IsCluster() {
					names[e.Author.Name()] = true
				}
			}
		}
		return slices.Sorted(maps.Keys(names)), nil
	}))
}

// CompleteUndoSelectors completes the terms of rollback --only.
func CompleteUndoSelectors(app *cli.App) cobra.CompletionFunc {
	topics := CompleteTopics(app)
	return CompleteList(func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		terms := append([]string{"settings", "topics", "placement", "acls", "safe"}, SettingNames("topic/")...)
		if name, ok := strings.CutPrefix(prefix, "topic/"); ok {
			terms, _ = topics(cmd, nil, name)
			for i := range terms {
				terms[i] = "topic/" + terms[i]
			}
		}
		return slices.DeleteFunc(terms, func(s string) bool { return !strings.HasPrefix(s, prefix) || slices.Contains(args, s) }), cobra.ShellCompDirectiveNoFileComp
	})
}

// CompleteOperations completes an operation id, optionally only of running operations.
func CompleteOperations(app *cli.App, running bool) cobra.CompletionFunc {
	what := "operations"
	if running {
		what = "running operations"
	}
	return CompleteFirst(CompleteNames(app, what, func(ctx context.Context, c *metaclient.Client) ([]string, error) {
		found, err := c.Operations(ctx, 0)
		if err != nil {
			return nil, err
		}
		var ids []string
		for _, o := range found {
			if !running || o.Running() {
				ids = append(ids, fmt.Sprint(o.ID))
			}
		}
		return ids, nil
	}))
}

// SettingNames returns the names of the settings of a kind of resource, from the server's own tables.
func SettingNames(resource string) []string {
	table := config.TopicSettings()
	switch {
	case resource == "":
		table = slices.Concat(table, config.BrokerSettings(), config.GroupSettings())
	case resource == "cluster" || strings.HasPrefix(resource, "node/"):
		table = config.BrokerSettings()
	case strings.HasPrefix(resource, "group/"):
		table = config.GroupSettings()
	}
	names := map[string]bool{}
	for _, s := range table {
		names[s.Name] = true
	}
	return slices.Sorted(maps.Keys(names))
}
