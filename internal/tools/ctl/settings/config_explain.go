package settings

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
)

// settingDoc explains a setting. A name may stand for a setting of topics and one of nodes.
type settingDoc struct {
	Name        string   `json:"name"`
	Of          string   `json:"of"` // topic, node or group
	Type        string   `json:"type"`
	Default     *string  `json:"default"`
	Allowed     string   `json:"allowed"`
	Changes     string   `json:"changes"` // at once, after a restart, or never
	Description string   `json:"description"`
	Defaults    []string `json:"defaultFrom,omitempty"` // the node's settings that are the default of a topic's or group's
	NoEffect    bool     `json:"noEffect,omitempty"`
}

func configExplainCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	cmd := &cobra.Command{
		Use: "explain [SETTING...]", Short: "Explain what settings mean, and which values they take",
		Long: `Explain what settings mean, and which values they take. It needs no cluster.

SETTING may be a pattern; without one, all settings are listed, except for those of Kafka's that nodes do not show.`,
		Example: "  chronikctl config explain retention.ms\n  chronikctl config explain 'segment.*'\n  chronikctl config explain -o json",
		ValidArgsFunction: func(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			return slices.DeleteFunc(command.SettingNames(""), func(n string) bool { return slices.Contains(args, n) }), cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(_ *cobra.Command, args []string) error {
			docs := []settingDoc{}
			for _, d := range settingDocs(len(args) > 0) {
				if command.MatchesAny(d.Name, args) {
					docs = append(docs, d)
				}
			}
			for _, a := range args {
				if !slices.ContainsFunc(docs, func(d settingDoc) bool { return command.MatchesAny(d.Name, []string{a}) }) {
					if slices.Contains(config.Keys(), a) {
						return cli.Failf("%s is a key of the node's config file, not a setting of the cluster", a).WithNext("chronik-server config check")
					}
					e := cli.Failf("there is no setting %s", a)
					if s := cli.Nearest(a, command.SettingNames("")); s != "" {
						return e.WithNext("%s", cli.Ctl("config explain", s))
					}
					return e.WithNext("chronikctl config explain   (lists all)")
				}
			}
			return app.Print(&out, explainView(docs, len(args) > 0 && len(docs) <= 3))
		},
	}
	out.Register(cmd)
	return cmd
}

// settingDocs describes the settings of the server's tables: those of topics, of nodes, and of groups.
func settingDocs(unlisted bool) []settingDoc {
	docs := inheritingDocs("topic", config.TopicSettings())
	ofBrokers := config.BrokerSettings()
	if unlisted {
		ofBrokers = slices.Concat(ofBrokers, config.UnsupportedSettings())
	}
	for _, s := range ofBrokers {
		d := settingDoc{Name: s.Name, Of: "node", Type: strings.ToLower(s.Type.String()), Default: s.Default, Allowed: s.Allowed(), Changes: "at once", Description: s.Doc,
			NoEffect: s.NoEffect != ""}
		switch {
		case s.Refused:
			d.Changes = "never: it is refused"
		case s.Derived:
			d.Changes = "never: it is read-only"
		case s.ReadOnly:
			d.Changes = "in [kafka] of the config file, after a restart"
		}
		docs = append(docs, d)
	}
	return append(docs, inheritingDocs("group", config.GroupSettings())...)
}

// inheritingDocs describes settings whose defaults are settings of nodes.
func inheritingDocs(of string, table []config.Setting) []settingDoc {
	var docs []settingDoc
	for _, s := range table {
		d := settingDoc{Name: s.Name, Of: of, Type: strings.ToLower(s.Type.String()), Default: s.Default, Allowed: s.Allowed(), Changes: "at once", Description: s.Doc,
			NoEffect: s.NoEffect != ""}
		for _, syn := range s.Synonyms {
			d.Defaults = append(d.Defaults, syn.Name)
		}
		docs = append(docs, d)
	}
	return docs
}

func explainView(docs []settingDoc, long bool) cli.View {
	g := &cli.Grid{Columns: []cli.Column{{Title: "SETTING"}, {Title: "OF"}, {Title: "DEFAULT"}, {Title: "VALUES", Wide: true}, {Title: "CHANGES", Wide: true}, {Title: "MEANING"}}}
	v := cli.View{Kind: "SettingList", Doc: docs, Table: g}
	for _, d := range docs {
		g.Add(d.Name, d.Of, valueCell(d.Name, d.Default), d.Allowed, d.Changes, d.Description)
		v.Names = append(v.Names, d.Name)
	}
	if long {
		v.Text = func(w io.Writer, st cli.Style) error {
			for i, d := range docs {
				if i > 0 {
					fmt.Fprintln(w)
				}
				if _, err := io.WriteString(w, explainText(st, &d)); err != nil {
					return err
				}
			}
			return nil
		}
	}
	return v
}

func explainText(st cli.Style, d *settingDoc) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s   %s\n%s\n", st.Bold(d.Name), st.Dim("setting of a "+d.Of+", "+d.Type), d.Description)
	line := func(name, text string) { fmt.Fprintf(&b, "  %s %s\n", st.Dim(fmt.Sprintf("%-8s", name)), text) }
	line("default", WithUnits(d.Name, d.Default))
	line("values", d.Allowed)
	line("changes", d.Changes)
	if len(d.Defaults) > 0 {
		line("inherits", strings.Join(d.Defaults, ", ")+" of the cluster or node")
	}
	if d.Changes == "at once" {
		resource := map[string]string{"topic": "TOPIC", "node": "cluster", "group": "group/GROUP"}[d.Of]
		line("set", cli.Ctl("config set", resource, d.Name+"=VALUE").String())
	}
	return b.String()
}
