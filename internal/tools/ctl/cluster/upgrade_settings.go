package cluster

import (
	"context"
	"fmt"
	"strings"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/tools/metaclient/logreader"
)

// deferredSettings returns the stored values that take effect when a cluster at the finalized version is finalized by this build, or nil if
// it has passed that point.
func deferredSettings(parent context.Context, app *cli.App, c *metaclient.Client, finalized int32) *command.StoredSettings {
	if finalized >= metadata.EffectiveSettingsVersion {
		return nil
	}
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	var im *metadata.Image // without it, the list says what it lacks
	if r, err := logreader.ImageAt(ctx, c, -1); err == nil && len(r.Problems) == 0 {
		im = r.Image
	}
	ctx, cancel = app.WithTimeout(parent)
	defer cancel()
	st := command.ReadStoredSettings(ctx, c, im, command.SelectDeferred)
	for i := range st.Values {
		st.Values[i].Remove = app.Connection().Add(st.Values[i].Remove)
	}
	return st
}

// deferredText lists the values under what they will do. It is empty if it is certain that there are none.
func deferredText(st *command.StoredSettings) string {
	if st == nil {
		return ""
	}
	var b strings.Builder
	if len(st.Values) > 0 {
		b.WriteString("These values are ignored now, and take effect when you finalize. Remove those that you do not want first.\n")
	}
	for i, v := range st.Values {
		if i == 0 || st.Values[i-1].Name != v.Name {
			fmt.Fprintf(&b, "  %s: %s\n", v.Name, v.Effect)
		}
		fmt.Fprintf(&b, "    %s: %s\n      remove: %s\n", cli.Printable(v.Where()), cli.Printable(v.Assignment()), v.Remove)
	}
	if len(st.Gaps) > 0 {
		b.WriteString("The list of values that take effect when you finalize is partial. It leaves out:\n")
		for _, gap := range st.Gaps {
			fmt.Fprintf(&b, "  %s\n", cli.Printable(gap))
		}
	}
	return b.String()
}

// finalizeNotice says which commands change when a cluster of this metadata.version is finalized.
func finalizeNotice(finalized int32) (text string) {
	if finalized < metadata.RepairVersion {
		text += "After finalizing, leaders repair damaged ranges from other replicas, and partition discard-damage can give up a range that none has.\n"
	}
	if finalized < metadata.LossVersion {
		text += "Check your scripts: cluster rollback then needs --allow-data-loss to lower min.compaction.lag.ms, max.compaction.lag.ms or delete.retention.ms,\n" +
			"or a min.cleanable.dirty.ratio of 1.\n"
	}
	return text
}
