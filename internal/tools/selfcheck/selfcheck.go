package selfcheck

import (
	"context"
	"encoding/hex"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/survey"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

const (
	// catchUpWithin is how long the node waits for metadata that another node already has.
	catchUpWithin = time.Second
	catchUpPause  = 20 * time.Millisecond
)

// check is one survey.
type check struct {
	cluster survey.Cluster
	image   *metadata.Image
	facts   *health.Facts
	reports []report      // of the nodes in service, by id
	unread  []health.Code // their facts could not be read
}

// report is a node's answer about its state.
type report struct {
	*survey.Answer
	info *chronikapi.NodeInfoResponse
}

// Judge is the survey.Judge of a node.
func Judge(ctx context.Context, cluster survey.Cluster) survey.Verdict {
	c := &check{cluster: cluster}
	c.reports = c.askStates(ctx, inService(cluster.Image()))
	if len(c.reports) == 0 || !c.catchUp(ctx) {
		return survey.NoVerdict()
	}
	c.collectFacts()
	c.askWitnesses(ctx)
	c.confirmLinks(ctx)
	c.compareHashes(ctx)
	c.readOperations(ctx)
	c.readMirrors(ctx)
	c.readStore(ctx)
	c.readTrash(ctx)
	if ctx.Err() != nil { // nodes have not had their time to answer
		return survey.NoVerdict()
	}
	c.facts.RequireAnswers()
	return verdictOf(health.Judge(c.facts), len(c.reports), c.unread)
}

func inService(im *metadata.Image) (ids []int32) {
	for b := range im.Brokers() {
		if !b.Fenced {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// ask puts a question to some nodes at once, and returns the answers that arrive in the time that chronikctl status gives a node.
func (c *check) ask(ctx context.Context, q survey.Question, nodes ...int32) map[int32]*survey.Answer {
	ctx, cancel := context.WithTimeout(ctx, metaclient.NodeProbeTimeout)
	defer cancel()
	answers := map[int32]*survey.Answer{}
	var mu sync.Mutex // guards answers
	var wg sync.WaitGroup
	for _, id := range nodes {
		wg.Go(func() {
			if a, err := c.cluster.Ask(ctx, id, q); err == nil {
				mu.Lock()
				defer mu.Unlock()
				answers[id] = a
			}
		})
	}
	wg.Wait()
	return answers
}

func (c *check) askStates(ctx context.Context, nodes []int32) (all []report) {
	answers := c.ask(ctx, survey.Question{Subject: survey.State}, nodes...)
	for _, id := range slices.Sorted(maps.Keys(answers)) {
		r := report{answers[id], &chronikapi.NodeInfoResponse{}}
		r.info.SetVersion(survey.InfoVersion)
		if r.info.ReadFrom(r.Info) == nil && r.info.NodeID == id {
			all = append(all, r)
		}
	}
	return all
}

// askAgain returns fresh states of the nodes that have answered.
func (c *check) askAgain(ctx context.Context) []*chronikapi.NodeInfoResponse {
	return infos(c.askStates(ctx, c.answering()))
}

func (c *check) answering() (ids []int32) {
	for _, r := range c.reports {
		ids = append(ids, r.info.NodeID)
	}
	return ids
}

func infos(reports []report) (all []*chronikapi.NodeInfoResponse) {
	for _, r := range reports {
		all = append(all, r.info)
	}
	return all
}

// catchUp sets the image, and reports whether it is as recent as that of every node that has answered.
func (c *check) catchUp(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, catchUpWithin)
	defer cancel()
	for newest := c.newest().info.ImageOffset; ; {
		if c.image = c.cluster.Image(); c.image.Offset() >= newest {
			return true
		}
		if pause.For(ctx, catchUpPause) != nil {
			return false
		}
	}
}

// askWitnesses asks again if a node has not answered: it may have stopped since the others last heard from it.
func (c *check) askWitnesses(ctx context.Context) {
	c.facts.Witnesses = infos(c.reports)
	answering := c.answering()
	if slices.ContainsFunc(inService(c.image), func(id int32) bool { return !slices.Contains(answering, id) }) {
		c.facts.Witnesses = c.askAgain(ctx)
	}
}

// confirmLinks asks again if a link seems broken, after the nodes have had time to reconnect.
func (c *check) confirmLinks(ctx context.Context) {
	if c.facts.SuspectsLinks() && pause.For(ctx, metaclient.RedialWithin) == nil {
		c.facts.Later = c.askAgain(ctx)
	}
}

// compareHashes reads the hashes of the last metadata entry that all nodes have applied.
func (c *check) compareHashes(ctx context.Context) {
	at := int64(math.MaxInt64)
	for _, r := range c.reports {
		at = min(at, r.info.Applied-1)
	}
	for id, a := range c.ask(ctx, survey.Question{Subject: survey.Entry, Offset: at}, c.answering()...) {
		if n := c.facts.Nodes[id]; n != nil && len(a.EntryHash) > 0 {
			n.HashOffset, n.EntryHash = at, hex.EncodeToString(a.EntryHash)
		}
	}
}

// askController returns nil if there is no controller that answers.
func (c *check) askController(ctx context.Context, subject survey.Subject) *survey.Answer {
	id := c.facts.Controller
	if !slices.Contains(c.answering(), id) {
		return nil
	}
	return c.ask(ctx, survey.Question{Subject: subject}, id)[id]
}

// readOperations reads the progress of operations, if one is running. The image has those that have ended.
func (c *check) readOperations(ctx context.Context) {
	if !slices.ContainsFunc(c.image.Operations(), func(o *metadata.Operation) bool { return o.State == metadata.OperationRunning }) {
		for _, o := range c.image.Operations() {
			c.facts.Operations = append(c.facts.Operations, health.Operation{ID: o.ID, Kind: string(o.Kind), Node: o.Node, State: string(o.State), Detail: o.Detail})
		}
		return
	}
	var resp chronikapi.DescribeOperationsResponse
	if a := c.askController(ctx, survey.Operations); a == nil || resp.ReadFrom(a.Operations) != nil {
		c.unread = append(c.unread, health.OperationBlocked, health.OperationStalled, health.NodeHealed)
		return
	}
	for i := range resp.Operations {
		c.facts.Operations = append(c.facts.Operations, health.NewOperation(&resp.Operations[i], resp.NowMs))
	}
}

// readStore reads the state of the store, if a node has one. All nodes ask the controller, which keeps its answer for a while.
func (c *check) readStore(ctx context.Context) {
	if !slices.ContainsFunc(c.reports, func(r report) bool { return r.info.Store }) {
		return
	}
	var resp chronikapi.DescribeStoreResponse
	if a := c.askController(ctx, survey.Store); a == nil || resp.ReadFrom(a.Store) != nil {
		c.unread = append(c.unread, storeCodes...)
		return
	}
	c.facts.Store = &health.Store{StoreStatus: resp.Store}
}

// readMirrors reads the state of the mirrors, if there is one.
func (c *check) readMirrors(ctx context.Context) {
	needed := len(c.image.Mirrors()) > 0
	for t := range c.image.ClientTopics() {
		needed = needed || t.ReadOnly() // its mirror may be gone (X17)
	}
	if !needed {
		return
	}
	var resp chronikapi.DescribeMirrorsResponse
	if a := c.askController(ctx, survey.Mirrors); a == nil || resp.ReadFrom(a.Mirrors) != nil {
		c.unread = append(c.unread, mirrorCodes...)
		return
	}
	c.facts.Mirrors = health.NewMirrors(resp.Mirrors)
}

// readTrash reads the size of the trash, if a disk is nearly full.
func (c *check) readTrash(ctx context.Context) {
	f := c.facts
	if f.Trash.Topics = c.image.TrashSize().Topics; f.Trash.Topics == 0 || !slices.ContainsFunc(slices.Collect(maps.Values(f.Nodes)), (*health.Node).NearlyFull) {
		return
	}
	if a := c.askController(ctx, survey.Trash); a != nil {
		f.Trash.Bytes = a.TrashBytes
	} else {
		c.unread = append(c.unread, health.TrashOnFullDisk)
	}
}
