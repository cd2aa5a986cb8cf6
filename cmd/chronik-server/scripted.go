package main

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
)

// scriptName is the name under which the image's start scripts execute this program.
const scriptName = "kafka-server-start"

// scriptEnvFile holds the variables of a node that a script has started. Only the image has its directory.
const scriptEnvFile = "/run/kafka/environ"

func startedByScript() bool { return filepath.Base(os.Args[0]) == scriptName }

// shareScriptEnv passes the variables of a node that a script has started on to later commands in its container. A health check gets only
// the container's variables, which may be incomplete or describe other ports.
func shareScriptEnv(args []string) error {
	switch {
	case startedByScript():
		if err := saveEnv(scriptEnvFile); err != nil { // the root file system may be read-only
			fmt.Fprintln(os.Stderr, "warning: the health check will not see variables that the start script has set:", err)
		}
	case len(args) > 0 && args[0] == "health":
		return restoreEnv(scriptEnvFile)
	}
	return nil
}

// saveEnv replaces file atomically. Only its owner can read it, because variables may hold passwords.
func saveEnv(file string) error {
	if err := os.WriteFile(file+".new", []byte(strings.Join(os.Environ(), "\x00")), 0o600); err != nil {
		return err
	}
	return os.Rename(file+".new", file)
}

// restoreEnv replaces the variables of this process with those in file, if it exists.
func restoreEnv(file string) error {
	saved, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the variables of the node: %w", err)
	}
	os.Clearenv()
	for entry := range strings.SplitSeq(string(saved), "\x00") {
		if name, value, _ := strings.Cut(entry, "="); name != "" {
			if err := os.Setenv(name, value); err != nil {
				return fmt.Errorf("%s: %w", file, err)
			}
		}
	}
	return nil
}

// logKafkaStarted logs the lines of Kafka that Testcontainers waits for, if a script has started the node.
func logKafkaStarted(logger *slog.Logger, nodeID int32) {
	if startedByScript() {
		logger.Info("ready, in Kafka's words", "lines", fmt.Sprintf("Transitioning from RECOVERY to RUNNING; [KafkaServer id=%d] started; Kafka Server started", nodeID))
	}
}
