package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Fallback holds settings that apply where flags, environment and file give none.
type Fallback struct {
	Values map[string]FallbackValue // by key, such as "bind.wal" or "kafka.num.partitions"
	// Peers apply if there are no others.
	Peers       []Peer
	PeersOrigin string
	// Insecure is added to the key of that name.
	Insecure       []string
	InsecureOrigin string
	FoundAs        FallbackValue // see Config.FoundAs
	Notes          []string      // see Config.Notes
}

// FallbackValue is a value as text, with its origin for reports and error messages.
type FallbackValue struct{ Text, Origin string }

// foundAsKey names Config.FoundAs in Source and in reports. It cannot be set like other keys.
const foundAsKey = "found_as"

// FoundAsSource returns the origin of FoundAs.
func (c *Config) FoundAsSource() Source { return c.sources[foundAsKey] }

// Isolated returns the validated configuration that consists of f and the defaults. Unlike Load, it does not read the environment.
func Isolated(f *Fallback) (*Config, error) {
	c := &Config{Kafka: map[string]string{}, sources: map[string]Source{}}
	for _, k := range keys {
		k.set(c, k.fallback)
	}
	if err := c.applyFallback(func(*Config) (*Fallback, error) { return f, nil }); err != nil {
		return nil, err
	}
	return c, c.finish(&document{})
}

// applyFallback fills in what Options.Fallback provides.
func (c *Config) applyFallback(provide func(*Config) (*Fallback, error)) error {
	if provide == nil {
		return nil
	}
	f, err := provide(c)
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(f.Values)) {
		if c.sources[name].Kind != FromDefault {
			continue
		}
		c.sources[name] = Source{Kind: FromFallback, Name: f.Values[name].Origin}
		if err := c.setText(name, f.Values[name].Text); err != nil {
			return c.where(name, err)
		}
	}
	if len(c.Peers) == 0 && len(f.Peers) > 0 {
		c.Peers, c.sources[peersKey] = f.Peers, Source{Kind: FromFallback, Name: f.PeersOrigin}
	}
	if len(f.Insecure) > 0 {
		origin := f.InsecureOrigin
		if own := c.sources["insecure"]; own.Kind != FromDefault {
			origin = own.String() + " and " + origin
		}
		c.Insecure = slices.Compact(slices.Sorted(slices.Values(slices.Concat(c.Insecure, f.Insecure))))
		c.sources["insecure"] = Source{Kind: FromFallback, Name: origin}
	}
	c.FoundAs, c.sources[foundAsKey] = f.FoundAs.Text, Source{Kind: FromFallback, Name: f.FoundAs.Origin}
	c.Notes = f.Notes
	return nil
}

// setText sets a key, or one of Kafka's settings, from text.
func (c *Config) setText(name, text string) error {
	if setting, ok := strings.CutPrefix(name, kafkaPrefix); ok {
		text, err := NormalizeBroker(setting, text)
		c.Kafka[setting] = text
		return err
	}
	i := slices.IndexFunc(keys, func(k key) bool { return k.name == name })
	if i < 0 {
		return fmt.Errorf("%w %q", ErrUnknownKey, name)
	}
	value, err := convert(text, keys[i].fallback)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	keys[i].set(c, value)
	return nil
}
