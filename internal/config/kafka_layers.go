package config

import (
	"slices"
	"strconv"
	"time"
)

// ValueSource is the place where the value of a Kafka setting was set. The numbers are those of Kafka's DescribeConfigs.
type ValueSource int8

// The sources, in descending precedence.
const (
	SourceGroup         ValueSource = 8 // set for the group
	SourceTopic         ValueSource = 1 // set for the topic
	SourceBroker        ValueSource = 2 // set for this broker at run time
	SourceBrokerDefault ValueSource = 3 // set for all brokers at run time
	SourceStatic        ValueSource = 4 // set when this broker was started
	SourceDefault       ValueSource = 5
)

// Layers are the explicit values from each source. All values are normalized, and each map may be nil.
type Layers struct {
	Group   map[string]string
	Topic   map[string]string
	Broker  map[string]string
	Default map[string]string
	Static  map[string]string
	// Auto are defaults that depend on the cluster, for instance on its size. They override the table's defaults.
	Auto map[string]string
}

// Value is one value of a setting and its source; Text is nil for null.
type Value struct {
	Name   string
	Text   *string
	Source ValueSource
}

// TopicValues returns all values of a topic setting, the effective one first: the topic's own, then those of the corresponding broker
// settings under their own names and in their own units, then the default unless it is null. The result is empty only if the setting has
// its default and no broker setting corresponds to it.
func TopicValues(s *Setting, l Layers) []Value {
	var values []Value
	if v, ok := l.Topic[s.Name]; ok {
		values = append(values, Value{s.Name, &v, SourceTopic})
	}
	if fixedByTiering(s, l.Topic) {
		return append(values, Value{logCleanupPolicy, s.Default, SourceDefault})
	}
	return append(values, brokerValues(s.Synonyms, l)...)
}

// BrokerValues returns all values of a broker setting, the effective one first. It is empty if the value is null.
func BrokerValues(s *Setting, l Layers) []Value {
	if len(s.Synonyms) > 0 {
		return brokerValues(s.Synonyms, l)
	}
	return brokerValues([]Synonym{{s.Name, 1}}, l)
}

// brokerValues returns the values ordered by source, then by name. Like Kafka, it includes only the default of the first name.
func brokerValues(names []Synonym, l Layers) []Value {
	var values []Value
	for _, layer := range [...]struct {
		values map[string]string
		source ValueSource
	}{{l.Broker, SourceBroker}, {l.Default, SourceBrokerDefault}, {l.Static, SourceStatic}} {
		for _, n := range names {
			if v, ok := layer.values[n.Name]; ok {
				values = append(values, Value{n.Name, &v, layer.source})
			}
		}
	}
	if len(names) > 0 {
		if v := defaultOf(names[0].Name, l); v != nil {
			values = append(values, Value{names[0].Name, v, SourceDefault})
		}
	}
	return values
}

func defaultOf(broker string, l Layers) *string {
	if v, ok := l.Auto[broker]; ok {
		return &v
	}
	if s := BrokerSetting(broker); s != nil {
		return s.Default
	}
	return nil
}

// first returns only the effective value, with its name and source; nil if there is none.
func first(names []Synonym, l *Layers) (*string, Synonym, ValueSource) {
	for _, layer := range [...]struct {
		values map[string]string
		source ValueSource
	}{{l.Broker, SourceBroker}, {l.Default, SourceBrokerDefault}, {l.Static, SourceStatic}} {
		if len(layer.values) == 0 {
			continue
		}
		for _, n := range names {
			if v, ok := layer.values[n.Name]; ok {
				return &v, n, layer.source
			}
		}
	}
	if len(names) == 0 {
		return nil, Synonym{}, SourceDefault
	}
	if v, ok := l.Auto[names[0].Name]; ok {
		return &v, names[0], SourceDefault
	}
	return nil, Synonym{}, SourceDefault
}

// Topic returns the effective value of a topic setting, in the unit of that setting, and its source. The value is never nil.
func Topic(s *Setting, l Layers) (*string, ValueSource) {
	if v, ok := l.Topic[s.Name]; ok {
		return &v, SourceTopic
	}
	if fixedByTiering(s, l.Topic) {
		return s.Default, SourceDefault
	}
	v, from, source := first(s.Synonyms, &l)
	switch {
	case v == nil:
		return s.Default, SourceDefault // never nil for topic settings
	case from.Scale == 1:
		return v, source
	}
	n, err := strconv.ParseInt(*v, 10, 64)
	if err != nil { // cannot happen: values in the layers are normalized
		return s.Default, SourceDefault
	}
	if n > 0 {
		n *= from.Scale // cannot overflow: an INT times at most 3,600,000
	}
	scaled := strconv.FormatInt(n, 10)
	return &scaled, source
}

// Broker returns the effective value of a broker setting, nil for null, and its source. It ignores synonyms.
func Broker(s *Setting, l Layers) (*string, ValueSource) {
	if v, _, source := first([]Synonym{{s.Name, 1}}, &l); v != nil {
		return v, source
	}
	return s.Default, SourceDefault
}

// TopicString returns the effective value of a topic setting, or "" if there is no such setting.
func TopicString(name string, l Layers) string {
	s := TopicSetting(name)
	if s == nil {
		return ""
	}
	v, _ := Topic(s, l)
	return *v
}

// TopicInt returns the effective number of a topic setting, or 0 if it is not a number.
func TopicInt(name string, l Layers) int64 {
	n, _ := strconv.ParseInt(TopicString(name, l), 10, 64)
	return n
}

// TopicBool returns the effective boolean of a topic setting.
func TopicBool(name string, l Layers) bool { return TopicString(name, l) == "true" }

// TopicList returns the effective list of a topic setting.
func TopicList(name string, l Layers) []string { return SplitList(TopicString(name, l)) }

// Compacts reports whether the topic's cleanup policy includes compaction.
func Compacts(l Layers) bool { return slices.Contains(TopicList(CleanupPolicy, l), "compact") }

// BrokerString returns the effective value of a broker setting, or "" for null.
func BrokerString(name string, l Layers) string {
	s := BrokerSetting(name)
	if s == nil {
		return ""
	}
	if v, _ := Broker(s, l); v != nil {
		return *v
	}
	return ""
}

// BrokerInt returns the effective number of a broker setting, or 0 for null.
func BrokerInt(name string, l Layers) int64 {
	n, _ := strconv.ParseInt(BrokerString(name, l), 10, 64)
	return n
}

// longestDuration bounds durations, so that their sum with a time does not overflow.
const longestDuration = 100 * 365 * 24 * time.Hour

// BrokerDuration returns the effective value of a broker setting in milliseconds as a duration, of at most 100 years.
func BrokerDuration(name string, l Layers) time.Duration {
	return time.Duration(min(BrokerInt(name, l), longestDuration.Milliseconds())) * time.Millisecond
}

// BrokerBool returns the effective boolean of a broker setting.
func BrokerBool(name string, l Layers) bool { return BrokerString(name, l) == "true" }
