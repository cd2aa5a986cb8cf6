package settings

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// changeHelp explains when a change to settings asks for confirmation.
const changeHelp = "A change that can delete records, or that affects several resources, asks for confirmation; without a terminal it needs --yes or --dry-run.\n" +
	"A lower compaction lag or delete.retention.ms only warns there."

func configSetCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var change cli.Change
	cmd := &cobra.Command{
		Use: "set RESOURCE SETTING=VALUE...", Short: "Change settings",
		Long: `Change settings. Times and sizes may have units: retention.ms=7d, segment.bytes=512MiB.

` + resourceHelp + `
` + changeHelp,
		Example: `  chronikctl config set orders retention.ms=14d max.message.bytes=2MiB
  chronikctl config set 'log-*' retention.ms=1d --dry-run
  chronikctl config set group/jobs share.auto.offset.reset=earliest share.record.lock.duration.ms=1m
  chronikctl config set cluster log.retention.ms=14d`,
		Args: cobra.MinimumNArgs(2), ValidArgsFunction: CompleteSettings(app, "="),
		RunE: func(cmd *cobra.Command, args []string) error {
			var alter []kadm.AlterConfig
			for _, kv := range args[1:] {
				k, v, ok := strings.Cut(kv, "=")
				if !ok || k == "" {
					return cli.Usagef("%q: must be SETTING=VALUE", kv).WithNext("%s   (back to the default)", cli.Ctl("config unset", args[0], kv))
				}
				v = FromUnits(k, v)
				alter = append(alter, kadm.AlterConfig{Op: kadm.SetConfig, Name: k, Value: &v})
			}
			return changeConfigs(cmd.Context(), app, &out, change, args[0], alter)
		},
	}
	out.Register(cmd)
	change.Register(cmd)
	return cmd
}

func configUnsetCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var change cli.Change
	cmd := &cobra.Command{
		Use: "unset RESOURCE SETTING...", Short: "Reset settings to their inherited values",
		Long: `Reset settings to their inherited values: topics and groups from the cluster, and nodes from their config files.

` + resourceHelp + `
` + changeHelp,
		Example: "  chronikctl config unset orders max.message.bytes\n  chronikctl config unset orders retention.ms --dry-run",
		Args:    cobra.MinimumNArgs(2), ValidArgsFunction: CompleteSettings(app, ""),
		RunE: func(cmd *cobra.Command, args []string) error {
			var alter []kadm.AlterConfig
			for _, k := range args[1:] {
				if name, _, ok := strings.Cut(k, "="); ok {
					return cli.Usagef("%q: unset takes names, not values", k).WithNext("%s", cli.Ctl("config unset", args[0], name))
				}
				alter = append(alter, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: k})
			}
			return changeConfigs(cmd.Context(), app, &out, change, args[0], alter)
		},
	}
	out.Register(cmd)
	change.Register(cmd)
	return cmd
}

// ConfigChange is a setting of a resource before and after a change.
type ConfigChange struct {
	Resource string  `json:"resource"`
	Name     string  `json:"name"`
	From     *string `json:"from"`
	To       *string `json:"to"`
	Result   string  `json:"result"`
	Error    string  `json:"error,omitempty"`
	own      bool    // From was set on the resource itself
	inherits bool    // the setting returns to what it inherits, which To has if it is known
	// files are the values in the config files of the nodes, which apply where From or To is nil. A nil value stands for the default.
	files []*string
}

// Unchanged reports whether the resource already has the value as its own, or has none to unset.
func (r ConfigChange) Unchanged() bool { return r.Result == "unchanged" || r.Result == "was not set" }

func changeConfigs(parent context.Context, app *cli.App, out *cli.Output, change cli.Change, arg string, alter []kadm.AlterConfig) error {
	c, err := command.Connect(parent, app)
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	resources, err := parseResources(ctx, app, c, arg)
	if err != nil {
		return err
	}
	rows, err := PlanConfigs(ctx, c, resources, alter)
	if err != nil {
		return err
	}
	if err := Warn(ctx, app, c, resources, alter); err != nil {
		return err
	}
	proceed := slices.ContainsFunc(rows, func(r ConfigChange) bool { return r.Result != "unchanged" })
	if proceed {
		if proceed, err = confirmConfigs(ctx, app, c, change, len(resources), rows); err != nil {
			return err
		}
	}
	ctx, cancel = app.WithTimeout(parent) // the timeout does not include the time at the prompt
	defer cancel()
	return applyConfigs(ctx, app, c, out, resources, alter, rows, !proceed)
}

