package config

import (
	"slices"
	"sync"
)

// kafkaNames returns the names of the Kafka settings that [kafka] may contain. It includes derived and refused settings, so that setting one
// of them gives a better error than "unknown key".
var kafkaNames = sync.OnceValue(func() []string {
	var names []string
	for _, s := range slices.Concat(brokerSettings, unsupportedSettings) {
		names = append(names, s.Name)
	}
	return names
})
