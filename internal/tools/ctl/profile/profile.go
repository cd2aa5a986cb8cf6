package profile

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/tools/registry/endpoint"
)

func NewCommand(app *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "profile", Aliases: []string{"profiles"}, Short: "Save addresses and settings of clusters, and switch between them"}
	cmd.AddCommand(profileListCommand(app), profileAddCommand(app), profileUseCommand(app), profileShowCommand(app), profileTestCommand(app), profileRemoveCommand(app))
	return cmd
}

func CompleteProfiles(app *cli.App) cobra.CompletionFunc {
	return func(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		all, err := metaclient.LoadProfiles(app)
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return slices.DeleteFunc(all.Names(), func(n string) bool { return slices.Contains(args, n) }), cobra.ShellCompDirectiveNoFileComp
	}
}

// profileDoc is a profile without its secrets.
type profileDoc struct {
	Name      string            `json:"name"`
	Current   bool              `json:"current"`
	Bootstrap []string          `json:"bootstrap"`
	Settings  map[string]string `json:"settings"`
}

func newProfileDoc(name string, p metaclient.Profile, current bool) profileDoc {
	return profileDoc{Name: name, Current: current, Bootstrap: p.Bootstrap, Settings: WithoutSecrets(p.Settings)}
}

// WithoutSecrets replaces the values of passwords.
func WithoutSecrets(settings map[string]string) map[string]string {
	out := map[string]string{}
	for k, v := range settings {
		if out[k] = v; cli.Secret(k, v) {
			out[k] = "***"
		}
	}
	return out
}

func settingList(settings map[string]string) string {
	var pairs []string
	for _, k := range slices.Sorted(maps.Keys(settings)) {
		pairs = append(pairs, k+"="+settings[k])
	}
	return strings.Join(pairs, " ")
}

func profilesView(kind string, docs []profileDoc) cli.View {
	g := &cli.Grid{Empty: "no profiles", Columns: []cli.Column{{Title: "PROFILE"}, {Title: "CURRENT"}, {Title: "BOOTSTRAP"}, {Title: "SETTINGS"}}}
	v := cli.View{Kind: kind, Doc: docs, Table: g}
	for _, d := range docs {
		current := cli.Cell{}
		if d.Current {
			current = cli.Cell{Text: "current", Level: cli.LevelGood}
		}
		g.Add(d.Name, current, strings.Join(d.Bootstrap, ","), settingList(d.Settings))
		v.Names = append(v.Names, d.Name)
	}
	return v
}

func profileListCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	cmd := &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "List profiles", Example: "  chronikctl profile list", Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			all, err := metaclient.LoadProfiles(app)
			if err != nil {
				return err
			}
			docs := []profileDoc{}
			for _, n := range all.Names() {
				docs = append(docs, newProfileDoc(n, all.Profiles[n], n == all.Current))
			}
			return app.Print(&out, profilesView("ProfileList", docs))
		},
	}
	out.Register(cmd)
	return cmd
}

func profileAddCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var replace bool
	var schemas endpoint.Options
	cmd := &cobra.Command{
		Use: "add NAME -b HOST:PORT,... [-X key=value]...", Short: "Save a profile from -b and -X",
		Long: `Save a profile from -b and -X, or from --command-config. The first profile becomes the current one.

Only you can read the file. A password can also stay in a file of its own: -X sasl.password=file:PATH.
--registry is saved for consume --decode, produce --schema and chronik-top. Its password is -X schema.registry.password.`,
		Example: "  chronikctl profile add dev -b localhost:9092\n  chronikctl profile add prod -b kafka1:9092,kafka2:9092 -X client.id=me --replace",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(_ *cobra.Command, args []string) error {
			if args[0] == "" || strings.ContainsAny(args[0], " /\n") {
				return cli.Usagef("%q is not a valid profile name", args[0])
			}
			if len(app.Bootstrap) == 0 && app.Config == "" && app.CommandConfig == "" {
				return cli.Usagef("-b is missing: the addresses of the cluster").WithNext("%s", cli.Ctl("profile add", args[0]).With("-b", "localhost:9092"))
			}
			all, err := metaclient.LoadProfiles(app)
			if err != nil {
				return err
			}
			if _, ok := all.Profiles[args[0]]; ok && !replace {
				return cli.Failf("profile %s exists", args[0]).WithNext("add --replace to change it")
			}
			alone := &cli.App{Env: app.Env, Flags: app.Flags, Name: app.Name} // without the settings of another profile
			env := *app.Env
			env.ConfigDir, env.Getenv = "", func(string) string { return "" }
			alone.Env, alone.Profile = &env, ""
			for name, value := range map[string]string{"url": schemas.URL, "username": schemas.User, "ca.location": schemas.CA} {
				if value != "" {
					alone.Settings = append(slices.Clip(alone.Settings), "schema.registry."+name+"="+value)
				}
			}
			target, err := metaclient.ResolveTarget(alone)
			if err == nil { // the password may come from the environment later
				_, err = endpoint.Options{URL: target.Settings["schema.registry.url"], CA: schemas.CA}.Config(alone, nil)
			}
			if err != nil {
				return err
			}
			if len(app.Bootstrap) == 0 && app.Config == "" && !alone.AddressInFile {
				return cli.Usagef("-b is missing, and %s has no bootstrap.servers", app.CommandConfig)
			}
			all.Profiles[args[0]] = metaclient.Profile{Bootstrap: target.Bootstrap, Settings: target.Settings}
			if all.Current == "" {
				all.Current = args[0]
			}
			if err := all.Save(); err != nil {
				return err
			}
			return app.Print(&out, profilesView("ProfileList", []profileDoc{newProfileDoc(args[0], all.Profiles[args[0]], args[0] == all.Current)}))
		},
	}
	out.Register(cmd)
	schemas.Register(cmd.Flags().StringVar, "save")
	cmd.Flags().BoolVar(&replace, "replace", false, "replace an existing profile")
	return cmd
}

func profileUseCommand(app *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "use NAME", Short: "Make a profile the current one", Example: "  chronikctl profile use dev",
		Args: cobra.ExactArgs(1), ValidArgsFunction: command.CompleteFirst(CompleteProfiles(app)),
		RunE: func(_ *cobra.Command, args []string) error {
			all, err := metaclient.LoadProfiles(app)
			if err != nil {
				return err
			}
			if _, err := all.Get("profile use", args[0]); err != nil {
				return err
			}
			all.Current = args[0]
			if err := all.Save(); err != nil {
				return err
			}
			for _, name := range []string{"CHRONIK_PROFILE", "CHRONIK_BOOTSTRAP"} {
				if v := app.Getenv(name); v != "" {
					app.Hintf("%s=%s takes precedence over the current profile", name, cli.Printable(v))
				}
			}
			return nil
		},
	}
}

func profileRemoveCommand(app *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "remove NAME", Aliases: []string{"rm"}, Short: "Remove a profile", Example: "  chronikctl profile remove prod",
		Args: cobra.ExactArgs(1), ValidArgsFunction: command.CompleteFirst(CompleteProfiles(app)),
		RunE: func(_ *cobra.Command, args []string) error {
			all, err := metaclient.LoadProfiles(app)
			if err != nil {
				return err
			}
			if _, err := all.Get("profile remove", args[0]); err != nil {
				return err
			}
			delete(all.Profiles, args[0])
			if all.Current == args[0] {
				all.Current = ""
			}
			return all.Save()
		},
	}
}

func profileShowCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	cmd := &cobra.Command{
		Use: "show [NAME]", Short: "Show a profile, or which addresses and settings apply now and why",
		Long: `Show a profile, or which addresses and settings apply now and why.

The addresses come from the first of: -b, --config, --command-config, --profile or CHRONIK_PROFILE, CHRONIK_BOOTSTRAP, the current profile, localhost:9092.
Settings are those of the profile, changed by --command-config and then by -X. Passwords are not shown.`,
		Example: "  chronikctl profile show\n  chronikctl profile show dev -o yaml",
		Args:    cobra.MaximumNArgs(1), ValidArgsFunction: command.CompleteFirst(CompleteProfiles(app)),
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) == 1 {
				all, err := metaclient.LoadProfiles(app)
				if err != nil {
					return err
				}
				p, err := all.Get("profile show", args[0])
				if err != nil {
					return err
				}
				return app.Print(&out, profilesView("ProfileList", []profileDoc{newProfileDoc(args[0], p, args[0] == all.Current)}))
			}
			t, err := metaclient.ResolveTarget(app)
			if err != nil {
				return err
			}
			return app.Print(&out, targetView(t))
		},
	}
	out.Register(cmd)
	return cmd
}

