package metaclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// NodeProbeTimeout is the maximum delay that a silent node can cause in a status.
const NodeProbeTimeout = 2 * time.Second

// configBatch is the maximum number of topics in a DescribeConfigs request.
const configBatch = 500

// Status returns the state of the cluster. A node that does not respond is part of the result, not an error.
func (c *Client) Status(ctx context.Context) (*health.Status, error) { return c.StatusWithin(ctx, 0) }

// StatusWithin is like Status, but with a timeout for the first step, which reads the nodes and partitions; 0 means that of ctx. The other
// steps have timeouts of their own, and if one fails, the others are still part of the result.
func (c *Client) StatusWithin(ctx context.Context, first time.Duration) (*health.Status, error) {
	f := health.NewFacts()
	tctx, cancel := ctx, context.CancelFunc(func() {})
	if first > 0 {
		tctx, cancel = context.WithTimeout(ctx, first)
	}
	err := c.readTopology(tctx, f)
	cancel()
	if err != nil {
		return nil, Explain("read the cluster's state", err)
	}
	var wg sync.WaitGroup
	wg.Add(5)
	var adding map[string]map[int32][]int32
	var denied bool
	var unread failedReads
	go func() { defer wg.Done(); denied = c.probeNodes(ctx, f) }()
	go func() { defer wg.Done(); c.readController(ctx, f, &unread) }()
	go func() { defer wg.Done(); f.MinISR = c.readMinISR(ctx, f) }()
	go func() { defer wg.Done(); unread.add("open transactions", c.readTransactions(ctx, f)) }()
	go func() { defer wg.Done(); adding = c.readReassignments(ctx) }()
	wg.Wait()
	if err := ctx.Err(); err != nil { // nodes have not had their time to answer
		return nil, Explain("read the cluster's state", err)
	}
	spare, cancel := beforeDeadline(ctx)
	defer cancel()
	c.readFromNewest(spare, f)
	if denied || c.askWitnesses(spare, f) { // what is left would look healthy
		return nil, &cli.Error{Code: cli.ExitDenied, What: "read the cluster's state", Err: errors.New("this user may not describe the cluster"),
			Next: "chronikctl acl create USER describe cluster   (as a super user)"}
	}
	for i := range f.Partitions {
		p := &f.Partitions[i]
		p.Adding = adding[p.Topic][p.Partition]
	}
	c.fillGaps(ctx, f)
	rest, cancel := context.WithTimeout(spare, NodeProbeTimeout/2)
	wg.Go(func() { c.confirmLinks(spare, f) })
	wg.Go(func() { unread.add("the store and its backups", c.readStore(spare, f)) })
	wg.Go(func() { c.readTrash(rest, f) })
	wg.Go(func() { unread.add("the hashes of the metadata", c.compareHashes(rest, f)) })
	wg.Wait()
	cancel()
	if err := ctx.Err(); err != nil {
		return nil, Explain("read the cluster's state", err)
	}
	f.Unread = unread.causes
	s := health.Judge(f)
	for i := range s.Findings {
		s.Findings[i].Next = c.Target.Connection.Add(s.Findings[i].Next)
	}
	return s, nil
}

// readController reads what only the controller knows. Without a controller, a broker reports its own view of the quorum, but holds back a
// request for the operations, and with it all later responses on the connection. So the quorum comes first.
func (c *Client) readController(ctx context.Context, f *health.Facts, unread *failedReads) {
	ctx, cancel := context.WithTimeout(ctx, NodeProbeTimeout) // the controller may be silent
	defer cancel()
	f.Quorum, f.VoterEnds = readQuorum(ctx, c.askAny)
	unread.add("operations", c.readOperations(ctx, f))
	var err error
	f.Mirrors, err = c.knownMirrors(ctx)
	unread.add("mirrors", err)
}

// readTopology reads brokers and partitions from Metadata, and fenced brokers from DescribeCluster if the cluster supports it.
func (c *Client) readTopology(ctx context.Context, f *health.Facts) error {
	return c.readTopologyFrom(ctx, c.askAny, f)
}

