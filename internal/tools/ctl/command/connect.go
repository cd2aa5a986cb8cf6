package command

import (
	"context"
	"strings"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// WithCluster calls fn with a connection to the cluster and a context with the timeout.
func WithCluster(ctx context.Context, app *cli.App, fn func(context.Context, *metaclient.Client) error) error {
	c, err := Connect(ctx, app)
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := app.WithTimeout(ctx)
	defer cancel()
	return TailError(fn(ctx, c))
}

// Connect opens a client. Its errors have exit codes.
func Connect(ctx context.Context, app *cli.App) (*metaclient.Client, error) {
	return metaclient.Connect(ctx, app)
}

// ClusterName returns the name that must be typed to confirm data loss.
func ClusterName(ctx context.Context, app *cli.App, c *metaclient.Client) (string, error) {
	if name, ok := strings.CutPrefix(c.Target.Source, "profile "); ok {
		return name, nil
	}
	ctx, cancel := app.WithTimeout(ctx)
	defer cancel()
	m, err := c.BrokerMetadata(ctx)
	if err != nil {
		return "", metaclient.Explain("read the cluster's id", err)
	}
	if m.Cluster == "" {
		return "delete", nil
	}
	return m.Cluster, nil
}
