package config

import (
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
	"github.com/spf13/viper"

	"github.com/chronik-io/chronik/internal/textfile"
)

// Options are the sources that Load reads besides the environment.
type Options struct {
	File  string         // path of a TOML file; "" for none
	Flags *pflag.FlagSet // flags registered by RegisterFlags; nil for none
	// Fallback provides settings of the lowest precedence; nil for none. It gets those of the other sources, not yet validated.
	Fallback func(*Config) (*Fallback, error)
}

// RegisterFlags adds the server's flags to a command.
func RegisterFlags(fs *pflag.FlagSet) {
	for _, k := range keys {
		if k.flag == "" {
			continue
		}
		switch d := k.fallback.(type) {
		case int:
			fs.Int(k.flag, d, k.doc)
		case string:
			fs.String(k.flag, d, k.doc)
		}
	}
}

// Load reads and validates the configuration. Every error names the place of the wrong value and suggests a correction.
func Load(o Options) (*Config, error) {
	doc := &document{values: map[string]any{}}
	if o.File != "" {
		text, err := readFile(o.File)
		if err != nil {
			return nil, err
		}
		if doc, err = parseDocument(o.File, text); err != nil {
			return nil, err
		}
	}
	if err := checkNames(doc); err != nil {
		return nil, err
	}
	if err := checkEnvironment(os.Environ()); err != nil {
		return nil, err
	}
	v, err := layers(doc, o.Flags)
	if err != nil {
		return nil, err
	}
	c := &Config{File: o.File, Kafka: map[string]string{}, sources: map[string]Source{}}
	c.emptyFile = o.File != "" && len(doc.values) == 0
	for _, k := range keys {
		c.sources[k.name] = sourceOf(k.name, k.flag, doc, o.Flags)
		value, err := k.parse(v.Get(k.name))
		if err != nil {
			return nil, c.where(k.name, fmt.Errorf("%s: %w", k.name, err))
		}
		k.set(c, value)
	}
	if err := c.loadKafka(v, doc); err != nil {
		return nil, err
	}
	if err := c.loadPeers(doc); err != nil {
		return nil, err
	}
	if err := c.applyFallback(o.Fallback); err != nil {
		return nil, err
	}
	return c, c.finish(doc)
}

// FileWarning returns a warning if the file has no settings, and otherwise "". Such a file is valid, but the
// command that should have written it may have failed.
func (c *Config) FileWarning() string {
	if !c.emptyFile {
		return ""
	}
	return c.File + " has no settings, so only flags, variables and defaults apply"
}

// parse converts a value from any source to the type of the key.
func (k key) parse(value any) (any, error) {
	if n, ok := value.(int64); ok && strings.HasPrefix(k.name, storePrefix) && (strings.HasSuffix(k.name, "_interval") || strings.HasSuffix(k.name, "_retention")) {
		return strconv.FormatInt(n, 10), nil // a duration: 0 needs no quotes, and other numbers get the error that lists the units
	}
	if text, ok := value.(string); ok {
		var err error
		if value, err = withoutUnit(k.name, text); err != nil {
			return nil, err
		}
	}
	if k.name != "node_id" {
		return convert(value, k.fallback)
	}
	value, err := resolveNodeID(value, os.Hostname)
	if err != nil {
		return nil, err
	}
	id, err := convertID(value)
	return int(id), err
}

func convertID(value any) (int32, error) {
	n, err := convert(value, 0)
	if err != nil {
		return 0, err
	}
	if n.(int) < 0 || n.(int) > math.MaxInt32 {
		return 0, fmt.Errorf("%w: %d", ErrInvalidValue, n)
	}
	return int32(n.(int)), nil
}

func readFile(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("read configuration: %w", err)
	}
	if info.Size() > maxFileBytes {
		return nil, fmt.Errorf("read configuration %s: %w: %d bytes, at most %d", path, ErrInvalidValue, info.Size(), maxFileBytes)
	}
	text, err := textfile.Read(path)
	if err != nil {
		return nil, fmt.Errorf("read configuration: %w", err)
	}
	return text, nil
}

// layers passes defaults, file, environment and flags to viper, which implements their precedence. Viper must not nest the keys, because
// Kafka's names contain dots.
func layers(doc *document, flags *pflag.FlagSet) (*viper.Viper, error) {
	v := viper.NewWithOptions(viper.KeyDelimiter("::"))
	for _, k := range keys {
		v.SetDefault(k.name, k.fallback)
		if err := v.BindEnv(k.name, envName(k.name)); err != nil {
			return nil, fmt.Errorf("bind environment of %s: %w", k.name, err)
		}
		if flags == nil || k.flag == "" {
			continue
		}
		if f := flags.Lookup(k.flag); f != nil {
			if err := v.BindPFlag(k.name, f); err != nil {
				return nil, fmt.Errorf("bind flag --%s: %w", k.flag, err)
			}
		}
	}
	for _, name := range kafkaNames() {
		if err := v.BindEnv(kafkaPrefix+name, envName(kafkaPrefix+name)); err != nil {
			return nil, fmt.Errorf("bind environment of %s: %w", name, err)
		}
	}
	if err := v.MergeConfigMap(doc.values); err != nil {
		return nil, fmt.Errorf("read configuration %s: %w", doc.path, err)
	}
	return v, nil
}

