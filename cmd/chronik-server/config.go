package main

import (
	"fmt"
	"io"
	"os"
	"strconv"

	"github.com/spf13/pflag"
	"golang.org/x/sys/unix"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/config/kafkaenv"
	"github.com/chronik-io/chronik/internal/config/rendezvous"
	"github.com/chronik-io/chronik/internal/security/clientconfig"
)

// The flag and the variable that make a command read the variables of Kafka's images.
const (
	kafkaEnvFlag     = "kafka-env"
	kafkaEnvVariable = "CHRONIK_READ_KAFKA_ENV"
)

func registerKafkaEnv(flags *pflag.FlagSet) {
	flags.Bool(kafkaEnvFlag, false, "also read the KAFKA_ variables of Kafka's container images; or set "+kafkaEnvVariable+"=true")
}

// readsKafkaEnv reports whether the flag, or else the variable, asks for the variables of Kafka's images. flags may be nil.
func readsKafkaEnv(flags *pflag.FlagSet) (bool, error) {
	if flags != nil && flags.Changed(kafkaEnvFlag) {
		return flags.GetBool(kafkaEnvFlag)
	}
	text := os.Getenv(kafkaEnvVariable)
	on, err := strconv.ParseBool(text)
	if err != nil && text != "" {
		return false, fmt.Errorf("environment %s: %w: %q is neither true nor false", kafkaEnvVariable, config.ErrInvalidValue, text)
	}
	return on, nil
}

// loadConfig returns the configuration from all sources, or a usageError.
func loadConfig(file string, flags *pflag.FlagSet) (*config.Config, error) {
	return loadBroker(file, flags, nil)
}

// loadBroker is loadConfig, and also fills in b if the node names a ZooKeeper. It does not contact ZooKeeper.
func loadBroker(file string, flags *pflag.FlagSet, b *rendezvous.Broker) (*config.Config, error) {
	kafka, err := readsKafkaEnv(flags)
	if err != nil {
		return nil, usageError{err}
	}
	o := config.Options{File: file, Flags: flags}
	if kafka {
		o.Fallback = func(own *config.Config) (*config.Fallback, error) { return translateKafkaEnv(own, b) }
	}
	c, err := config.Load(o)
	if err == nil && kafka {
		err = kafkaenv.CheckFiles(c.DataDir)
	}
	if err != nil {
		return nil, usageError{err}
	}
	return c, nil
}

func translateKafkaEnv(own *config.Config, b *rendezvous.Broker) (*config.Fallback, error) {
	hostname, err := os.Hostname()
	if err != nil {
		return nil, fmt.Errorf("read the host name: %w", err)
	}
	return kafkaenv.Translate(kafkaenv.Container{Environ: os.Environ(), Hostname: hostname, Broker: b, Files: os.DirFS("/"), ParseProperties: clientconfig.Properties,
		Writable: func(dir string) bool { return unix.Access(dir, unix.W_OK|unix.X_OK) == nil }}, own)
}

// warnOfEmptyFile prints the warning of a command that has read a file without settings.
func warnOfEmptyFile(stderr io.Writer, c *config.Config) {
	if w := c.FileWarning(); w != "" {
		fmt.Fprintln(stderr, "warning:", w)
	}
}
