package settings

import (
	"context"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func configGetCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var all bool
	cmd := &cobra.Command{
		Use: "get RESOURCE [SETTING...]", Short: "Show settings, and where their values come from",
		Long: `Show settings, and where their values come from. Without names, only those that differ from the defaults are shown.

` + resourceHelp + `
SETTING may be a pattern.`,
		Example:           "  chronikctl config get orders\n  chronikctl config get orders 'retention.*' -o json\n  chronikctl config get node/1 --all\n  chronikctl config get cluster",
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: CompleteSettings(app, ""),
		RunE: func(cmd *cobra.Command, args []string) error {
			return command.WithCluster(cmd.Context(), app, func(ctx context.Context, c *metaclient.Client) error {
				resources, err := parseResources(ctx, app, c, args[0])
				if err != nil {
					return err
				}
				found, err := c.Configs(ctx, resources...)
				if err != nil {
					return err
				}
				hidden, err := chooseSettings(ctx, c, found, args[1:], all)
				if err != nil {
					return err
				}
				if err := app.Print(&out, configView(found, out.Format == cli.Wide)); err != nil {
					return err
				}
				if hidden > 0 && out.Human() {
					app.Hintf("%s with default values: --all shows them", cli.Plural(hidden, "setting"))
				}
				return nil
			})
		},
	}
	out.Register(cmd)
	cmd.Flags().BoolVar(&all, "all", false, "include settings with their default values")
	return cmd
}

// chooseSettings removes the settings that were not asked for, and returns the number of defaults among them.
func chooseSettings(ctx context.Context, c *metaclient.Client, found []metaclient.ResourceConfig, names []string, all bool) (hidden int, err error) {
	for i := range found {
		r := &found[i]
		var plain []string
		for _, n := range names {
			if _, err := path.Match(n, ""); err != nil {
				return 0, cli.Usagef("pattern %q: %v", n, err)
			}
			if !strings.ContainsAny(n, "*?[") {
				plain = append(plain, n)
			}
		}
		if err := checkSettingNames(ctx, c, r, plain); len(plain) > 0 && err != nil {
			return 0, err
		}
		r.Values = slices.DeleteFunc(r.Values, func(v metaclient.ConfigValue) bool {
			if len(names) > 0 {
				return !command.MatchesAny(v.Name, names)
			}
			if v.IsDefault() && !all {
				hidden++
				return true
			}
			return false
		})
	}
	return hidden, nil
}

// settingItem is a setting on a line of its own.
type settingItem struct {
	Resource string `json:"resource"`
	*metaclient.ConfigValue
}

func configView(found []metaclient.ResourceConfig, wide bool) cli.View {
	grid := func() *cli.Grid {
		return &cli.Grid{Empty: "every setting has its default value", Columns: []cli.Column{{Title: "SETTING"}, {Title: "VALUE"}, {Title: "IN UNITS"}, {Title: "SOURCE"}, {Title: "DEFAULT", Wide: true}}}
	}
	flat := grid()
	flat.Columns = append([]cli.Column{{Title: "RESOURCE"}}, flat.Columns...)
	items := []settingItem{}
	v := cli.View{Kind: "ConfigList", Doc: found, Table: flat}
	grids := make([]*cli.Grid, len(found))
	for i := range found {
		grids[i] = grid()
		for k := range found[i].Values {
			s := &found[i].Values[k]
			row := []any{s.Name, valueText(s.Value, s.Secret), inUnits(s.Name, s.Value), SourceText(s), valueText(s.Default, false)}
			grids[i].Add(row...)
			flat.Add(append([]any{found[i].Name}, row...)...)
			v.Names = append(v.Names, s.Name)
			items = append(items, settingItem{found[i].Name, s})
		}
	}
	v.Items = items
	v.Text = func(w io.Writer, st cli.Style) error {
		for i, g := range grids {
			if len(grids) > 1 {
				if i > 0 {
					fmt.Fprintln(w)
				}
				fmt.Fprintln(w, st.Bold(cli.Printable(found[i].Name)))
			}
			if err := g.Write(w, st, wide); err != nil {
				return err
			}
		}
		return nil
	}
	return v
}

func configDiffCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	cmd := &cobra.Command{
		Use: "diff RESOURCE [RESOURCE]", Short: "Compare the settings of two resources, or of one with the defaults",
		Long: `Compare the settings of two resources, or of one with the defaults.

` + resourceHelp + `
The exit code is 0 if nothing differs, and 10 otherwise.`,
		Example: "  chronikctl config diff orders\n  chronikctl config diff orders payments\n  chronikctl config diff node/1 node/2 -o json",
		Args:    cobra.RangeArgs(1, 2),
		ValidArgsFunction: func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
			if len(args) > 1 {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			return CompleteSettings(app, "")(cmd, nil, prefix)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			return command.WithCluster(cmd.Context(), app, func(ctx context.Context, c *metaclient.Client) error {
				var resources []metaclient.Resource
				for _, arg := range args {
					some, err := parseResources(ctx, app, c, arg)
					if err != nil {
						return err
					}
					resources = append(resources, some...)
				}
				if len(resources) != len(args) {
					return cli.Usagef("diff compares two resources, not %d", len(resources))
				}
				if len(resources) == 2 && !sameKind(resources[0], resources[1]) {
					return cli.Usagef("%s and %s have different settings: compare two topics, two groups, or nodes and the cluster", resources[0], resources[1])
				}
				found, err := c.Configs(ctx, resources...)
				if err != nil {
					return err
				}
				rows, view := diffView(found)
				if err := app.Print(&out, view); err != nil {
					return err
				}
				if len(rows) > 0 {
					return cli.SilentExit(cli.ExitNo)
				}
				return nil
			})
		},
	}
	out.Register(cmd)
	return cmd
}

func sameKind(a, b metaclient.Resource) bool {
	return (a.Topic == "") == (b.Topic == "") && (a.Group == "") == (b.Group == "")
}

// configDifference is a setting with two values. The second one is the default if there is only one resource.
type configDifference struct {
	Name   string  `json:"name"`
	First  *string `json:"first"`
	Second *string `json:"second"`
}

func diffView(found []metaclient.ResourceConfig) ([]configDifference, cli.View) {
	titles := []string{found[0].Name, "DEFAULT"}
	rows := []configDifference{}
	add := func(name string, a, b *string) {
		if (a == nil) != (b == nil) || a != nil && *a != *b {
			rows = append(rows, configDifference{name, a, b})
		}
	}
	if len(found) == 1 {
		for _, v := range found[0].Values {
			if !v.IsDefault() {
				add(v.Name, v.Value, v.Default)
			}
		}
	} else {
		titles[1] = found[1].Name
		for _, v := range found[0].Values {
			other := v.Default // what holds in the cluster unless it is set there
			if o := found[1].Value(v.Name); o != nil {
				other = o.Value
			}
			add(v.Name, v.Value, other)
		}
		for _, v := range found[1].Values {
			if found[0].Value(v.Name) == nil {
				add(v.Name, v.Default, v.Value)
			}
		}
		slices.SortFunc(rows, func(a, b configDifference) int { return strings.Compare(a.Name, b.Name) })
	}
	g := &cli.Grid{Empty: "nothing differs", Columns: []cli.Column{{Title: "SETTING"}, {Title: titles[0]}, {Title: titles[1]}}}
	v := cli.View{Kind: "ConfigDiff", Doc: rows, Table: g}
	for _, r := range rows {
		g.Add(r.Name, valueCell(r.Name, r.First), valueCell(r.Name, r.Second))
		v.Names = append(v.Names, r.Name)
	}
	return rows, v
}

// valueCell returns a cell with the text of WithUnits. Plain CSV has only the value.
func valueCell(name string, value *string) cli.Cell {
	return cli.Cell{Text: WithUnits(name, value), Plain: []string{valueText(value, false)}}
}

// WithUnits returns a value, followed by its human-readable form in brackets.
func WithUnits(name string, value *string) string {
	text := valueText(value, false)
	if u := inUnits(name, value); u != "" {
		text += " (" + u + ")"
	}
	return text
}
