package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/reconcile"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
)

// check examines a source before its mirror is created, and reports all obstacles at once (X1). Its parts run concurrently; each sets other
// fields of the report.
//
//  1. It changes nothing, here or on the source.
//  2. It ends within checkTimeout, whatever the size of the source. What it could not check is an obstacle or a warning.
//  3. Nodes exchange no secret, and nothing that is derived from one.
//  4. The report is bounded: a finding about many topics is one sentence, which names a few.
type check struct {
	*Director
	im     *metadata.Image
	client *source.Client
	report checkReport
	wanted *metadata.Mirror // not changed while the parts run
	// compacted has the names of such topics. Only checkTopics and what it calls use it.
	compacted map[string]bool

	obstacles, warnings findings
}

// checkSource runs on the controller. wanted has the name, the patterns, the start, whether ACLs are copied, and the addresses unless they are
// in a login file. The error is that of ctx, or says that this node is not the controller; everything else is in the report.
func (d *Director) checkSource(ctx context.Context, wanted metadata.Mirror) (checkReport, error) {
	k := &check{Director: d, im: d.image(), wanted: &wanted,
		report: checkReport{Mirror: wanted, Topics: none, Partitions: none, Groups: none, ACLs: none, Bytes: none, DiskPercent: none}}
	bounded, cancel := context.WithTimeout(ctx, d.checkTimeout)
	defer cancel()
	err := k.run(bounded)
	if err == nil {
		err = k.validate(ctx) // again, with what the source has added
	}
	if err = cmp.Or(ctx.Err(), err); err != nil {
		return checkReport{}, err
	}
	k.report.Obstacles, k.report.Warnings = k.obstacles.sentences(), k.warnings.sentences()
	return k.report, nil
}

// validate asks the controller whether it would create the mirror.
func (k *check) validate(ctx context.Context) error {
	m := k.report.Mirror
	if len(m.Bootstrap) == 0 { // that is an obstacle already
		return nil
	}
	_, err := k.o.Controller.CreateMirror(ctx, m, true)
	return k.refusal(err)
}

// refusal makes a refusal of the controller an obstacle, and returns other errors.
func (k *check) refusal(err error) error {
	if r, refused := errors.AsType[*controller.Refusal](err); refused {
		k.obstacles.add("%s", r.Message)
		return nil
	}
	return err
}

func (k *check) run(ctx context.Context) error {
	spec, err := k.o.Sources.Resolve(k.wanted.Name, k.wanted.Bootstrap)
	if err != nil {
		k.obstacles.add("%v", err)
		k.report.Mirror.Bootstrap = nil
		return nil
	}
	m := &k.report.Mirror
	if m.Bootstrap, m.Login = spec.Bootstrap, spec.Login; m.Check() != nil {
		return nil // validate names it
	}
	k.client = k.o.Sources.Open(spec)
	defer k.client.Close()
	listing, err := k.client.AllTopics(ctx)
	if err != nil {
		k.obstacles.add("node %d cannot read the source: %v", k.o.NodeID, err)
		return nil
	}
	if m.SourceClusterID, spec.ClusterID = listing.ID, listing.ID; listing.ID == k.im.Cluster().ID {
		return nil // validate names it
	}
	if same := k.im.Mirror(m.Name); same != nil && same.SourceClusterID == listing.ID {
		k.obstacles.add("mirror %s already exists, and copies this source; for other topics, create a second mirror with --name and --topics", m.Name)
		m.Bootstrap = nil
		return nil
	}
	k.checkHosted(listing.ID)
	var wg sync.WaitGroup
	var acls reconcile.Report
	wg.Go(func() { k.checkNodes(ctx, spec) })
	wg.Go(func() { k.checkGroups(ctx) })
	wg.Go(func() { acls = k.checkAccess(ctx, listing) })
	skipped, err := k.checkTopics(ctx, listing)
	wg.Wait()
	k.report.Skipped = slices.Concat(skipped.Topics, skipped.Settings)
	for _, difference := range acls.ACLs {
		k.warnings.about(difference, "some ACLs are not copied: %s")
	}
	if skipped.Unlisted > 0 {
		k.warnings.add("%d more topics and settings are skipped", skipped.Unlisted)
	}
	if ctx.Err() != nil && err != nil {
		k.obstacles.add("the check took longer than %s: choose fewer topics with --topics", k.checkTimeout)
		return nil
	}
	return err
}

// checkPatterns warns of the patterns of a flag that match no name. A typo would otherwise show only after the cut-over.
func (k *check) checkPatterns(flag string, patterns, names []string) {
	for _, p := range patterns {
		one := metadata.Mirror{Groups: []string{strings.TrimPrefix(p, "!")}} // topics are matched in the same way
		if !slices.ContainsFunc(names, one.SelectsGroup) {
			k.warnings.about(p, "patterns of "+flag+" match nothing on the source (they are not regular expressions): %s")
		}
	}
}

// failed makes an error about one topic or group an obstacle. A missing right becomes one sentence for all that lack it.
func (k *check) failed(name string, err error) {
	if e, ok := errors.AsType[*source.Error](err); ok && e.Kind == source.Denied {
		k.obstacles.about(name, "the source denies access: allow the mirror's login "+e.Right+" %s")
	} else {
		k.obstacles.add("%v", err)
	}
}

func plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
