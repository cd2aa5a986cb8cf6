package main

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestHealthGetsTheVariablesOfTheScript(t *testing.T) {
	file := filepath.Join(t.TempDir(), "environ")
	const exported = "A://a:1,\nB://b=2"
	t.Setenv("KAFKA_LISTENERS", exported)
	if err := restoreEnv(file); err != nil || os.Getenv("KAFKA_LISTENERS") != exported {
		t.Fatalf("without a file, the variables have changed: %v", err)
	}
	if err := saveEnv(file); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file is not private: %v, %v", info, err)
	}
	t.Setenv("KAFKA_LISTENERS", "of the container")
	t.Setenv("KAFKA_UNSET_BY_THE_SCRIPT", "1")
	if err := restoreEnv(file); err != nil {
		t.Fatal(err)
	}
	if got := os.Getenv("KAFKA_LISTENERS") + os.Getenv("KAFKA_UNSET_BY_THE_SCRIPT"); got != exported {
		t.Errorf("restored %q, want %q", got, exported)
	}
	if restoreEnv(filepath.Dir(file)) == nil {
		t.Error("an unreadable file was ignored")
	}
}

func TestKafkasLinesOnlyAfterAScript(t *testing.T) {
	defer func(name string) { os.Args[0] = name }(os.Args[0])
	for name, want := range map[string]int{"chronik-server": 0, scriptName: 1} {
		os.Args[0] = name
		var log bytes.Buffer
		logKafkaStarted(slog.New(slog.NewTextHandler(&log, nil)), 7)
		for _, line := range []string{"Transitioning from RECOVERY to RUNNING", "[KafkaServer id=7] started", "Kafka Server started"} {
			if got := strings.Count(log.String(), line); got != want {
				t.Errorf("%s logs %q %d times, want %d", name, line, got, want)
			}
		}
	}
}
