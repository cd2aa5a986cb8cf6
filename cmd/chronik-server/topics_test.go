package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

func TestFirstTopicsExistBeforeTheNodeIsHealthy(t *testing.T) {
	const variable = "KAFKA_CREATE_TOPICS=orders:6:3,state:2:1:compact"
	s := testcluster.Start(t, testcluster.Options{Args: []string{"--kafka-env"}, Env: []string{variable}})
	setenv(t, variable)
	health := func() (string, int) {
		return command(t, "health", "--kafka-env", "--data-dir", s.Dir, "--http", s.HTTP)
	}
	for range 2 { // the second start finds one topic, and creates the other again
		admin, ctx := kadm.NewClient(client(t, s)), within(t, time.Minute)
		topics, err := admin.ListTopics(ctx)
		if err != nil || len(topics["orders"].Partitions) != 6 || len(topics["state"].Partitions) != 2 {
			t.Fatal(topics, err)
		}
		if _, err := admin.DeleteTopic(ctx, "state"); err != nil {
			t.Fatal(err)
		}
		if out, code := health(); code != 0 {
			t.Fatal(out)
		}
		if err := s.Stop(); err != nil {
			t.Fatal(err)
		}
		s.Restart()
	}
	if err := os.Remove(filepath.Join(s.Dir, topicsCreated)); err != nil {
		t.Fatal(err)
	}
	if out, code := health(); code != exitFailed || !strings.Contains(out, "KAFKA_CREATE_TOPICS") {
		t.Errorf("exit code %d: %s", code, out)
	}
}