func sourceOf(name, flag string, doc *document, flags *pflag.FlagSet) Source {
	if flags != nil && flag != "" {
		if f := flags.Lookup(flag); f != nil && f.Changed {
			return Source{Kind: FromFlag, Name: flag}
		}
	}
	if os.Getenv(envName(name)) != "" {
		return Source{Kind: FromEnv, Name: envName(name)}
	}
	if line := doc.line(name); line > 0 {
		return Source{Kind: FromFile, Line: line}
	}
	return Source{}
}

// convert converts a value to the type of like. It is strict: text is accepted as a number only from the environment and from flags,
// where every value is text.
func convert(v, like any) (any, error) {
	switch like.(type) {
	case int:
		switch v := v.(type) {
		case int:
			return v, nil
		case int64:
			return int(v), nil
		case string:
			n, err := strconv.Atoi(strings.TrimSpace(v))
			if err != nil {
				return nil, fmt.Errorf("%w: %q is not a number", ErrInvalidValue, v)
			}
			return n, nil
		}
		return nil, fmt.Errorf("%w: %v is not a whole number", ErrInvalidValue, v)
	case bool:
		return convertBool(v)
	case []string:
		return convertList(v)
	default:
		if s, ok := v.(string); ok {
			return strings.TrimSpace(s), nil
		}
		return nil, fmt.Errorf("%w: %v is not a quoted string", ErrInvalidValue, v)
	}
}

func convertBool(v any) (bool, error) {
	switch strings.ToLower(strings.TrimSpace(fmt.Sprint(v))) {
	case "true":
		return true, nil
	case "false":
		return false, nil
	}
	return false, fmt.Errorf("%w: %q is neither true nor false", ErrInvalidValue, fmt.Sprint(v))
}

func convertList(v any) ([]string, error) {
	var list []string
	switch v := v.(type) {
	case []string:
		return v, nil
	case string:
		for s := range strings.SplitSeq(v, ",") {
			if s = strings.TrimSpace(s); s != "" {
				list = append(list, s)
			}
		}
		return list, nil
	case []any:
		for _, e := range v {
			s, ok := e.(string)
			if !ok {
				return nil, fmt.Errorf("%w: %v is not a quoted string", ErrInvalidValue, e)
			}
			list = append(list, s)
		}
		return list, nil
	}
	return nil, fmt.Errorf("%w: %v is not a list", ErrInvalidValue, v)
}

// loadKafka collects the explicitly set Kafka settings, as strings like in Kafka's own properties file.
func (c *Config) loadKafka(v *viper.Viper, doc *document) error {
	for _, name := range kafkaNames() {
		full := kafkaPrefix + name
		source := sourceOf(full, "", doc, nil)
		if source.Kind == FromDefault {
			continue
		}
		c.sources[full] = source
		text, err := propertyText(name, v.Get(full))
		if err != nil {
			return c.where(full, fmt.Errorf("%s: %w", name, err))
		}
		if source.Kind == FromEnv && text == emptyVariable {
			text = ""
		}
		text, notSize := withoutUnit(name, text) // a setting without effect may have any value
		if text, err = NormalizeBroker(name, text); err != nil {
			if notSize != nil {
				err = fmt.Errorf("%s: %w", name, notSize)
			}
			return c.where(full, err)
		}
		c.Kafka[name] = text
	}
	return nil
}

// propertyText formats a TOML value like a properties file.
func propertyText(name string, v any) (string, error) {
	switch v := v.(type) {
	case string:
		return strings.TrimSpace(v), nil
	case bool, int, int64, float64:
		return fmt.Sprint(v), nil
	case []any:
		parts := make([]string, 0, len(v))
		for _, e := range v {
			p, err := propertyText(name, e)
			if err != nil {
				return "", err
			}
			parts = append(parts, p)
		}
		if name == SuperUsers { // principals may contain commas
			return strings.Join(parts, ";"), nil
		}
		return strings.Join(parts, ","), nil
	}
	return "", fmt.Errorf("%w: %v", ErrInvalidValue, v)
}

// where adds the origin of a key's value to an error.
func (c *Config) where(name string, err error) error {
	switch s := c.sources[name]; s.Kind {
	case FromFile:
		return fmt.Errorf("%s:%d: %w", c.File, s.Line, err)
	case FromDefault:
		return err
	default:
		return fmt.Errorf("%s: %w", s, err)
	}
}

// KafkaNames returns the names of the explicitly set Kafka settings, sorted.
func (c *Config) KafkaNames() []string { return slices.Sorted(maps.Keys(c.Kafka)) }
