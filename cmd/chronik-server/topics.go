package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/pflag"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/config/kafkaenv"
	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// topicsCreated is an empty file in the data directory. It shows health that this start has seen all topics, so that deleting one later
// does not make the node unhealthy.
const topicsCreated = "topics-created"

// firstTopics are the topics of KAFKA_CREATE_TOPICS.
type firstTopics []kafkaenv.Topic

func readFirstTopics(flags *pflag.FlagSet) (firstTopics, error) {
	if on, err := readsKafkaEnv(flags); !on {
		return nil, err
	}
	topics, _ := kafkaenv.Topics(os.Environ()) // the notes of the configuration report malformed entries
	return topics, nil
}

// reset removes the file of an earlier start. It must be called before the node serves.
func (topics firstTopics) reset(c *config.Config) error {
	if len(topics) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if _, err := os.Stat(filepath.Join(c.DataDir, datadir.AdminSocket)); err == nil && checkHealth(ctx, c) == nil {
		return nil // the file belongs to a running node, whose lock refuses this start
	}
	if err := os.Remove(filepath.Join(c.DataDir, topicsCreated)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// check returns an error until create has succeeded.
func (topics firstTopics) check(c *config.Config) error {
	if _, err := os.Stat(filepath.Join(c.DataDir, topicsCreated)); err != nil && len(topics) > 0 {
		return fmt.Errorf("the topics of KAFKA_CREATE_TOPICS are not created yet; see the node's log: %w", err)
	}
	return nil
}

// create retries until the node has all topics, or ctx ends. Other nodes may still be starting, or create the same topics.
func (topics firstTopics) create(ctx context.Context, c *config.Config, logger *slog.Logger) {
	logged := ""
	for round := 0; len(topics) > 0 && ctx.Err() == nil; round++ {
		missing, err := topics.createMissing(ctx, c, logger)
		if err == nil && !missing {
			if err = os.WriteFile(filepath.Join(c.DataDir, topicsCreated), nil, 0o600); err == nil {
				return
			}
		}
		if err != nil && round > 2 && err.Error() != logged && ctx.Err() == nil {
			logged = err.Error()
			logger.Warn("cannot create the topics of KAFKA_CREATE_TOPICS; retrying", "error", err)
		}
		_ = pause.For(ctx, min(time.Duration(round)*50*time.Millisecond, time.Second)) // the loop checks ctx
	}
}

// createMissing reports whether the node lacked topics. It uses the admin socket, which needs no login.
func (topics firstTopics) createMissing(ctx context.Context, c *config.Config, logger *slog.Logger) (missing bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	client, err := metaclient.OpenTarget("chronik-server", metaclient.Target{Bootstrap: []string{"unix:" + filepath.Join(c.DataDir, datadir.AdminSocket)}})
	if err != nil {
		return false, err
	}
	defer client.Close()
	have, err := client.TopicNames(ctx)
	if err != nil {
		return false, fmt.Errorf("list topics: %w", err)
	}
	for _, t := range topics {
		if slices.Contains(have, t.Name) {
			continue
		}
		missing = true
		settings, replicas := map[string]*string{}, min(t.Replicas, int16(c.Nodes()))
		if t.Policy != "" {
			settings["cleanup.policy"] = &t.Policy
		}
		if r, failure := client.Admin().CreateTopic(ctx, t.Partitions, replicas, settings, t.Name); failure != nil {
			err = fmt.Errorf("create topic %s: %w %s", t.Name, failure, r.ErrMessage)
		} else if replicas < t.Replicas {
			logger.Warn("created a topic with fewer replicas than KAFKA_CREATE_TOPICS asks for", "topic", t.Name, "replicas", replicas)
		}
	}
	return missing, err
}
