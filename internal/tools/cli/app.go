package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/textfile"
	"github.com/chronik-io/chronik/internal/version"
)

// App is one run of a tool: its environment, its common flags and its style.
type App struct {
	*Env
	Flags
	Name string // of the binary; also sent to brokers as the client software name
	args []string

	// AddressInFile is set once the file of --command-config is known to name brokers. It then overrides CHRONIK_BOOTSTRAP.
	AddressInFile bool

	password      string // see Password
	commandConfig []byte // see CommandConfigText
}

// CommandConfigText returns the content of --command-config. It reads the file once, because it may be a pipe.
func (a *App) CommandConfigText() (text []byte, err error) {
	if a.commandConfig == nil {
		a.commandConfig, err = textfile.Read(a.CommandConfig)
	}
	return a.commandConfig, err
}

// Tool describes a binary to Main.
type Tool struct {
	Name, Short, Long string
	// Build adds the tool's commands to root, or sets root's own Run.
	Build func(app *App, root *cobra.Command)
}

// NewRoot returns the tool's root command with the common flags, `version`, `completion` and `help`.
func NewRoot(app *App, tool Tool) *cobra.Command {
	app.Name = tool.Name
	root := &cobra.Command{
		Use: tool.Name, Short: tool.Short, Long: tool.Long,
		SilenceErrors: true, SilenceUsage: true,
		Version:           version.Version,
		CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true},
		PersistentPreRunE: func(*cobra.Command, []string) error { return app.check() },
	}
	root.SetIn(app.In)
	root.SetOut(app.Out)
	root.SetErr(app.Err)
	root.SetVersionTemplate("{{.Name}} {{.Version}}\n")
	root.SetUsageTemplate(usageTemplate)
	root.SetFlagErrorFunc(func(c *cobra.Command, err error) error { return flagError(c, err) })
	app.register(root)
	tool.Build(app, root)
	root.AddCommand(versionCommand(app), CompletionCommand(app.Name), helpCommand(app.Name))
	root.SetHelpCommand(&cobra.Command{Hidden: true, Use: "no-help"})
	root.InitDefaultHelpFlag()
	requireKnownCommands(root)
	completeOnlyFiles(root)
	root.SetGlobalNormalizationFunc(normalizeFlag)
	return root
}

// Main runs the tool and returns the exit code. It is the only place that converts an error into a code. The first Ctrl-C cancels the
// command's context, so that it can finish cleanly; the second one kills the process.
func Main(env *Env, tool Tool, args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	defer context.AfterFunc(ctx, stop)()
	return Run(ctx, env, tool, args)
}

// Run is like Main, but does not handle signals. Tests use it.
func Run(ctx context.Context, env *Env, tool Tool, args []string) int {
	app := &App{Env: env, args: args}
	root := NewRoot(app, tool)
	root.SetArgs(args)
	if len(args) > 0 && strings.HasPrefix(args[0], cobra.ShellCompRequestCmd) {
		root.SetErr(io.Discard) // cobra ends each completion with a line for debugging, which PowerShell lets through
	}
	err := explainFlagGroup(root.ExecuteContext(ctx))
	code := ExitCode(err)
	if err != nil && ctx.Err() != nil && code != ExitNo {
		if e := (*Error)(nil); !errors.As(err, &e) || e.Code == ExitUnreachable || e.Code == ExitFailed {
			code = ExitInterrupted
		}
	}
	if err != nil && code != ExitInterrupted {
		app.report(err)
	}
	return code
}

// report prints an error: what failed, why, and the next step.
func (a *App) report(err error) {
	var e *Error
	if errors.As(err, &e) && e.Silent {
		return
	}
	st, connection := a.ErrStyle(), a.Connection()
	// Further lines are indented, so that a name with a line break cannot forge the next step.
	fmt.Fprintf(a.Err, "%s %s\n", st.Bad(a.Name+":"), strings.ReplaceAll(connection.Add(PrintableLines(err.Error())), "\n", "\n  "))
	if e != nil && e.Next != "" {
		next := PrintableLines(e.Next)
		if !e.retyped {
			next = connection.Add(next)
		}
		for i, line := range strings.Split(next, "\n") {
			lead := "      "
			if i == 0 {
				lead = "next: "
			}
			fmt.Fprintf(a.Err, "%s%s\n", st.Dim(lead), line)
		}
	}
}

// check validates the common flags.
func (a *App) check() error {
	switch a.Color {
	case "auto", "always", "never":
	default:
		return Usagef("--color %s: must be auto, always or never", a.Color)
	}
	if a.Timeout <= 0 {
		return Usagef("--timeout must be greater than 0")
	}
	return nil
}

// Hintf writes a line to standard error, unless --quiet is set.
func (a *App) Hintf(format string, args ...any) {
	if !a.Quiet {
		fmt.Fprintln(a.Err, a.Connection().Add(PrintableLines(message(format, args...))))
	}
}

// Verbosef writes a line to standard error if --verbose is set.
func (a *App) Verbosef(format string, args ...any) {
	if a.Verbose {
		fmt.Fprintln(a.Err, PrintableLines(message(format, args...)))
	}
}

// WithTimeout bounds one exchange with the cluster to --timeout.
func (a *App) WithTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, a.Timeout)
}

