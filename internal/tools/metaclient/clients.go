package metaclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/server/clientload"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// ClientList is the recent load of a cluster's clients.
type ClientList struct {
	Clients []ClientRates `json:"clients"` // the busiest first
	// Missing names each node whose clients are not included, with the reason. Notes say what the nodes have summed up or dropped.
	Missing []string `json:"missing"`
	Notes   []string `json:"notes"`
}

// ClientRates is the load of a user with one client ID and address, over all nodes. See chronikapi.ClientLoad for the flags.
type ClientRates struct {
	User        string       `json:"user"`
	ClientID    string       `json:"clientId"`
	Address     string       `json:"address"`
	Software    string       `json:"software"`
	Others      bool         `json:"others"`
	Cut         bool         `json:"cut"`
	In          float64      `json:"producedBytesPerSecond"`
	Out         float64      `json:"fetchedBytesPerSecond"`
	Requests    float64      `json:"requestsPerSecond"`
	Connections float64      `json:"connectionsPerSecond"`
	Errors      float64      `json:"errorsPerSecond"`
	LastError   string       `json:"lastError"`
	Throttled   float64      `json:"throttledShare"` // of the time, from 0 to 1, on the node where it is highest
	Topics      []TopicRates `json:"topics"`         // the busiest first
	MoreTopics  bool         `json:"moreTopics"`
	Nodes       []int32      `json:"nodes"`
	// Quota is the argument of `quota set` that covers the client; empty if there is none.
	Quota  []string `json:"quotaEntity"`
	Weight float64  `json:"-"` // see clientload.Weight
	// Queued is the share of the time that the client waits to append, from 0 to 1, on the node where it is highest.
	Queued float64 `json:"queuedShare"`
}

// TopicRates is what a client produces to a topic and fetches from it.
type TopicRates struct {
	Name string  `json:"name"`
	In   float64 `json:"producedBytesPerSecond"`
	Out  float64 `json:"fetchedBytesPerSecond"`
}

// Clients asks all nodes for their clients, or for those of a topic. It fails if no node answers, or if one denies the request.
func (c *Client) Clients(ctx context.Context, topic string) (*ClientList, error) {
	const what = "list clients"
	cluster := describeCluster(ctx, c.askAny)
	if cluster == nil {
		_, err := c.IsChronik(ctx)
		return nil, cmp.Or(err, NotSupported(what))
	}
	ctx, cancel := context.WithTimeout(ctx, NodeProbeTimeout)
	defer cancel()
	var wg sync.WaitGroup
	var mu sync.Mutex // guards the maps
	answers, failed := map[int32]*chronikapi.ListClientsResponse{}, map[int32]error{}
	for _, b := range cluster.Brokers {
		if !b.IsFenced {
			c.learnNode(b.NodeID, b.Host, b.Port)
		}
		wg.Go(func() {
			resp, err := c.clientsOn(ctx, b.NodeID, b.IsFenced, topic)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failed[b.NodeID] = err
			} else {
				answers[b.NodeID] = resp
			}
		})
	}
	wg.Wait()
	if strings.HasPrefix(c.Target.Bootstrap[0], socketPrefix) && len(answers) > 0 { // it does not list the other nodes
		info, err := nodeInfo(ctx, c.kafka.SeedBrokers()[0], &chronikapi.NodeInfoRequest{HashAt: chronikapi.None, Outline: true})
		if err != nil {
			return nil, Explain(what, err)
		}
		for _, b := range info.Outline.Brokers {
			if answers[b.NodeID] == nil {
				failed[b.NodeID] = errors.New("a socket reaches only its own node")
			}
		}
	}
	list := mergeClients(answers, topic)
	for _, id := range slices.Sorted(maps.Keys(failed)) {
		err, why := failed[id], Cause(failed[id])
		switch {
		case isDenied(err), len(answers) == 0 && errors.Is(err, kerr.UnknownTopicOrPartition):
			return nil, Explain(what, err)
		case Unsupported(err):
			why = "it runs an earlier release"
		case Code(err) == cli.ExitUnreachable && !errors.Is(err, kerr.UnknownTopicOrPartition):
			why = "it does not answer"
		}
		list.Missing = append(list.Missing, fmt.Sprintf("node %d is missing: %s", id, why))
	}
	if len(answers) > 0 {
		return list, nil
	}
	if slices.ContainsFunc(slices.Collect(maps.Values(failed)), Unsupported) {
		return nil, NotSupported(what)
	}
	return nil, &cli.Error{Code: cli.ExitUnreachable, What: what, Err: errors.New(strings.Join(list.Missing, "; ")), Next: cli.Ctl("status").String()}
}