// PlanConfigs returns what changes, by resource and setting.
func PlanConfigs(ctx context.Context, c *metaclient.Client, resources []metaclient.Resource, alter []kadm.AlterConfig) ([]ConfigChange, error) {
	found, err := c.Configs(ctx, resources...)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, a := range alter {
		names = append(names, a.Name)
	}
	rows := []ConfigChange{}
	for i := range found {
		r := &found[i]
		if err := checkSettingNames(ctx, c, r, names); err != nil {
			return nil, err
		}
		nodes, err := nodesOf(ctx, c, r)
		if err != nil {
			return nil, err
		}
		for _, a := range alter {
			row := ConfigChange{Resource: r.Name, Name: a.Name, To: a.Value, Result: "would be changed", inherits: a.Op == kadm.DeleteConfig}
			if v := r.Value(a.Name); v != nil {
				row.From, row.own = v.Value, v.Own
				if a.Op == kadm.DeleteConfig {
					row.To = v.Inherited
					if !v.Own {
						row.To = v.Value
					}
				} else if v.Own && v.Via == "" && v.Value != nil && a.Value != nil && *v.Value == *a.Value {
					row.Result = "unchanged"
				}
			}
			if row.inherits && !row.own {
				row.Result = "was not set"
			}
			for k := range nodes {
				if v := nodes[k].Value(a.Name); v != nil {
					row.files = append(row.files, v.File)
				}
			}
			rows = append(rows, row)
		}
	}
	return rows, nil
}

// nodesOf returns the settings of the nodes that a resource stands for: all for the cluster, and none for a topic or group.
func nodesOf(ctx context.Context, c *metaclient.Client, r *metaclient.ResourceConfig) ([]metaclient.ResourceConfig, error) {
	switch {
	case !r.Resource.OfNodes():
		return nil, nil
	case !r.Resource.Cluster:
		return []metaclient.ResourceConfig{*r}, nil
	}
	m, err := c.BrokerMetadata(ctx)
	if err != nil {
		return nil, metaclient.Explain("list nodes", err)
	}
	var nodes []metaclient.Resource
	for _, id := range m.Brokers.NodeIDs() {
		nodes = append(nodes, metaclient.Resource{Node: id})
	}
	return c.Configs(ctx, nodes...)
}

// confirmConfigs asks if the change can delete records or affects several resources. It returns false on a dry run.
func confirmConfigs(ctx context.Context, app *cli.App, c *metaclient.Client, change cli.Change, resources int, rows []ConfigChange) (bool, error) {
	loses := WarnOfLosses(app, rows)
	var deletions []string
	for i := range rows {
		if r := &rows[i]; r.DeletesRecords() && !slices.Contains(deletions, r.lossText()) {
			loses, deletions = r.Name, append(deletions, r.lossText())
		}
	}
	if !change.DryRun && loses == "" && resources == 1 {
		return true, nil
	}
	word, question := "", fmt.Sprintf("Change the settings of %s?", cli.Plural(resources, "resource"))
	if !change.DryRun && !change.Yes {
		if err := configChangeView(rows).Table.Write(app.Err, app.ErrStyle(), false); err != nil {
			return false, err
		}
		if loses != "" {
			question = fmt.Sprintf("Change %s?", loses)
			name, err := command.ClusterName(ctx, app, c)
			if err != nil {
				return false, err
			}
			word = name
		}
	}
	if len(deletions) > 0 && (change.DryRun || !change.Yes) {
		app.Hintf("%s", strings.Join(deletions, "; "))
	}
	return app.Confirm(change, question, word)
}