func versionCommand(app *App) *cobra.Command {
	out := &Output{Formats: []Format{Table, JSON, YAML}}
	cmd := &cobra.Command{
		Use: "version", Short: "Show the version of this binary", Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			type doc struct {
				Name    string `json:"name"`
				Version string `json:"build"`
				Go      string `json:"go"`
			}
			d := doc{app.Name, version.Version, goVersion()}
			return app.Print(out, View{Kind: "Version", Doc: d, Text: func(w io.Writer, _ Style) error {
				_, err := fmt.Fprintf(w, "%s %s (%s)\n", d.Name, d.Version, d.Go)
				return err
			}})
		},
	}
	out.Register(cmd)
	return cmd
}

// flagError adds a suggestion to cobra's flag errors.
func flagError(c *cobra.Command, err error) error {
	if args := c.Flags().Args(); len(args) > 0 && args[0] != "help" && c.Annotations["group"] != "" { // the flag belongs to that command
		return unknownCommand(c, args[0])
	}
	e := &Error{Code: ExitUsage, What: FlagError(err).Error(), Next: c.CommandPath() + " --help"}
	if name, ok := strings.CutPrefix(err.Error(), "unknown flag: --"); ok {
		e.What += flagHint(c, name)
	}
	if rest, ok := strings.CutPrefix(err.Error(), "unknown shorthand flag: '"); ok {
		if hint := kcatFlags[c.Name()+" -"+rest[:1]]; hint != "" {
			e.What += " (" + hint + ")"
		}
	}
	if _, value, ok := strings.Cut(err.Error(), "missing unit in duration "); ok {
		e.What += fmt.Sprintf(" (did you mean %ss?)", strings.Trim(value, `"`))
	}
	return e
}

// explainArguments makes a command report the expected arguments when it gets wrong ones.
func explainArguments(c *cobra.Command) {
	check := c.Args
	if check == nil {
		return
	}
	c.Args = func(cmd *cobra.Command, args []string) error {
		err := check(cmd, args)
		if own := (*Error)(nil); err == nil || errors.As(err, &own) { // the command explains it itself
			return err
		}
		_, wanted, _ := strings.Cut(strings.TrimSuffix(cmd.Use, " [flags]"), " ")
		name := strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")
		switch {
		case wanted == "" || strings.HasPrefix(wanted, "-"):
			if !cmd.HasParent() { // the program's name begins every error
				return Usagef("no arguments are expected, but got %q", args[0]).WithNext("%s --help", cmd.CommandPath())
			}
			return Usagef("%s takes no arguments, but got %q", name, args[0]).WithNext("%s --help", cmd.CommandPath())
		case len(args) == 0:
			return Usagef("%s needs arguments: %s", name, wanted).WithNext("%s --help", cmd.CommandPath())
		}
		return Usagef("%s takes %s, but got %s", name, wanted, strings.Join(args, " ")).WithNext("%s --help", cmd.CommandPath())
	}
}

var flagGroup = regexp.MustCompile(`^(at least one of|if any)(?: of)?(?: the)? flags in the group \[([^\]]+)\]`)

// explainFlagGroup rephrases cobra's errors for flags that need or exclude each other.
func explainFlagGroup(err error) error {
	if err == nil {
		return nil
	}
	if names, ok := strings.CutPrefix(err.Error(), "required flag(s) "); ok {
		return Usagef("missing: --%s", strings.ReplaceAll(strings.TrimSuffix(strings.ReplaceAll(names, `"`, ""), " not set"), ", ", ", --"))
	}
	m := flagGroup.FindStringSubmatch(err.Error())
	if m == nil {
		return err
	}
	names := "--" + strings.ReplaceAll(m[2], " ", ", --")
	if m[1] == "at least one of" {
		return Usagef("one of these flags is required: %s", names)
	}
	return Usagef("these flags cannot be combined: %s", names)
}

// requireKnownCommands makes command groups without a Run reject unknown subcommands.
func requireKnownCommands(c *cobra.Command) {
	for _, sub := range c.Commands() {
		requireKnownCommands(sub)
	}
	explainArguments(c)
	if c.RunE != nil || c.Run != nil || !c.HasSubCommands() {
		return
	}
	c.Args = cobra.ArbitraryArgs
	c.Annotations = map[string]string{"group": "true"}
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return cmd.Help()
		}
		if args[0] == "help" {
			return showHelp(cmd, args[1:])
		}
		return unknownCommand(cmd, args[0])
	}
}

const usageTemplate = `Usage:{{if and .Runnable (not (index .Annotations "group"))}}
  {{.UseLine}}{{end}}{{if .HasAvailableSubCommands}}
  {{.CommandPath}} COMMAND{{end}}{{if gt (len .Aliases) 0}}

Aliases:
  {{.NameAndAliases}}{{end}}{{if .HasExample}}

Examples:
{{.Example}}{{end}}{{if .HasAvailableSubCommands}}

Commands:{{range .Commands}}{{if .IsAvailableCommand}}
  {{rpad .Name .NamePadding}}  {{.Short}}{{end}}{{end}}{{end}}{{if .HasAvailableLocalFlags}}

Flags:
{{.LocalFlags.FlagUsages | trimTrailingWhitespaces}}{{end}}{{if .HasAvailableInheritedFlags}}

Global flags:
{{.InheritedFlags.FlagUsages | trimTrailingWhitespaces}}{{end}}
`
