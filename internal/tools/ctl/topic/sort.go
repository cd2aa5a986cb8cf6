package topic

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// order is the flag --sort of a list that is sorted by name. A key returns a negative number if it is unknown.
type order[T any] struct {
	by   string
	keys map[string]func(T) int64
}

func (o *order[T]) names() []string {
	return append([]string{"name"}, slices.Sorted(maps.Keys(o.keys))...)
}

func (o *order[T]) register(cmd *cobra.Command) {
	cmd.Flags().StringVar(&o.by, "sort", "name", "sort by this `column`, numbers from the largest: "+strings.Join(o.names(), ", "))
	_ = cmd.RegisterFlagCompletionFunc("sort", cobra.FixedCompletions(o.names(), cobra.ShellCompDirectiveNoFileComp))
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if !slices.Contains(o.names(), o.by) {
			return cli.Usagef("--sort %s: must be one of %s", o.by, strings.Join(o.names(), ", "))
		}
		return nil
	}
}

func (o *order[T]) sort(app *cli.App, rows []T) {
	if key := o.keys[o.by]; key != nil && len(rows) > 0 {
		slices.SortStableFunc(rows, func(a, b T) int { return cmp.Compare(key(b), key(a)) })
		if key(rows[len(rows)-1]) < 0 {
			app.Hintf("note: unknown sizes (-) come last; sizes need describe on the cluster, and a node that answers")
		}
	}
}
