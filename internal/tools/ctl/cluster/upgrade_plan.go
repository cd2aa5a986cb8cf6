package cluster

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/version"
)

// upgradePlan is the order in which nodes are restarted with another release.
type upgradePlan struct {
	// MetadataVersion is the finalized one, and Latest the one that this build finalizes.
	MetadataVersion int32         `json:"metadataVersion"`
	Latest          int32         `json:"latestMetadataVersion"`
	Controller      int32         `json:"controller"`
	Restarts        []restartStep `json:"restarts"` // in order
	// Done are the nodes that already run this tool's release, while other nodes do not yet.
	Done []int32 `json:"done"`
	// Finalize is set if all nodes run the release of this tool, and it can be finalized.
	Finalize bool `json:"finalize"`
	// Settings are the stored values that take effect by finalizing.
	Settings *command.StoredSettings `json:"settings,omitempty"`
}

type restartStep struct {
	Node    int32    `json:"node"`
	Version string   `json:"version"` // that it runs now
	Role    string   `json:"role"`
	Run     []string `json:"run"`
}

// planUpgrade shows which nodes to restart in which order. Changing the controller interrupts changes to the metadata for a moment, so the
// controller is restarted last.
func planUpgrade(parent context.Context, app *cli.App, c *metaclient.Client, out *cli.Output) error {
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	s, err := c.Status(ctx)
	if err != nil {
		return err
	}
	finalized, err := c.FinalizedVersion(ctx)
	if err != nil {
		return err
	}
	p := newUpgradePlan(s, finalized, version.Version)
	p.Settings = deferredSettings(parent, app, c, finalized)
	for _, r := range p.Restarts {
		r.Run[0] = app.Connection().Add(r.Run[0])
	}
	v := cli.View{Kind: "UpgradePlan", Doc: p, Text: func(w io.Writer, _ cli.Style) error {
		_, err := io.WriteString(w, p.text()+deferredText(p.Settings)+finalizeNotice(finalized))
		return err
	}}
	for _, r := range p.Restarts {
		v.Names = append(v.Names, fmt.Sprintf("node/%d", r.Node))
	}
	return app.Print(out, v)
}

// newUpgradePlan plans the restarts of the nodes that do not yet run the given release. If no node is known to run another
// one, the plan is for the release after it.
func newUpgradePlan(s *health.Status, finalized int32, release string) *upgradePlan {
	p := &upgradePlan{MetadataVersion: finalized, Latest: metadata.LatestVersion, Controller: s.Controller, Restarts: []restartStep{}, Done: []int32{}}
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if n.Version == release {
			p.Done = append(p.Done, n.ID)
		}
	}
	if !slices.ContainsFunc(s.Nodes, func(n health.Node) bool { return n.Version != "" && n.Version != release }) {
		p.Finalize, p.Done = len(p.Done) == len(s.Nodes) && finalized < p.Latest, []int32{}
	}
	if p.Finalize {
		return p
	}
	for i := range s.Nodes {
		if n := &s.Nodes[i]; !slices.Contains(p.Done, n.ID) {
			p.Restarts = append(p.Restarts, restartStep{n.ID, n.Version, n.Role, []string{
				fmt.Sprintf("chronikctl cluster status --can-stop %d --wait", n.ID), fmt.Sprintf("stop node %d, replace its binaries, start it", n.ID)}})
		}
	}
	late := func(r restartStep) int {
		if r.Version == "" && r.Role != "controller" { // while it is down, the cluster may not be able to spare another
			return -1
		}
		return map[string]int{"voter": 1, "controller": 2}[r.Role]
	}
	slices.SortStableFunc(p.Restarts, func(a, b restartStep) int { return cmp.Compare(late(a), late(b)) })
	return p
}

func (p *upgradePlan) text() string {
	const finalize = "    chronikctl cluster upgrade --finalize\n"
	if p.Finalize {
		return fmt.Sprintf("All nodes run this release. Its new features are disabled until you finalize the upgrade (metadata.version %d -> %d):\n%s", p.MetadataVersion, p.Latest, finalize)
	}
	var b strings.Builder
	order := make([]string, len(p.Restarts))
	for i, r := range p.Restarts {
		order[i] = fmt.Sprint(r.Node)
	}
	fmt.Fprintf(&b, "order: %s", strings.Join(order, ", "))
	if p.Controller >= 0 && !slices.Contains(p.Done, p.Controller) {
		fmt.Fprintf(&b, " (%d is the controller)", p.Controller)
	}
	if len(p.Done) > 0 {
		fmt.Fprintf(&b, "; done: %s", health.IDs(p.Done))
	}
	b.WriteString("\n")
	for _, r := range p.Restarts {
		if r.Version == "" {
			fmt.Fprintf(&b, "▲ the release of node %d is unknown, so this plan may have needless restarts. Repeat it when the node answers\n", r.Node)
		}
	}
	for _, r := range p.Restarts {
		fmt.Fprintf(&b, "  node %d, which runs %s:\n    %s\n", r.Node, command.OrDash(r.Version), strings.Join(r.Run, "\n    "))
	}
	b.WriteString("Until you finalize, each node can go back to the release that it runs now, and new features are disabled. When all nodes run the new release:\n" + finalize)
	return b.String()
}