// clientsOn asks one node.
func (c *Client) clientsOn(ctx context.Context, id int32, fenced bool, topic string) (*chronikapi.ListClientsResponse, error) {
	if fenced {
		return nil, errors.New("it is down")
	}
	answer, err := c.broker(id).Request(ctx, &chronikapi.ListClientsRequest{Topic: topic})
	if err != nil {
		return nil, err
	}
	resp := answer.(*chronikapi.ListClientsResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); errors.Is(err, kerr.UnknownTopicOrPartition) {
		return nil, &cli.Error{Code: cli.ExitFailed, Err: &NodeError{"topic " + topic + " does not exist", err}, Next: cli.Ctl("topic list").String()}
	}
	return resp, errorWithMessage(resp.ErrorCode, &resp.ErrorMessage)
}

func mergeClients(answers map[int32]*chronikapi.ListClientsResponse, topic string) *ClientList {
	list := &ClientList{Clients: []ClientRates{}, Missing: []string{}, Notes: []string{}}
	at := map[[4]string]int{}
	note := func(applies bool, text string) {
		if applies && !slices.Contains(list.Notes, text) {
			list.Notes = append(list.Notes, text)
		}
	}
	for _, node := range slices.Sorted(maps.Keys(answers)) {
		resp := answers[node]
		note(resp.Unchecked > 0, "clients with too many topics to keep may be missing")
		for _, l := range resp.Clients {
			key := [4]string{l.User, l.ClientID, l.Address, fmt.Sprint(l.Others, l.Cut)}
			if _, ok := at[key]; !ok {
				at[key] = len(list.Clients)
				list.Clients = append(list.Clients, ClientRates{User: strings.TrimPrefix(l.User, "User:"), ClientID: l.ClientID, Address: l.Address,
					Others: l.Others, Cut: l.Cut, Topics: []TopicRates{}, Quota: quotaEntity(&l)})
			}
			list.Clients[at[key]].add(node, &l, 1000/float64(max(resp.WindowMs, 1)), topic != "")
			note(l.Others, "too many clients: (others) sums up those whose names were dropped")
			note(l.MoreTopics, "a client's least busy topics were dropped (+); rates by topic may be too low")
			note(l.Cut, fmt.Sprintf("names were cut after %d bytes", clientload.MaxName))
		}
	}
	slices.SortFunc(list.Clients, func(a, b ClientRates) int {
		return cmp.Or(cmp.Compare(b.Weight, a.Weight), cmp.Compare(a.User, b.User), cmp.Compare(a.ClientID, b.ClientID), cmp.Compare(a.Address, b.Address))
	})
	return list
}

