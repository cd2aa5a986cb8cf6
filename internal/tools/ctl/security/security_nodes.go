package security

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// The modes of authorization.
const (
	modeDisabled = "disabled"
	modeAudit    = "audit"
	modeEnabled  = "enabled"
)

var modesByStrictness = []string{modeDisabled, modeAudit, modeEnabled}

// securityDoc is the state of the cluster's security. Each node adds the settings in its own file, so nodes can differ.
type securityDoc struct {
	Mode       string         `json:"mode"`       // the least strict one of any node
	SuperUsers []string       `json:"superUsers"` // on any node
	Nodes      []nodeSecurity `json:"nodes"`
	// Unchecked are the nodes that are down, or that this connection does not reach.
	Unchecked []int32 `json:"uncheckedNodes"`
}

// nodeSecurity is what one node applies.
type nodeSecurity struct {
	ID         int32    `json:"id"`
	Mode       string   `json:"mode"`
	SuperUsers []string `json:"superUsers"`
	// FileSuperUsers are those of SuperUsers that the node was started with.
	FileSuperUsers  []string `json:"fileSuperUsers"`
	AllowWithoutACL bool     `json:"allowWithoutAcl"`
	// Overridden are the settings in the node's file that have no effect.
	Overridden []string `json:"overridden"`
}

func newSecurityDoc(nodes []nodeSecurity, unchecked []int32) securityDoc {
	d := securityDoc{Mode: modeEnabled, Nodes: nodes, Unchecked: append([]int32{}, unchecked...)}
	for _, n := range nodes {
		if slices.Index(modesByStrictness, n.Mode) < slices.Index(modesByStrictness, d.Mode) {
			d.Mode = n.Mode
		}
		d.SuperUsers = append(d.SuperUsers, n.SuperUsers...)
	}
	d.SuperUsers = userNames(d.SuperUsers)
	slices.Sort(d.Unchecked)
	return d
}

