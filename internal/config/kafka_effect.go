package config

import (
	"errors"
	"fmt"
	"os"
)

// Waits reports whether a normalized value changes something as soon as metadata.EffectiveSettingsVersion is finalized.
func (s *Setting) Waits(value string) bool { return s.Deferred != "" && value != *s.Default }

// NeedsFinalizing reports whether a normalized value may be stored in the metadata only from metadata.EffectiveSettingsVersion on, because
// earlier builds would refuse or misread it. They take an empty cleanup policy for delete.
func (s *Setting) NeedsFinalizing(value string) bool {
	return s.wasStatic || value == "" && (s.Name == CleanupPolicy || s.Name == logCleanupPolicy)
}

const logCleanupPolicy = "log." + CleanupPolicy

// ignored returns why a value from the source has no effect, as a clause, or "" if it has one.
func (s *Setting) ignored(source ValueSource) string {
	if s.clusterWide && source == SourceBroker {
		return "only the value for all brokers counts"
	}
	return s.NoEffect
}

// Warning returns what somebody who sets a normalized value must be told, or "" if it does what it says. finalized is whether the cluster
// has reached metadata.EffectiveSettingsVersion.
func (s *Setting) Warning(value string, source ValueSource, finalized bool) string {
	if why := s.ignored(source); why != "" {
		return fmt.Sprintf("%s has no effect: %s", s.Name, why)
	}
	if !finalized && s.Waits(value) {
		return fmt.Sprintf("%s has no effect until the upgrade is finalized; then %s", s.Name, s.Deferred)
	}
	return ""
}

// Warnings returns the warnings about the peers and the Kafka settings that the node is started with, the latter with their origins.
func (c *Config) Warnings(finalized bool) []string {
	var all []string
	for _, name := range c.KafkaNames() {
		if w := BrokerSetting(name).Warning(c.Kafka[name], SourceStatic, finalized); w != "" {
			all = append(all, c.where(kafkaPrefix+name, errors.New(w)).Error())
		}
	}
	variable := envName(kafkaPrefix + logCleanupPolicy)
	if v, set := os.LookupEnv(variable); set && v == "" && c.Source(kafkaPrefix+logCleanupPolicy).Kind == FromDefault {
		all = append(all, fmt.Sprintf("environment %s: an empty variable has no effect, so old records are deleted; to keep them, set it to %s",
			variable, emptyVariable))
	}
	if c.Nodes()%2 == 0 && c.founds() {
		all = append(all, fmt.Sprintf("a new node would not start: a cluster has 1, 3 or 5 founders, and there are %d peers; if the cluster exists, set cluster_id", c.Nodes()))
	}
	return all
}