// add adds what a node has counted. scale turns its counts into rates.
func (r *ClientRates) add(node int32, l *chronikapi.ClientLoad, scale float64, ofTopic bool) {
	rate := func(n int64) float64 { return float64(n) * scale }
	r.In, r.Out, r.Requests = r.In+rate(l.BytesIn), r.Out+rate(l.BytesOut), r.Requests+rate(l.Requests)
	r.Connections, r.Errors, r.Weight = r.Connections+rate(l.Connections), r.Errors+rate(l.Errors), r.Weight+rate(clientload.Weight(l, ofTopic))
	r.Throttled = min(max(r.Throttled, rate(l.ThrottledMs)/1000), 1)
	r.Queued = min(max(r.Queued, rate(l.WaitedMs)/1000), 1)
	r.Software, r.MoreTopics, r.Nodes = cmp.Or(r.Software, l.Software), r.MoreTopics || l.MoreTopics, append(r.Nodes, node)
	if l.LastError != 0 {
		r.LastError = Cause(kerr.ErrorForCode(l.LastError))
	}
	for _, t := range l.Topics {
		i := slices.IndexFunc(r.Topics, func(known TopicRates) bool { return known.Name == t.Name })
		if i < 0 {
			i, r.Topics = len(r.Topics), append(r.Topics, TopicRates{Name: t.Name})
		}
		r.Topics[i].In, r.Topics[i].Out = r.Topics[i].In+rate(t.BytesIn), r.Topics[i].Out+rate(t.BytesOut)
	}
	slices.SortFunc(r.Topics, func(a, b TopicRates) int {
		return cmp.Or(cmp.Compare(b.In+b.Out, a.In+a.Out), cmp.Compare(a.Name, b.Name))
	})
}

// quotaEntity returns the narrowest entity that covers a client.
func quotaEntity(l *chronikapi.ClientLoad) []string {
	usable := func(name string) bool {
		return name != metadata.QuotaDefault && !(l.Cut && len(name) >= clientload.MaxName-len("User:")) && metadata.QuotaEntity{User: name}.Check() == nil
	}
	switch user, ok := strings.CutPrefix(l.User, "User:"); {
	case !ok || !usable(user):
		return []string{}
	case usable(l.ClientID):
		return []string{"user/" + user, "client/" + l.ClientID}
	default:
		return []string{"user/" + user}
	}
}

// Limit returns the command that limits what the client does most, and false if no quota covers it.
func (r *ClientRates) Limit() (cli.Command, bool) {
	quota, requests := metadata.QuotaProduce, r.Requests*clientload.RequestBytes
	switch most := max(r.In, r.Out, requests); {
	case r.Address != "" && (r.Connections*clientload.ConnectionBytes > most || len(r.Quota) == 0):
		return cli.Ctl("quota set", "ip/"+r.Address, metadata.QuotaConnections+"=LIMIT"), true
	case r.In+r.Out < requests/32: // the requests carry hardly any records
		quota = metadata.QuotaRequests
	case r.Out > r.In:
		quota = metadata.QuotaFetch
	}
	return cli.Ctl("quota set", r.Quota, quota+"=LIMIT"), len(r.Quota) > 0
}

// QueuedText returns the share of the time that the client waits to append, for a table.
func (r *ClientRates) QueuedText() string {
	if r.Queued == 0 {
		return "-"
	}
	return fmt.Sprintf("%.0f %%", max(100*r.Queued, 1))
}

// Texts returns the user, client ID, address, topics and the share of the time that the client is throttled, for a table.
func (r *ClientRates) Texts() (user, id, address, topics, throttled string) {
	const shown = 3
	var names []string
	for _, t := range r.Topics[:min(shown, len(r.Topics))] {
		names = append(names, t.Name)
	}
	user, id, topics, throttled = cmp.Or(r.User, "(others)"), cmp.Or(r.ClientID, "-"), cmp.Or(strings.Join(names, ","), "-"), "-"
	if r.Others {
		id = "(others)"
	}
	if more := len(r.Topics) - shown; more > 0 {
		topics += fmt.Sprintf(" and %d more", more)
	}
	if r.MoreTopics {
		topics += "+"
	}
	if r.Throttled > 0 {
		throttled = fmt.Sprintf("%.0f %%", max(100*r.Throttled, 1))
	}
	return user, id, cmp.Or(r.Address, "-"), topics, throttled
}