func (c *Client) readTopologyFrom(ctx context.Context, ask asker, f *health.Facts) error {
	described := make(chan *kmsg.DescribeClusterResponse, 1)
	go func() { described <- describeCluster(ctx, ask) }() // concurrently, because each of the two requests may reach a silent broker first
	// A request without topics returns all of them.
	answer, err := ask(ctx, func() kmsg.Request { return kmsg.NewPtrMetadataRequest() })
	if err != nil {
		return err
	}
	m := answer.(*kmsg.MetadataResponse)
	f.ClusterID, f.Controller = deref(m.ClusterID), m.ControllerID
	c.learnNodes(m)
	for _, b := range m.Brokers {
		n := f.Node(b.NodeID)
		n.State, n.Address, n.Rack = health.Up, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))), deref(b.Rack)
	}
	partitions := 0
	for i := range m.Topics {
		partitions += len(m.Topics[i].Partitions)
	}
	f.Partitions = slices.Grow(f.Partitions, partitions)
	for _, t := range m.Topics {
		name := deref(t.Topic)
		if t.ErrorCode != 0 || name == MetadataTopic {
			continue // every node has a replica of the metadata log; readQuorum reads its state
		}
		f.Topics++
		for _, p := range t.Partitions {
			f.Partitions = append(f.Partitions, health.Partition{Topic: name, Partition: p.Partition, Internal: t.IsInternal,
				Leader: p.Leader, LeaderEpoch: p.LeaderEpoch, Replicas: p.Replicas, ISR: p.ISR})
			for _, id := range p.Replicas {
				f.Node(id)
			}
		}
	}
	slices.SortFunc(f.Partitions, func(a, b health.Partition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	if resp := <-described; resp != nil {
		for _, b := range resp.Brokers {
			n := f.Node(b.NodeID)
			n.Address, n.Rack = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))), deref(b.Rack)
			if b.IsFenced || n.State == health.Missing { // its state has changed between the two answers
				n.State = health.Fenced
			}
		}
	}
	return nil
}

// RequireNodes returns an error for a node that the cluster does not have. A node may be down.
func (c *Client) RequireNodes(ctx context.Context, ids ...int32) error {
	f := health.NewFacts()
	if err := cmp.Or(c.readTopology(ctx, f), ctx.Err()); err != nil { // after a timeout, fenced nodes may be missing
		return Explain("list nodes", err)
	}
	for _, id := range ids {
		if _, ok := f.Nodes[id]; !ok {
			return cli.Failf("node %d does not exist", id).WithNext("chronikctl status   (lists the nodes)")
		}
	}
	return nil
}

// FencedNodes returns the ids of the registered nodes that are down, in order. It returns none if the cluster does not report them.
func (c *Client) FencedNodes(ctx context.Context) (ids []int32) {
	if resp := describeCluster(ctx, c.askAny); resp != nil {
		for _, b := range resp.Brokers {
			if b.IsFenced {
				ids = append(ids, b.NodeID)
			}
		}
	}
	slices.Sort(ids)
	return ids
}

// learnNodes records the addresses of the brokers.
func (c *Client) learnNodes(m *kmsg.MetadataResponse) {
	for _, b := range m.Brokers {
		c.learnNode(b.NodeID, b.Host, b.Port)
	}
}

func (c *Client) learnNode(id int32, host string, port int32) {
	address := net.JoinHostPort(host, strconv.Itoa(int(port)))
	c.nodes.learn(id, address)
	c.relays.learn(id, address)
}

// describeCluster returns all brokers, including fenced ones, or nil if the cluster does not support the request or does not respond.
func describeCluster(ctx context.Context, ask asker) *kmsg.DescribeClusterResponse {
	answer, err := ask(ctx, func() kmsg.Request {
		req := kmsg.NewPtrDescribeClusterRequest()
		req.IncludeFencedBrokers = true
		return req
	})
	if resp, ok := answer.(*kmsg.DescribeClusterResponse); err == nil && ok && resp.ErrorCode == 0 {
		return resp
	}
	return nil
}

// probeNodes asks every registered node directly to check that it responds, how fast, and how full its disks are. It reports whether the
// client was denied access to this information.
func (c *Client) probeNodes(ctx context.Context, f *health.Facts) bool {
	var wg sync.WaitGroup
	var denied atomic.Bool
	for _, n := range f.Nodes {
		if n.State != health.Up {
			continue
		}
		wg.Go(func() {
			if isDenied(c.probeNode(ctx, f.ClusterID, n)) {
				denied.Store(true)
			}
		})
	}
	wg.Wait()
	return denied.Load()
}

