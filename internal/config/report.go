package config

import (
	"fmt"
	"io"
	"text/tabwriter"
)

// Report writes a table of all settings with their values and origins.
func (c *Config) Report(w io.Writer) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, k := range keys {
		value := k.get(c)
		if value == "" {
			value = "-"
		}
		fmt.Fprintf(t, "%s\t%s\t%s\n", k.name, value, c.Source(k.name))
	}
	if c.FoundAs != "" {
		fmt.Fprintf(t, "id of a new cluster\t%s\t%s\n", c.FoundAs, c.FoundAsSource())
	}
	for _, p := range c.Peers {
		fmt.Fprintf(t, "peer %d\tkafka %s, wal %s, raft %s\t%s\n", p.ID, p.Kafka, p.WAL, p.Raft, c.peersOrigin())
	}
	for _, name := range c.KafkaNames() {
		fmt.Fprintf(t, "%s%s\t%s\t%s\n", kafkaPrefix, name, c.Kafka[name], c.Source(kafkaPrefix+name))
	}
	return t.Flush()
}

// peersOrigin returns the origin of the peers, or "" for the file.
func (c *Config) peersOrigin() string {
	if s := c.Source(peersKey); s.Kind != FromDefault {
		return s.String()
	}
	return ""
}
