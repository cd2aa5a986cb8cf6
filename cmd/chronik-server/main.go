// Command chronik-server runs one node of a Chronik cluster.
//
// Exit codes: 0 stopped as asked, 1 not started, 2 wrong command line or configuration, 3 stopped by a fatal error (disk,
// corruption, broken invariant), 4 stopped as asked but not within the time for it.
package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/server/logging"
	"github.com/chronik-io/chronik/internal/server/node"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/servertool"
	"github.com/chronik-io/chronik/internal/version"
)

// Exit codes of the server. node.ExitFatal is 3.
const (
	exitFailed = 1
	exitUsage  = 2
	exitSlow   = 4
)

// usageError marks an error of the command line or configuration.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

func main() {
	os.Exit(run(os.Args[1:]))
}

func run(args []string) int {
	if len(args) > 0 && args[0] == "cluster" { // with the flags and exit codes of chronikctl
		return cli.Main(cli.OSEnv(), servertool.Tool, args)
	}
	if err := shareScriptEnv(args); err != nil { // before rootCommand, which takes defaults from variables
		fmt.Fprintln(os.Stderr, "chronik-server:", err)
		return exitFailed
	}
	root := rootCommand()
	root.SetArgs(args)
	err := root.Execute()
	if err == nil {
		return 0
	}
	stderr := logging.NewWriter(os.Stderr, "text")
	_, _ = fmt.Fprintf(stderr, "chronik-server: %v\n", err) // a logging.Writer does not fail
	stderr.Flush(flushWithin)
	var usage usageError
	switch {
	case errors.As(err, &usage), cli.ExitCode(err) == cli.ExitUsage:
		return exitUsage
	case errors.Is(err, node.ErrStopTimeout):
		return exitSlow
	default:
		return exitFailed
	}
}

func rootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:           "chronik-server",
		Short:         "Run a node of a Chronik cluster, a Kafka-compatible streaming platform",
		SilenceUsage:  true,
		SilenceErrors: true,
		Version:       version.Version,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return nil
			}
			return usageError{fmt.Errorf("unknown command %q (there are start, cluster, format, config check, health and version)", args[0])}
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	completion := cli.CompletionCommand(root.Name())
	completion.Hidden = true
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return usageError{cli.FlagError(err)} })
	root.AddCommand(startCommand(), formatCommand(), configCommand(), healthCommand(), versionCommand(), completion,
		&cobra.Command{Use: "cluster", Short: "Inspect and change the cluster, as chronikctl cluster does", DisableFlagParsing: true, Run: func(*cobra.Command, []string) {}})
	return root
}

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := fmt.Fprintln(cmd.OutOrStdout(), "chronik-server", version.Version)
			return err
		},
	}
}

// noArgs refuses arguments as a usage error.
func noArgs(cmd *cobra.Command, args []string) error {
	if err := cobra.NoArgs(cmd, args); err != nil {
		return usageError{err}
	}
	return nil
}
