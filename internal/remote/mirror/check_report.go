package mirror

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/reconcile"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
)

const (
	maxFindings = 50   // obstacles, and warnings
	maxNames    = 5    // in one sentence
	maxUsers    = 1000 // in a report
)

// checkReport is the result of a check. Its texts are printable.
type checkReport struct {
	// Mirror is the mirror to create if there are no obstacles: the wanted one, with what was found out about its source.
	Mirror              metadata.Mirror
	Obstacles, Warnings []string
	// Topics, Partitions, Groups and ACLs count what is copied, and Bytes is the size of one replica of it. Each may be none.
	Topics, Partitions, Groups, ACLs, Bytes int64
	// DiskPercent is how full the fullest disk is afterwards, or none.
	DiskPercent int64
	// Tiered counts the topics whose copies are tiered (X26).
	Tiered int64
	// Users need a password here.
	Users []string
	// Skipped are the topics that are not copied, followed by such settings.
	Skipped []reconcile.Skip
}

// findings collects sentences. It is safe for concurrent use.
type findings struct {
	mu    sync.Mutex
	names map[string][]string // by sentence, in which %s stands for the names if there are any
}

func (f *findings) add(format string, args ...any) { f.record(fmt.Sprintf(format, args...), nil) }

// about adds a name to the sentence that has %s in its place.
func (f *findings) about(name, sentence string) { f.record(sentence, []string{name}) }

func (f *findings) record(sentence string, names []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.names == nil {
		f.names = map[string][]string{}
	}
	f.names[sentence] = append(f.names[sentence], names...)
}

// sentences returns the findings, sorted.
func (f *findings) sentences() []string {
	var all []string
	for sentence, names := range f.names {
		if len(names) > 0 {
			sentence = strings.Replace(sentence, "%s", someNames(names), 1)
		}
		all = append(all, source.Printable(sentence))
	}
	slices.Sort(all)
	if len(all) > maxFindings {
		all = append(all[:maxFindings], fmt.Sprintf("and %d more", len(all)-maxFindings))
	}
	return all
}

func someNames(names []string) string {
	slices.Sort(names)
	names = slices.Compact(names)
	var shown []string
	for _, name := range names[:min(len(names), maxNames)] {
		shown = append(shown, fmt.Sprintf("%.120s", name))
	}
	text := strings.Join(shown, ", ")
	if len(names) > maxNames {
		text += fmt.Sprintf(" and %d more", len(names)-maxNames)
	}
	return text
}
