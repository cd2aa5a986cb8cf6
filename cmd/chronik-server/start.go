package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/server/logging"
	"github.com/chronik-io/chronik/internal/server/node"
	"github.com/chronik-io/chronik/internal/server/resources"
	"github.com/chronik-io/chronik/internal/tools/selfcheck"
)

// started is recorded during package initialization, to measure the time from start to ready.
var started = time.Now()

// stopWithin bounds a graceful stop.
const stopWithin = 5 * time.Second

// flushWithin bounds how long an exit waits for a slow reader of the log.
const flushWithin = time.Second

func startCommand() *cobra.Command {
	var file, movedFrom string
	var user firstUser
	cmd := &cobra.Command{
		Use:   "start",
		Short: "Run the node until SIGTERM or SIGINT",
		Long: `Run the node until SIGTERM or SIGINT.

Without a configuration it is a cluster of one node on loopback with its data in ./chronik-data.
A setting is taken from its flag, else from the environment (bind.kafka is CHRONIK_BIND_KAFKA), else from the file.
With --kafka-env, the KAFKA_ variables of Kafka's container images give the settings that are still missing.
When it serves, one line "ready" with all addresses goes to standard output; logs go to standard error.`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			z := &zooKeeper{reload: func() (*config.Config, error) { return loadConfig(file, cmd.Flags()) }}
			c, err := loadBroker(file, cmd.Flags(), &z.broker)
			if err != nil {
				return err
			}
			if _, _, err := net.SplitHostPort(movedFrom); err != nil && movedFrom != "" {
				return usageError{fmt.Errorf("--moved-from: %q is not a host:port address; use the one that the refusal in the log names", movedFrom)}
			}
			c.MovedFrom = movedFrom
			if err := user.check(c); err != nil {
				return usageError{err}
			}
			topics, err := readFirstTopics(cmd.Flags())
			if err = cmp.Or(err, topics.reset(c)); err != nil {
				return err
			}
			return serve(c, user, topics, z)
		},
	}
	cmd.Flags().StringVar(&file, "config", os.Getenv("CHRONIK_CONFIG"), "configuration file (TOML)")
	cmd.Flags().StringVar(&movedFrom, "moved-from", "", "former wal address of a node that has moved without a clean stop; confirms that this is its original disk, not a copy")
	user.register(cmd.Flags())
	config.RegisterFlags(cmd.Flags())
	registerKafkaEnv(cmd.Flags())
	return cmd
}

// serve runs the node until the first signal. A second signal ends the process immediately.
func serve(c *config.Config, user firstUser, topics firstTopics, z *zooKeeper) error {
	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer cancel()
	signal.Ignore(syscall.SIGPIPE) // the node outlives whoever reads its log
	log := logging.NewWriter(os.Stderr, c.LogFormat)
	defer log.Flush(flushWithin)
	logger := logging.New(log, c.LogFormat, c.LogLevel)
	if err := resources.CoalesceTimers(); err != nil {
		logger.Debug("cannot set the timer slack", "error", err)
	}
	if w := c.FileWarning(); w != "" {
		logger.Warn("the configuration file is empty", "note", w)
	}
	c, leave, err := z.meet(ctx, c, logger)
	if errors.Is(err, context.Canceled) {
		logger.Info("stopped before the node was ready")
		return nil
	} else if err != nil {
		return err
	}
	defer leave()
	for _, note := range c.Notes {
		logger.Warn("variables of Kafka", "note", note)
	}
	if w := dataDirWarning(c); w != "" {
		logger.Warn("the data directory may be the wrong one", "note", w)
	}
	exit := func(code int) {
		log.Flush(flushWithin)
		os.Exit(code)
	}
	options := node.Options{Config: c, Logger: logger, Started: started, Exit: exit, Judge: selfcheck.Judge}
	for {
		n, err := node.Start(ctx, options)
		if err != nil && ctx.Err() != nil && errors.Is(err, ctx.Err()) {
			logger.Info("stopped before the node was ready")
			return nil
		}
		if err != nil {
			return err
		}
		if err := user.create(ctx, c, n, logger); err != nil && ctx.Err() == nil {
			return errors.Join(err, stop(n, logger))
		}
		if topics.create(ctx, c, logger); ctx.Err() != nil {
			cancel()
			return stop(n, logger)
		}
		stdout := logging.New(logging.NewWriter(os.Stdout, c.LogFormat), c.LogFormat, "info")
		stdout.Info("ready", n.ReadyAttrs()...)
		logKafkaStarted(stdout, c.NodeID)
		if next := n.FirstStep(); next != "" {
			logger.Warn("ready, closed to clients", "next", next)
		}
		select {
		case <-ctx.Done():
			cancel()
			return stop(n, logger)
		case <-n.Removed(): // it waits in Start until an operator has it admitted again
			if err := stop(n, logger); err != nil {
				return err
			}
			options.Started = time.Now()
		}
	}
}

