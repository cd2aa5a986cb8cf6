package main

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/config/rendezvous"
	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// zooKeeper is what a start needs if the variables name a ZooKeeper.
type zooKeeper struct {
	broker rendezvous.Broker
	reload func() (*config.Config, error)
}

// meet finds and stores the founders of an empty node, and returns the configuration with them. It announces the node in the background,
// until leave is called.
func (z *zooKeeper) meet(ctx context.Context, c *config.Config, logger *slog.Logger) (_ *config.Config, leave func(), err error) {
	b := z.broker
	if b.Connect == "" {
		return c, func() {}, nil
	}
	m := rendezvous.New(b, logger)
	if b.Founders == nil {
		if b.Founders, err = findFounders(ctx, m, b, c.DataDir, logger); len(b.Founders) > 1 && err == nil {
			c, err = z.reload()
		}
		if err != nil {
			m.Close()
			return nil, nil, err
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		m.Announce(ctx, b.Founders)
	}()
	return c, func() { cancel(); <-done }, nil
}

func findFounders(ctx context.Context, m *rendezvous.Meeting, b rendezvous.Broker, dir string, logger *slog.Logger) (rendezvous.Founders, error) {
	lock, err := datadir.Lock(dir)
	if err != nil {
		return nil, err
	}
	defer func() { _ = lock.Close() }() // the node takes the lock again, and reports a failure
	has := func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return !errors.Is(err, fs.ErrNotExist)
	}
	switch {
	case has(datadir.FoundingFile) || has(datadir.GenesisFile):
		return b.Alone("a node with data does not ask it")
	case has(datadir.IdentityFile) || datadir.RequireEmpty(vfs.OS, dir) != nil:
		return rendezvous.Founders{b.Member}, nil
	}
	logger.Info("looking for other brokers in ZooKeeper")
	founders, err := m.Meet(ctx)
	if err != nil {
		return nil, err
	}
	logger.Info("found the founders", "founders", founders.String())
	return founders, vfs.WriteFileAtomic(vfs.OS, filepath.Join(dir, rendezvous.File), founders.Encode(), 0o600)
}