// applyConfigs changes the settings, or only validates them, and prints the results.
func applyConfigs(ctx context.Context, app *cli.App, c *metaclient.Client, out *cli.Output, resources []metaclient.Resource, alter []kadm.AlterConfig, rows []ConfigChange, validateOnly bool) error {
	failed, code := 0, cli.ExitOK
	for i, r := range resources {
		err := c.AlterConfigs(ctx, r, alter, validateOnly)
		if err != nil {
			failed, code = failed+1, max(code, metaclient.Code(err))
		}
		for k := range alter {
			row := &rows[i*len(alter)+k]
			switch {
			case err != nil:
				row.Result, row.Error = "failed", err.Error()
			case !validateOnly && !row.Unchanged():
				row.Result = "changed"
			}
		}
	}
	if err := app.Print(out, configChangeView(rows)); err != nil {
		return err
	}
	switch {
	case failed > 0 && failed == len(resources) && code == cli.ExitFailed:
		app.Hintf("next: %s", cli.Ctl("config explain", alter[0].Name))
	case failed == 0 && !validateOnly && len(resources) == 1:
		for _, line := range undoLines(rows, undoText(rows)) {
			app.Hintf("%s", line)
		}
	case failed == 0 && !validateOnly:
		undo := ""
		if _, _, err := c.LogBounds(ctx); err == nil && c.MayRollBack(ctx, nil) { // other products have no history
			undo = "chronikctl rollback --undo FIRST..LAST   (chronikctl metadata history 'config/*' shows the offsets)"
		}
		for _, line := range undoLines(rows, undo) {
			app.Hintf("%s", line)
		}
	}
	return command.PartlyFailed(failed, len(resources), code)
}

// undoLines says how to undo a change, and what cannot be undone. undo is the command that restores the settings, if there is one.
func undoLines(rows []ConfigChange, undo string) (lines []string) {
	label := "undo: "
	for _, r := range rows {
		line, back := "", ConfigChange{Name: r.Name, From: r.To, To: r.From, files: r.files}
		switch {
		case r.Result != "changed":
		case r.Name == config.RemoteStorageEnable && r.turns(true): // the command would be refused
			line, undo = "no undo: turning tiering off needs remote.log.delete.on.disable=true, and deletes the records that only the store has", ""
		case r.loss().Final:
			line, label = "cannot be undone: "+r.lossText(), "to restore only the settings: "
		case back.loss().Consent == config.ConsentAsk: // nothing would stop a script
			line = "the undo can lose records: " + back.lossText()
		}
		if line != "" && !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	if undo != "" {
		lines = append(lines, label+undo)
	}
	return lines
}

// undoText returns the commands that undo a change of one resource.
func undoText(rows []ConfigChange) string {
	resource := strings.TrimPrefix(rows[0].Resource, "topic/")
	if resource == "cluster" { // a topic with that name keeps its prefix
		resource = rows[0].Resource
	}
	var set, unset []string
	for _, r := range rows {
		if r.Result != "changed" {
			continue
		}
		if r.own && r.From != nil {
			set = append(set, r.Name+"="+*r.From)
		} else {
			unset = append(unset, r.Name)
		}
	}
	if len(set)+len(unset) == 0 {
		return ""
	}
	var commands []string
	if len(set) > 0 {
		commands = append(commands, cli.Ctl("config set", resource, set).String())
	}
	if len(unset) > 0 {
		commands = append(commands, cli.Ctl("config unset", resource, unset).String())
	}
	return strings.Join(commands, " && ")
}

func configChangeView(rows []ConfigChange) cli.View {
	g := &cli.Grid{Columns: []cli.Column{{Title: "RESOURCE"}, {Title: "SETTING"}, {Title: "FROM"}, {Title: "TO"}, {Title: "RESULT"}}}
	v := cli.View{Kind: "ConfigChange", Doc: rows, Table: g}
	for _, r := range rows {
		result := cli.Cell{Text: r.Result}
		if r.Result == "changed" {
			result.Level = cli.LevelGood
		}
		if r.Error != "" {
			result = cli.Cell{Text: r.Result + ": " + r.Error, Level: cli.LevelBad}
		}
		to := valueCell(r.Name, r.To)
		if r.inherits && r.To == nil {
			to = cli.Cell{Text: "inherited"}
		}
		g.Add(r.Resource, r.Name, valueCell(r.Name, r.From), to, result)
		v.Names = append(v.Names, r.Resource)
	}
	return v
}
