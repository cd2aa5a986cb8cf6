package owner

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Errors of a claim, besides those of the store and of errors.go; match with errors.Is.
var (
	// ErrOwned is returned if there is nothing to claim.
	ErrOwned = errors.New("the cluster owns its store")
	// ErrClaimRefused is returned if the cluster cannot claim its store now.
	ErrClaimRefused = errors.New("cannot claim the store")
)

// Controller is the controller of this node.
type Controller interface {
	ProposeStore(ctx context.Context, what string, decide func(*metadata.Image) ([]metadata.Event, error)) (int64, error)
}

// Catalog lists the stored backups; see catalog.Inventory.
type Catalog interface {
	Stored(ctx context.Context) (backups []metadata.Backup, unreadable int, last int64, err error)
}

// Logs asks the leaders of partitions.
type Logs interface {
	Inspect(ctx context.Context, node int32, probe Probe) (Local, error)
}

// Claimer claims a prefix, on the controller's node. No backup may run meanwhile.
type Claimer struct {
	Prefix     Prefix
	Controller Controller
	Catalog    Catalog
	Logs       Logs
	// Probe fails if the store does not enforce conditional writes.
	Probe func(ctx context.Context) error
	// Drain waits until the deletes of a sweep that has checked the owner just now have arrived or never will.
	Drain func(ctx context.Context) error
	// Parallel calls do for 0 to n-1, some at a time, and returns the first error when all calls have returned.
	Parallel func(n int, do func(i int) error) error
	Random   func() uint64
	// Progress receives phrases for the user.
	Progress func(string)
}

// Choices are the user's.
type Choices struct {
	// KeepLogs lets the disks win where they differ from the store.
	KeepLogs bool
	// Losses is the most changes that may lose records.
	Losses int32
}

func (c Choices) allow(p *plan) error {
	if p.report.Losses > c.Losses {
		return fmt.Errorf("%w: records would now be lost in %d places, not in %d as planned", ErrClaimRefused, p.report.Losses, c.Losses)
	}
	return nil
}

// Plan returns what Claim would do now. It changes nothing.
func (c *Claimer) Plan(ctx context.Context, choices Choices) (chronikapi.ClaimPlan, error) {
	report, err := c.begin(ctx)
	if errors.Is(err, ErrOwned) {
		p, err := c.planOwned(ctx, report)
		return p.report, err
	} else if err != nil {
		return report, err
	}
	p, err := c.plan(ctx, report, choices)
	return p.report, err
}

// Claim makes the cluster the owner, and returns what it has done.
func (c *Claimer) Claim(ctx context.Context, choices Choices) (chronikapi.ClaimPlan, error) {
	report, err := c.begin(ctx)
	if errors.Is(err, ErrOwned) {
		return c.claimOwned(ctx, report, choices)
	} else if err == nil {
		err = c.Probe(ctx)
	}
	if err != nil {
		return report, err
	}
	seized, err := c.Prefix.Seize(ctx)
	if err != nil {
		return report, err
	}
	// Only now may the URL change: the object in a copied bucket would have let the nodes trust heads that the copy lacks.
	if err := c.commit(ctx, &metadata.StoreClaimed{URL: report.URL, TimestampMs: c.Prefix.NowMs()}); err != nil {
		return report, err
	}
	c.Progress("waiting for the last requests of other copies")
	if err := c.Drain(ctx); err != nil {
		return report, err
	}
	p, err := c.plan(ctx, report, choices)
	if err != nil {
		return p.report, err
	}
	if err := choices.allow(p); err != nil {
		return p.report, err
	}
	if err := c.adopt(ctx, p, seized); err != nil {
		return p.report, err
	}
	return p.report, c.Prefix.Settle(ctx, seized)
}

