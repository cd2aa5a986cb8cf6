package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/server/node"
)

// maxHealthBytes limits what is read of a response.
const maxHealthBytes = 1 << 10

func healthCommand() *cobra.Command {
	var file string
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Check whether the node on this machine serves clients",
		Long: `Check whether the node on this machine serves clients: exit code 0 if it does, else 1.

It finds the node through the same file, environment and flags as start, and needs no password or certificate.
It asks /readyz on the http port, or the socket health.sock in the data directory if that port is off.`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if timeout <= 0 {
				return usageError{fmt.Errorf("--timeout %s: must be positive", timeout)}
			}
			c, err := loadConfig(file, cmd.Flags())
			if err != nil {
				return errors.New(err.Error()) // no usageError: Docker reserves the exit code 2 of a health check
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), timeout)
			defer cancel()
			if err := checkHealth(ctx, c); err != nil {
				return err
			}
			topics, err := readFirstTopics(cmd.Flags())
			if err = cmp.Or(err, topics.check(c)); err != nil {
				return err
			}
			_, err = io.WriteString(cmd.OutOrStdout(), node.Healthy)
			return err
		},
	}
	cmd.Flags().StringVar(&file, "config", os.Getenv("CHRONIK_CONFIG"), "configuration file (TOML)")
	cmd.Flags().DurationVar(&timeout, "timeout", 3*time.Second, "time to wait for the node")
	registerKafkaEnv(cmd.Flags())
	config.RegisterFlags(cmd.Flags())
	return cmd
}

// checkHealth returns nil if the node with this configuration serves.
func checkHealth(ctx context.Context, c *config.Config) error {
	ask, address := askPort, c.HTTP
	if c.HTTP == config.HTTPOff {
		ask, address = askSocket, filepath.Join(c.DataDir, datadir.HealthSocket)
	} else if strings.HasSuffix(address, ":0") {
		return fmt.Errorf("http is %s, so the node has chosen its port: give --http as in its line \"ready\"", address)
	}
	said, err := ask(ctx, address)
	switch {
	case err != nil:
		return fmt.Errorf("no response from a node at %s: %w", address, err)
	case said != node.Healthy:
		return fmt.Errorf("the node at %s is not ready: %q", address, strings.TrimSpace(said))
	}
	return nil
}

// askPort returns the text of /readyz. It uses no proxy and follows no redirect. Dialing a wildcard reaches this machine.
func askPort(ctx context.Context, address string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://localhost/readyz", nil)
	if err != nil {
		return "", err
	}
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, address)
	}}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	if response.StatusCode != http.StatusOK && response.StatusCode != http.StatusServiceUnavailable {
		return "", fmt.Errorf("another program responds with status %d", response.StatusCode)
	}
	said, err := io.ReadAll(io.LimitReader(response.Body, maxHealthBytes))
	return string(said), err
}

func askSocket(ctx context.Context, path string) (string, error) {
	var said []byte
	err := datadir.WithSocketAddress(path, func(address string) error {
		conn, err := new(net.Dialer).DialContext(ctx, "unix", address)
		if err != nil {
			return err
		}
		defer func() { _ = conn.Close() }() // it was only read
		deadline, _ := ctx.Deadline()
		if err := conn.SetDeadline(deadline); err != nil {
			return err
		}
		said, err = io.ReadAll(io.LimitReader(conn, maxHealthBytes))
		return err
	})
	return string(said), err
}
