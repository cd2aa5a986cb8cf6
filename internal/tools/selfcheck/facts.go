package selfcheck

import (
	"math"

	"github.com/chronik-io/chronik/internal/tools/health"
)

// collectFacts turns the image and the reports into facts.
func (c *check) collectFacts() {
	c.facts = health.NewFacts()
	c.facts.ClusterID = c.image.Cluster().ID
	c.addNodes()
	c.addPartitions()
	c.addQuorum(c.newest())
	c.addTransactions()
}

// newest returns the report with the latest metadata, and among equals that of the controller.
func (c *check) newest() report {
	newest := c.reports[0]
	for _, r := range c.reports[1:] {
		if r.info.ImageOffset > newest.info.ImageOffset || r.info.ImageOffset == newest.info.ImageOffset && r.info.Leader == r.info.NodeID {
			newest = r
		}
	}
	return newest
}

// addNodes adds the registered nodes. One without a report is unlisted: the others say whether it runs.
func (c *check) addNodes() {
	for b := range c.image.Brokers() {
		n := c.facts.Node(b.ID)
		n.Rack, n.RackKnown = b.Rack, true
		if apart := c.image.Node(b.ID); apart != nil {
			n.Cordoned, n.Leaving = apart.Cordoned, apart.Leaving
		}
		if b.Fenced {
			n.State = health.Fenced
		} else {
			n.State, n.Unlisted = health.Unreachable, true
		}
	}
	for _, r := range c.reports {
		if n := c.facts.Nodes[r.info.NodeID]; n != nil && n.State != health.Fenced {
			n.State, n.Unlisted = health.Up, false
			n.FinalizedVersion, n.LatestVersion = c.image.Cluster().MetadataVersion, r.LatestVersion
			n.SetInfo(r.info)
		}
	}
}

func (c *check) addPartitions() {
	f := c.facts
	f.MinISR, f.Partitions = make(map[string]int, c.image.TopicCount()), make([]health.Partition, 0, c.image.PartitionCount())
	for t := range c.image.ClientTopics() {
		f.Topics++
		f.MinISR[t.Name] = c.image.MinISR(t.Name, math.MaxInt32)
		for i, p := range t.Partitions {
			f.Partitions = append(f.Partitions, health.Partition{Topic: t.Name, Partition: int32(i), Internal: t.Internal,
				Leader: p.Leader, LeaderEpoch: p.LeaderEpoch, Replicas: p.Replicas, ISR: p.ISR, Adding: p.Adding})
			for _, id := range p.Replicas {
				f.Node(id)
			}
		}
	}
}

func (c *check) addQuorum(r report) {
	q := &health.Quorum{Leader: r.info.Leader, Epoch: int32(r.info.Epoch), HighWatermark: r.info.Commit}
	c.facts.Controller, c.facts.Quorum, c.facts.VoterEnds = q.Leader, q, map[int32]int64{}
	for _, m := range r.Members {
		c.facts.VoterEnds[m.Node] = m.End
		if m.Voter {
			q.Voters = append(q.Voters, m.Node)
		} else {
			q.Observers = append(q.Observers, m.Node)
		}
		if m.LostDisk {
			q.LostDisks = append(q.LostDisks, m.Node)
		}
	}
}

func (c *check) addTransactions() {
	for _, r := range c.reports {
		if r.Loading {
			c.unread = append(c.unread, health.TransactionOpen)
		}
		for _, t := range r.Transactions {
			if t.OpenMs >= health.LongTransaction.Milliseconds() {
				c.facts.Transactions = append(c.facts.Transactions, health.OpenTransaction{ID: t.ID, OpenMs: t.OpenMs})
			}
		}
	}
}