// begin returns why the cluster does not own the prefix.
func (c *Claimer) begin(ctx context.Context) (chronikapi.ClaimPlan, error) {
	report := chronikapi.ClaimPlan{Cluster: c.Prefix.ClusterID, URL: c.Prefix.Store.String()}
	if err := c.commit(ctx); err != nil { // only the controller tells a foreign object from one that is ahead
		return report, err
	}
	im := c.Prefix.Log.Image()
	if s := im.Store(); s != nil && s.URL != report.URL {
		report.FormerURL = s.URL
	}
	err := c.Prefix.Inspect(ctx)
	switch {
	case err == nil && report.FormerURL == "":
		return report, ErrOwned
	case err == nil:
		err = ErrOtherURL
	case !NeedsClaim(err):
		return report, err
	}
	if im.Restore() != nil {
		return report, fmt.Errorf("%w while a restore runs (%v); bring the store back, or restore into a new cluster", ErrClaimRefused, err)
	}
	report.Reason, report.Missing = err.Error(), errors.Is(err, ErrMissing)
	if im.Store() == nil {
		return report, c.checkRelated(ctx, im)
	}
	return report, nil
}

// checkRelated refuses a new cluster that was given the id of a lost one. A claim would restore nothing, and let that one's backups expire.
// Disks that were copied before the store was set up know one of its topics.
func (c *Claimer) checkRelated(ctx context.Context, im *metadata.Image) error {
	names, err := c.Prefix.Store.Folders(ctx, object.TopicsFolder(c.Prefix.ClusterID), mostFolders)
	if err != nil {
		return fmt.Errorf("list the stored topics: %w", err)
	}
	for _, name := range names {
		if id, err := uuid.Parse(name); err == nil && (im.TopicByID(id) != nil || im.Tombstone(id) != nil) {
			return nil
		}
	}
	backups, unreadable, _, err := c.Catalog.Stored(ctx)
	if err == nil && len(backups)+unreadable > 0 {
		return fmt.Errorf("%w, because that would delete the backups in it: %v", ErrClaimRefused, ErrUsed)
	}
	return err
}

// adopt commits the backups and heads of a plan.
func (c *Claimer) adopt(ctx context.Context, p *plan, seized Held) error {
	// A directory that was unmounted meanwhile has looked empty, and another claim may have changed what the plan saw.
	if err := c.Prefix.Holds(ctx, seized); err != nil {
		return err
	}
	if err := c.commit(ctx, p.backups); err != nil {
		return err
	}
	done := 0
	for some := range slices.Chunk(p.partitions, metadata.MaxClaimedHeads) {
		c.Progress(fmt.Sprintf("adopting partitions: %d of %d", done, len(p.partitions)))
		heads := make([]metadata.ClaimedHead, len(some))
		err := c.Parallel(len(some), func(i int) (err error) {
			heads[i], err = c.write(ctx, some[i])
			return err
		})
		if err != nil {
			return err
		}
		_, err = c.Controller.ProposeStore(ctx, "claim heads", func(im *metadata.Image) ([]metadata.Event, error) {
			if im.Store() == nil || p.im.Store() == nil || im.Store().ClaimedOffset != p.im.Store().ClaimedOffset {
				return nil, fmt.Errorf("%w: another claim has begun", ErrClaimRefused)
			}
			if err := sameTiering(p.im, im, some); err != nil {
				return nil, err
			}
			return metadata.DecideClaim(im, heads)
		})
		if err != nil {
			return err
		}
		done += len(some)
	}
	return nil
}

func (c *Claimer) commit(ctx context.Context, events ...metadata.Event) error {
	_, err := c.Controller.ProposeStore(ctx, "claim the store", func(*metadata.Image) ([]metadata.Event, error) { return events, nil })
	return err
}

// sameTiering refuses a plan if tiering has begun or ended since, which needs no store. The planned head would undo that, and bring back
// the records that were deleted meanwhile (S8).
func sameTiering(planned, now *metadata.Image, partitions []*partition) error {
	for _, p := range partitions {
		if f := p.folder; planned.Head(f.Topic, f.Partition).IsTiered() != now.Head(f.Topic, f.Partition).IsTiered() {
			return fmt.Errorf("%w: tiering of topic %s has begun or ended during the claim; repeat it", ErrClaimRefused, p.topic.Label())
		}
	}
	return nil
}