func targetView(t metaclient.Target) cli.View {
	type doc struct {
		Bootstrap []string          `json:"bootstrap"`
		Source    string            `json:"source"`
		Settings  map[string]string `json:"settings"`
	}
	d := doc{t.Bootstrap, t.Source, WithoutSecrets(t.Settings)}
	g := &cli.Grid{Columns: []cli.Column{{Title: "BOOTSTRAP"}, {Title: "FROM"}, {Title: "SETTINGS"}}}
	g.Add(strings.Join(d.Bootstrap, ","), d.Source, settingList(d.Settings))
	return cli.View{Kind: "Target", Doc: d, Table: g, Names: d.Bootstrap}
}

// profileCheck is the result of a test of a profile.
type profileCheck struct {
	Profile string  `json:"profile"`
	Result  string  `json:"result"`
	Cluster string  `json:"clusterId,omitempty"`
	Nodes   int     `json:"nodes"`
	Ms      float64 `json:"ms"` // to connect and to read the metadata
	Error   string  `json:"error,omitempty"`
}

func profileTestCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	cmd := &cobra.Command{
		Use: "test [NAME...]", Short: "Check that the clusters of profiles can be reached", Example: "  chronikctl profile test\n  chronikctl profile test dev --timeout 2s",
		Long:              "Check that the clusters of profiles can be reached. Without a name, the address that applies now is checked.",
		ValidArgsFunction: CompleteProfiles(app),
		RunE: func(cmd *cobra.Command, args []string) error {
			all, err := metaclient.LoadProfiles(app)
			if err != nil {
				return err
			}
			for _, n := range args {
				if _, err := all.Get("profile test", n); err != nil {
					return err
				}
			}
			checks, failed, code := []profileCheck{}, 0, cli.ExitOK
			if len(args) == 0 {
				args = []string{""}
			}
			for _, n := range args {
				check, err := testProfile(cmd.Context(), app, n)
				if err != nil {
					failed, code = failed+1, max(code, cli.ExitCode(err))
				}
				checks = append(checks, check)
			}
			if err := app.Print(&out, profileTestView(checks)); err != nil {
				return err
			}
			return command.PartlyFailed(failed, len(checks), code)
		},
	}
	out.Register(cmd)
	return cmd
}

func testProfile(parent context.Context, app *cli.App, name string) (profileCheck, error) {
	one := &cli.App{Env: app.Env, Flags: app.Flags, Name: app.Name}
	if name != "" {
		one.Profile, one.Bootstrap, one.Config, one.CommandConfig = name, nil, "", ""
	}
	check := profileCheck{Profile: name, Result: "failed"}
	began := time.Now()
	err := command.WithCluster(parent, one, func(ctx context.Context, c *metaclient.Client) error {
		if name == "" {
			check.Profile = c.Target.Source
		}
		m, err := c.Admin().BrokerMetadata(ctx)
		if err != nil {
			return metaclient.Explain("read the metadata", err)
		}
		check.Result, check.Cluster, check.Nodes = "ok", m.Cluster, len(m.Brokers)
		check.Ms = float64(time.Since(began).Microseconds()) / 1000
		return nil
	})
	if err != nil {
		check.Error = err.Error()
	}
	return check, err
}

func profileTestView(checks []profileCheck) cli.View {
	g := &cli.Grid{Columns: []cli.Column{{Title: "PROFILE"}, {Title: "RESULT"}, {Title: "CLUSTER"}, {Title: "NODES", Right: true}, {Title: "TIME", Plain: "time_ms", Right: true}}}
	v := cli.View{Kind: "ProfileTest", Doc: checks, Table: g}
	for _, c := range checks {
		if c.Error != "" {
			g.Add(c.Profile, cli.Cell{Text: "failed", Level: cli.LevelBad}, "-", "-", "-")
		} else {
			g.Add(c.Profile, cli.Cell{Text: c.Result, Level: cli.LevelGood}, command.OrDash(c.Cluster), c.Nodes, cli.Amount(cli.Duration(time.Duration(c.Ms*float64(time.Millisecond))), c.Ms))
		}
		v.Names = append(v.Names, c.Profile)
	}
	v.Text = func(w io.Writer, st cli.Style) error {
		if err := g.Write(w, st, false); err != nil {
			return err
		}
		for _, c := range checks {
			if c.Error != "" {
				if _, err := fmt.Fprintf(w, "%s: %s\n", cli.Printable(c.Profile), cli.Printable(c.Error)); err != nil {
					return err
				}
			}
		}
		return nil
	}
	return v
}