// stop ends the node gracefully.
func stop(n *node.Node, logger *slog.Logger) error {
	logger.Info("stopping")
	begin := time.Now()
	within, done := context.WithTimeout(context.Background(), stopWithin)
	defer done()
	if err := n.Stop(within); err != nil {
		return fmt.Errorf("stop: %w", err)
	}
	logger.Info("stopped cleanly", "ms", time.Since(begin).Milliseconds())
	return nil
}

func formatCommand() *cobra.Command {
	var file, clusterID string
	cmd := &cobra.Command{
		Use:   "format",
		Short: "Initialize an empty data directory without starting the node",
		Args:  noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := loadConfig(file, cmd.Flags())
			if err != nil {
				return err
			}
			warnOfEmptyFile(cmd.ErrOrStderr(), c)
			if w := dataDirWarning(c); w != "" {
				fmt.Fprintln(cmd.ErrOrStderr(), "warning:", w)
			}
			id, err := node.Format(c, cmp.Or(clusterID, c.FoundAs))
			if err != nil {
				return err
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "formatted %s: cluster %s, node %d, disk %s\n", c.DataDir, id.ClusterID, id.NodeID, id.DiskID)
			return err
		},
	}
	cmd.Flags().StringVar(&file, "config", os.Getenv("CHRONIK_CONFIG"), "configuration file (TOML)")
	cmd.Flags().StringVar(&clusterID, "cluster-id", "", "id of the cluster; a new one by default")
	config.RegisterFlags(cmd.Flags())
	registerKafkaEnv(cmd.Flags())
	return cmd
}

func configCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "config", Short: "Inspect configurations"}
	check := &cobra.Command{
		Use:   "check [FILE]",
		Short: "Check a configuration and show every setting with its origin",
		Long:  "Check a configuration and show every setting with its origin.\n\nWithout FILE, it checks what start would use: the environment, and the file that CHRONIK_CONFIG names.",
		Args: func(cmd *cobra.Command, args []string) error {
			if err := cobra.MaximumNArgs(1)(cmd, args); err != nil {
				return usageError{err}
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			file := os.Getenv("CHRONIK_CONFIG")
			if len(args) > 0 {
				file = args[0]
			}
			c, err := loadConfig(file, cmd.Flags())
			if err != nil {
				return err
			}
			if err := c.Report(cmd.OutOrStdout()); err != nil {
				return err
			}
			warnOfEmptyFile(cmd.ErrOrStderr(), c)
			for _, w := range slices.Concat(c.Notes, c.Warnings(true)) { // only a running node knows whether its cluster is finalized
				fmt.Fprintln(cmd.ErrOrStderr(), "warning:", w)
			}
			if w := dataDirWarning(c); w != "" {
				fmt.Fprintln(cmd.ErrOrStderr(), "warning:", w)
			}
			if err := node.CheckStoreFiles(c); err != nil { // not an error: the node may run as another user, or on another machine
				fmt.Fprintln(cmd.ErrOrStderr(), "warning: a node would not start:", err)
			}
			return nil
		},
	}
	registerKafkaEnv(check.Flags())
	cmd.AddCommand(check)
	return cmd
}
