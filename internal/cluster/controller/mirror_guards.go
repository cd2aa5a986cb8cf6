package controller

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// refuseReadOnly refuses a change to a read-only mirror topic (X3). what is the part of the topic that the request would change.
func refuseReadOnly(im *metadata.Image, t *metadata.Topic, what string) error {
	remedy := "Change it on the source, or promote the topic first."
	switch {
	case !t.AwaitsCutOver():
		remedy = "Its cut-over is in progress; try again when it is writable."
	case im.MirrorOf(t) == nil || !t.HasSourceName():
		remedy = "Fail over to make the topic writable."
	}
	return refuse(ErrMirrorReadOnly, "Topic %s is a read-only copy by mirror %s, so %s cannot be changed here. %s", t.Name, t.Mirror.MirrorName, what, remedy)
}

// checkCopiedSettings refuses a user's change to a topic if it concerns a setting that a mirror copies (X3). ev is nil for no change.
func checkCopiedSettings(im *metadata.Image, t *metadata.Topic, ev *metadata.ConfigChanged) error {
	if ev == nil || !t.ReadOnly() {
		return nil
	}
	for _, name := range append(slices.Sorted(maps.Keys(ev.Set)), ev.Remove...) {
		if metadata.IsCopiedSetting(name) {
			return refuseReadOnly(im, t, name)
		}
	}
	return nil
}

// checkUnreserved refuses a name under which a mirror other than the given one, which may be zero, is about to create a topic again.
func checkUnreserved(im *metadata.Image, name string, mirror uuid.UUID) error {
	for _, m := range im.Mirrors() {
		if mark := im.MirrorMark(m.ID, name); mark != nil && mark.Recopy && m.ID != mirror {
			return refuse(ErrMirrorReadOnly, "The name %s is reserved for mirror %s, which copies this topic again.", name, m.Name)
		}
	}
	return nil
}

// checkAutoCreation refuses to create a topic automatically that a mirror would copy if the source had it. A consumer that asks for a new
// topic of the source before the mirror has seen it would otherwise take the name, and read an empty topic forever. Clients retry after
// ErrUnknownTopic. After the mirror's first cut-over applications run here, and namesOnSources takes over.
func checkAutoCreation(im *metadata.Image, name string) error {
	if checkNotRestored(im, name) != nil {
		return refuse(ErrUnknownTopic, "Topic %s is not created automatically, because it is being restored from a backup.", name)
	}
	if im.WholeRestore() != nil && !isCoordinatorTopic(im, name) && im.ClientTopic(name) == nil { // S17
		return refuse(ErrUnknownTopic, "Topic %s is not created automatically while the cluster is being restored from a backup.", name)
	}
	for _, m := range im.Mirrors() {
		if m.CutOverMs == 0 && wouldCopy(im, m, name) {
			return refuse(ErrUnknownTopic, "Topic %s is not created automatically, because mirror %s selects this name. Create it on the source, "+
				"or explicitly here.", name, m.Name)
		}
	}
	return nil
}

func wouldCopy(im *metadata.Image, m *metadata.Mirror, name string) bool {
	return m.SelectsTopic(name) && !im.MirrorExcludes(m.ID, name) && im.ClientTopic(name) == nil
}

// SourceQuestion returns those of the names that a mirror's source has. It limits its own time.
type SourceQuestion func(ctx context.Context, m *metadata.Mirror, names []string) []string

// AskSourcesWith sets how automatic creation asks the sources of mirrors (X21).
func (ms *Mirrors) AskSourcesWith(ask SourceQuestion) { ms.ask.Store(&ask) }

// namesOnSources returns refusals for the names that mirrors between their first and last cut-over are about to copy (X21). It waits for
// their sources, so it must not run in a proposal.
func (ms *Mirrors) namesOnSources(ctx context.Context, im *metadata.Image, names []string) map[string]error {
	ask, refusals := ms.ask.Load(), map[string]error{}
	var mu sync.Mutex // guards refusals
	var wg sync.WaitGroup
	for _, m := range im.Mirrors() {
		wanted := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !wouldCopy(im, m, name) })
		if ask == nil || m.CutOverMs == 0 || len(wanted) == 0 || !slices.ContainsFunc(slices.Collect(im.MirrorTopics(m.ID)), (*metadata.Topic).AwaitsCutOver) {
			continue
		}
		wg.Go(func() {
			found := (*ask)(ctx, m, wanted)
			mu.Lock()
			defer mu.Unlock()
			for _, name := range found {
				refusals[name] = refuse(ErrUnknownTopic, "Topic %s is not created automatically, because mirror %s is about to copy it.", name, m.Name)
			}
		})
	}
	wg.Wait()
	return refusals
}