// probeNode asks one node. It returns the error with which the node refuses to describe its disks, if any.
func (c *Client) probeNode(ctx context.Context, cluster string, n *health.Node) error {
	ctx, cancel := context.WithTimeout(ctx, NodeProbeTimeout)
	defer cancel()
	b := c.broker(n.ID)
	versions, err := b.Request(ctx, VersionsRequest())
	if err != nil {
		n.State, n.Error = health.Unreachable, dialCause(err)
		if errors.Is(err, kerr.SaslAuthenticationFailed) {
			n.Error = "authentication failed"
		}
		return nil
	}
	begin := time.Now() // excludes the time to connect
	if _, err := b.Request(ctx, VersionsRequest()); err == nil {
		n.RTTMs = float64(time.Since(begin).Microseconds()) / 1000
	}
	info, err := nodeInfo(ctx, b, &chronikapi.NodeInfoRequest{HashAt: chronikapi.None, Outline: true})
	if err == nil && info.ClusterID != "" && (info.ClusterID != cluster || info.NodeID != n.ID) {
		n.State, n.RTTMs, n.Error = health.Unreachable, -1, fmt.Sprintf("node %d answers there", info.NodeID)
		if info.ClusterID != cluster {
			n.Error = "a node of another cluster answers there"
		}
		return nil
	}
	if err == nil {
		n.SetInfo(info)
	}
	n.FinalizedVersion, n.LatestVersion = metadataVersions(versions.(*kmsg.ApiVersionsResponse))
	resp, err := b.Request(ctx, kmsg.NewPtrDescribeLogDirsRequest())
	if err != nil {
		return nil
	}
	if err := kerr.ErrorForCode(resp.(*kmsg.DescribeLogDirsResponse).ErrorCode); err != nil {
		return err
	}
	var total, free int64
	n.Sizes = map[string]map[int32]int64{}
	for _, d := range resp.(*kmsg.DescribeLogDirsResponse).Dirs {
		if err := kerr.ErrorForCode(d.ErrorCode); err != nil {
			n.Error = "log directory " + d.Dir + ": " + Cause(err)
			continue
		}
		n.UsedBytes = max(n.UsedBytes, 0)
		for _, t := range d.Topics {
			sizes := n.Sizes[t.Topic]
			if sizes == nil {
				sizes = make(map[int32]int64, len(t.Partitions))
				n.Sizes[t.Topic] = sizes
			}
			for _, p := range t.Partitions {
				n.UsedBytes += p.Size
				sizes[p.Partition] += p.Size
			}
		}
		if d.TotalBytes > 0 {
			total, free = total+d.TotalBytes, free+d.UsableBytes
		}
	}
	if total > 0 && n.TotalBytes < 0 {
		n.TotalBytes, n.FreeBytes = total, free
	}
	return nil
}

// metadataVersions returns the finalized metadata.version and the latest one that a node supports. Both are 0 for brokers other than
// Chronik's, whose versions mean something else.
func metadataVersions(r *kmsg.ApiVersionsResponse) (finalized, latest int32) {
	if !slices.ContainsFunc(r.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == chronikapi.NodeInfo }) {
		return 0, 0
	}
	for _, f := range r.FinalizedFeatures {
		if f.Name == metadata.VersionFeature {
			finalized = int32(f.MaxVersionLevel)
		}
	}
	for _, f := range r.SupportedFeatures {
		if f.Name == metadata.VersionFeature {
			latest = int32(f.MaxVersion)
		}
	}
	return finalized, latest
}

// readQuorum returns the voters of the metadata log, or nil if the cluster does not report them.
func readQuorum(ctx context.Context, ask asker) (*health.Quorum, map[int32]int64) {
	answer, err := ask(ctx, func() kmsg.Request {
		req := kmsg.NewPtrDescribeQuorumRequest()
		t := kmsg.NewDescribeQuorumRequestTopic()
		t.Topic = "__cluster_metadata" // the topic name that Kafka's own tools use
		t.Partitions = append(t.Partitions, kmsg.NewDescribeQuorumRequestTopicPartition())
		req.Topics = append(req.Topics, t)
		return req
	})
	resp, ok := answer.(*kmsg.DescribeQuorumResponse)
	if err != nil || !ok || resp.ErrorCode != 0 || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, nil
	}
	p := resp.Topics[0].Partitions[0]
	if p.ErrorCode != 0 {
		return nil, nil
	}
	q := &health.Quorum{Leader: p.LeaderID, Epoch: p.LeaderEpoch, HighWatermark: p.HighWatermark, Voters: []int32{}, Observers: []int32{}}
	ends := map[int32]int64{}
	for _, v := range p.CurrentVoters {
		q.Voters = append(q.Voters, v.ReplicaID)
		ends[v.ReplicaID] = v.LogEndOffset
	}
	for _, o := range p.Observers {
		q.Observers = append(q.Observers, o.ReplicaID)
		if metadata.IsLostDisk(o.ReplicaDirectoryID) {
			q.LostDisks = append(q.LostDisks, o.ReplicaID)
		}
		ends[o.ReplicaID] = o.LogEndOffset
	}
	slices.Sort(q.Voters)
	slices.Sort(q.Observers)
	return q, ends
}

// readMinISR returns min.insync.replicas of every topic, or nil if it is unknown or access is denied.
func (c *Client) readMinISR(ctx context.Context, f *health.Facts) map[string]int {
	var names []string
	for _, p := range f.Partitions {
		if p.Partition == 0 {
			names = append(names, p.Topic)
		}
	}
	out := make(map[string]int, len(names))
	ok := c.eachTopicSetting(ctx, names, []string{"min.insync.replicas"}, func(topic, _, value string) {
		if v, err := strconv.Atoi(value); err == nil {
			out[topic] = v
		}
	})
	if !ok {
		return nil
	}
	return out
}

func deref(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