// userNames returns the distinct names of users or principals in order, never nil.
func userNames(principals []string) []string {
	names := []string{}
	for _, p := range principals {
		names = append(names, metaclient.UserName(p))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// readSecurity reads the state from the settings of all nodes. It fails if none answers.
func readSecurity(ctx context.Context, c *metaclient.Client) (securityDoc, error) {
	m, err := c.BrokerMetadata(ctx)
	if err == nil && len(m.Brokers) == 0 {
		err = errors.New("none serves clients")
	}
	if err != nil {
		return securityDoc{}, metaclient.Explain("list the nodes", err)
	}
	ids := m.Brokers.NodeIDs()
	unchecked := otherNodes(ctx, c, ids)
	if deadline, ok := ctx.Deadline(); ok && len(ids) > 1 { // a silent node must leave time for a change
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/3)
		defer cancel()
	}
	read, errs := make([]nodeSecurity, len(ids)), make([]error, len(ids))
	var wg sync.WaitGroup
	for i, id := range ids {
		wg.Go(func() { read[i], errs[i] = readNodeSecurity(ctx, c, id) })
	}
	wg.Wait()
	var nodes []nodeSecurity
	for i, id := range ids {
		if errs[i] == nil {
			nodes = append(nodes, read[i])
		} else {
			unchecked = append(unchecked, id)
		}
	}
	if len(nodes) == 0 {
		return securityDoc{}, errs[0]
	}
	return newSecurityDoc(nodes, unchecked), nil
}

// otherNodes returns the members of the cluster besides the listed ones. Only the image has those that are beyond an admin socket.
func otherNodes(ctx context.Context, c *metaclient.Client, listed []int32) []int32 {
	if len(listed) > 1 {
		return c.FencedNodes(ctx)
	}
	b, err := c.GetImage(ctx, math.MaxInt64)
	if err != nil {
		return c.FencedNodes(ctx)
	}
	var others []int32
	for n := range b.Image.Nodes() {
		if n.ID != listed[0] {
			others = append(others, n.ID)
		}
	}
	return others
}

func readNodeSecurity(ctx context.Context, c *metaclient.Client, id int32) (nodeSecurity, error) {
	found, err := c.Configs(ctx, metaclient.Resource{Node: id})
	if err != nil {
		return nodeSecurity{}, err
	}
	r := &found[0]
	n := nodeSecurity{ID: id, Mode: modeEnabled, SuperUsers: userNames(superUsersOf(r)), FileSuperUsers: []string{}, Overridden: []string{},
		AllowWithoutACL: isTrue(r, config.AllowWithoutACL)}
	switch class := r.Value(config.AuthorizerClass); {
	case class == nil || class.Value == nil || *class.Value == "":
		n.Mode = modeDisabled
	case isTrue(r, config.AuthorizerAudit):
		n.Mode = modeAudit
	}
	if v := r.Value(config.SuperUsers); v != nil && v.File != nil {
		n.FileSuperUsers = userNames(config.SplitPrincipals(*v.File))
	}
	for _, name := range []string{config.AuthorizerClass, config.AuthorizerAudit} {
		if v := r.Value(name); v != nil && v.File != nil && v.Value != nil && !strings.EqualFold(*v.File, *v.Value) {
			n.Overridden = append(n.Overridden, name)
		}
	}
	return n, nil
}

func isTrue(r *metaclient.ResourceConfig, name string) bool {
	v := r.Value(name)
	return v != nil && v.Value != nil && strings.EqualFold(*v.Value, "true")
}

// superUsersOf returns the super users in the settings of a node: those of the cluster, and those that the node was started with.
func superUsersOf(r *metaclient.ResourceConfig) []string {
	var all []string
	if v := r.Value(config.SuperUsers); v != nil {
		for _, text := range v.All {
			all = append(all, config.SplitPrincipals(text)...)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// after returns the state of the node when it has applied a change. Super users in its file stay.
func (n nodeSecurity) after(req *chronikapi.ChangeSecurityRequest) nodeSecurity {
	if req.Mode != "" {
		n.Mode = req.Mode
	}
	removed := userNames(req.Remove)
	kept := slices.DeleteFunc(slices.Clone(n.SuperUsers), func(name string) bool { return slices.Contains(removed, name) })
	n.SuperUsers = userNames(slices.Concat(kept, n.FileSuperUsers, req.Add))
	return n
}

func (n nodeSecurity) shows(req *chronikapi.ChangeSecurityRequest) bool {
	want := n.after(req)
	return n.Mode == want.Mode && slices.Equal(n.SuperUsers, want.SuperUsers)
}

// applyTime is how long nodes get to apply a change. They normally need milliseconds.
const applyTime = 5 * time.Second

// readBack reads the state of the nodes until they show a change, or applyTime is over.
func readBack(ctx context.Context, c *metaclient.Client, before securityDoc, req *chronikapi.ChangeSecurityRequest) securityDoc {
	ctx, cancel := context.WithTimeout(ctx, applyTime)
	defer cancel()
	read := make([]*nodeSecurity, len(before.Nodes))
	var wg sync.WaitGroup
	for i, old := range before.Nodes {
		wg.Go(func() {
			for {
				n, err := readNodeSecurity(ctx, c, old.ID)
				if cli.ExitCode(err) == cli.ExitDenied { // the change has taken this user's rights, so the node has it
					n, err = old.after(req), nil
				}
				if err == nil {
					read[i] = &n
				}
				if err == nil && n.shows(req) || pause.For(ctx, 50*time.Millisecond) != nil {
					return
				}
			}
		})
	}
	wg.Wait()
	nodes, unchecked := []nodeSecurity{}, slices.Clone(before.Unchecked)
	for i, n := range read {
		if n != nil {
			nodes = append(nodes, *n)
		} else {
			unchecked = append(unchecked, before.Nodes[i].ID)
		}
	}
	return newSecurityDoc(nodes, unchecked)
}

// checkEffect returns an error unless a change has its effect on all nodes that answer.
func checkEffect(d securityDoc, req *chronikapi.ChangeSecurityRequest) error {
	if len(d.Nodes) == 0 {
		return (&cli.Error{Code: cli.ExitUnreachable, What: "the change is stored, but no node has confirmed its effect"}).WithNext("%s", cli.Ctl("cluster security status"))
	}
	var problems []string
	next := cli.Ctl("cluster security status").String()
	for _, n := range d.Nodes {
		for _, name := range userNames(req.Remove) {
			if slices.Contains(n.FileSuperUsers, name) {
				problems = append(problems, fmt.Sprintf("%s stays a super user on node %d, which was started with it", name, n.ID))
				next = "remove the user from " + config.SuperUsers + " in the configuration of these nodes, and restart them"
			}
		}
		switch {
		case req.Mode == modeEnabled && n.Mode == modeAudit: // earlier releases do not override the file
			problems = append(problems, fmt.Sprintf("node %d still only audits", n.ID))
			next = "remove " + config.AuthorizerAudit + " from the configuration of these nodes, and restart them"
		case !n.shows(req):
			problems = append(problems, fmt.Sprintf("node %d has not applied it", n.ID))
		}
	}
	if len(problems) == 0 {
		return nil
	}
	return cli.Failf("the change is stored, but %s", strings.Join(problems, "; ")).WithNext("%s", next)
}

// remarks returns what the mode and the super users of the whole cluster do not say.
func (d securityDoc) remarks() []string {
	var all []string
	for _, n := range d.Nodes {
		say := func(format string, args ...any) {
			all = append(all, fmt.Sprintf("node %d: ", n.ID)+fmt.Sprintf(format, args...))
		}
		if n.Mode != d.Mode {
			say("%s, unlike other nodes", n.Mode)
		}
		if n.AllowWithoutACL && n.Mode == modeEnabled {
			say("resources without ACLs are open to everyone, by %s", config.AllowWithoutACL)
		}
		if len(n.FileSuperUsers) > 0 {
			say("super users by its own configuration: %s", strings.Join(n.FileSuperUsers, ", "))
		}
		if len(n.Overridden) > 0 {
			say("the cluster overrides its %s", strings.Join(n.Overridden, " and "))
		}
	}
	for _, id := range d.Unchecked {
		all = append(all, fmt.Sprintf("node %d: not reached; its own configuration may differ", id))
	}
	return all
}
