package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/uuid"
)

// serveWithin is how long an admitted node may take to start serving clients.
const serveWithin = time.Minute

// hostName matches a host name. A number alone is not one: resolvers read it as an IP address.
var hostName = regexp.MustCompile(`^[\w.-]*[A-Za-z][\w.-]*$`)

type addNodeOptions struct {
	out              cli.Output
	change           cli.Change
	kafka, wal, raft string
	noRebalance      bool
	wait             bool
	patience         time.Duration
}

func addNodeCommand(app *cli.App) *cobra.Command {
	var o addNodeOptions
	cmd := &cobra.Command{
		Use: "add-node ID --kafka HOST:PORT --wal HOST:PORT --raft HOST:PORT", Short: "Add a node to the cluster and move its share of the data to it",
		Long: `Add a node to the cluster and move its share of the data to it.

The addresses are those at which the other nodes reach the new one. It may be started before or after this command, on an empty directory:
the command waits for it. Nothing changes before the node has answered.
On a terminal the command asks before it adds the node. Otherwise it does not, because no data can be lost.`,
		Example: "  chronikctl cluster add-node 4 --kafka 10.0.0.4:9092 --wal 10.0.0.4:9291 --raft 10.0.0.4:5001",
		Args:    cobra.ExactArgs(1),
		ValidArgsFunction: func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
			return nil, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := command.NodeID(args[0])
			if err != nil {
				return err
			}
			req := &chronikapi.AddNodeRequest{NodeID: id}
			for _, e := range []struct{ listener, address string }{{"kafka", o.kafka}, {"wal", o.wal}, {"raft", o.raft}} {
				endpoint, err := endpointOf(e.listener, e.address)
				if err != nil {
					return err
				}
				req.Endpoints = append(req.Endpoints, endpoint)
			}
			c, err := command.Connect(cmd.Context(), app)
			if err != nil {
				return err
			}
			defer c.Close()
			return addNode(cmd.Context(), app, c, &o, req)
		},
	}
	o.out.Register(cmd)
	o.change.Register(cmd)
	f := cmd.Flags()
	f.StringVar(&o.kafka, "kafka", "", "address of the node for clients, `HOST:PORT`")
	f.StringVar(&o.wal, "wal", "", "address of the node for replication, `HOST:PORT`")
	f.StringVar(&o.raft, "raft", "", "address of the node for elections, `HOST:PORT`")
	f.BoolVar(&o.noRebalance, "no-rebalance", false, "do not move data to the node")
	f.BoolVar(&o.wait, "wait", false, "show the progress until the data has moved")
	f.DurationVar(&o.patience, "patience", 10*time.Minute, "how long to wait until the node is started; a dry run does not wait")
	return cmd
}

func endpointOf(listener, address string) (chronikapi.NodeEndpoint, error) {
	if address == "" {
		return chronikapi.NodeEndpoint{}, cli.Usagef("--%s is missing: the address of the new node", listener).WithNext("chronikctl cluster add-node --help")
	}
	host, port, err := net.SplitHostPort(address)
	n, perr := strconv.Atoi(port)
	ip, _ := netip.ParseAddr(host)
	if err != nil || perr != nil || !ip.IsValid() && !hostName.MatchString(host) || n < 1 || n > 65535 {
		return chronikapi.NodeEndpoint{}, cli.Usagef("--%s: %q is not a HOST:PORT address", listener, address)
	}
	if ip.WithZone("").Unmap().IsUnspecified() {
		return chronikapi.NodeEndpoint{}, cli.Usagef("--%s: %s is an address to listen on; give the one at which others reach the node", listener, host)
	}
	return chronikapi.NodeEndpoint{Listener: listener, Host: host, Port: int32(n)}, nil
}

func addNode(ctx context.Context, app *cli.App, c *metaclient.Client, o *addNodeOptions, req *chronikapi.AddNodeRequest) error {
	found, err := findNode(ctx, app, c, req, o.change, o.patience)
	if err != nil {
		return err
	}
	reached := "the controller"
	if len(found.ReachedBy) > 0 {
		reached += " and by " + cli.Plural(len(found.ReachedBy), "other node")
	}
	app.Hintf("node %d found: empty disk %s, version %s, clock %d ms off, reached by %s", req.NodeID, shortDisk(found.DiskID), found.SoftwareVersion,
		max(found.ClockAheadMs, -found.ClockAheadMs), reached)
	warnOfOtherAddresses(app, req, found.Advertised)
	warnOfRack(ctx, app, c, req.NodeID, found)
	plan := fmt.Sprintf("plan: node %d joins as an observer of the metadata", req.NodeID)
	if !o.noRebalance {
		plan += expectedShare(ctx, app, c)
	}
	app.Hintf("%s", cli.Lines(plan))
	change := o.change
	change.Yes = change.Yes || !app.InTTY
	if proceed, err := app.Confirm(change, fmt.Sprintf("Add node %d?", req.NodeID), ""); err != nil {
		return err
	} else if !proceed {
		return admissible(req.NodeID, found).print(app, &o.out)
	}
	if _, err := admitNode(ctx, app, c, req); err != nil {
		return err
	}
	result := &nodeResult{Node: req.NodeID, Disk: uuid.UUID(found.DiskID).String(), text: fmt.Sprintf("● node %d joined", req.NodeID)}
	if o.noRebalance {
		result.text += "\n  to move data to it: chronikctl cluster rebalance"
		return result.print(app, &o.out)
	}
	if err := awaitBroker(ctx, app, c, req.NodeID); err != nil {
		return err
	}
	return result.start(ctx, app, c, &o.out, o.wait, &chronikapi.StartOperationRequest{Kind: "rebalance", NodeID: -1, Reason: fmt.Sprintf("add-node %d", req.NodeID)})
}

// warnOfOtherAddresses names the addresses of a request that the node does not advertise, and that will therefore not be used. The wal
// address is exempt, because the node has answered there.
func warnOfOtherAddresses(app *cli.App, req *chronikapi.AddNodeRequest, advertised []chronikapi.NodeEndpoint) {
	byFlag := map[string][]metadata.Endpoint{}
	for _, e := range advertised {
		switch e.Listener {
		case metadata.ListenerWAL:
		case metadata.ListenerRaft:
			byFlag["raft"] = append(byFlag["raft"], metadata.Endpoint(e))
		default: // client listeners have names such as PLAINTEXT
			byFlag["kafka"] = append(byFlag["kafka"], metadata.Endpoint(e))
		}
	}
	for _, e := range req.Endpoints {
		given, own := metadata.Endpoint(e), byFlag[e.Listener]
		if len(own) > 0 && !slices.ContainsFunc(own, given.SameAddress) {
			app.Hintf("▲ node %d advertises %s, which will be used instead of --%s %s. To change it, set advertise.%s and restart the node",
				req.NodeID, cli.Printable(addressOf(own[0])), e.Listener, addressOf(given), e.Listener)
		}
	}
}

// warnOfRack warns if the rack of a new node does not fit those of the others (Z4).
func warnOfRack(ctx context.Context, app *cli.App, c *metaclient.Client, id int32, found *chronikapi.AddNodeResponse) {
	ctx, cancel := app.WithTimeout(ctx)
	defer cancel()
	s, err := c.Status(ctx)
	switch {
	case err != nil:
		app.Hintf("▲ the rack of node %d was not checked: %s", id, metaclient.Cause(err))
	case found.RackKnown:
		if warning := s.JoinWarning(id, found.Rack); warning != "" {
			app.Hintf("▲ %s", cli.Printable(warning))
		}
	case len(s.NodeRacks().Names()) > 0:
		app.Hintf("▲ the rack of node %d was not checked: it or the controller runs an earlier release", id)
	}
}

func addressOf(e metadata.Endpoint) string {
	return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))
}

// findNode asks the cluster whether it can admit a node, and waits until the node is started, unless it is a dry run.
func findNode(ctx context.Context, app *cli.App, c *metaclient.Client, req *chronikapi.AddNodeRequest, change cli.Change, patience time.Duration) (*chronikapi.AddNodeResponse, error) {
	check := *req
	check.ValidateOnly = true
	for began, said, doubts := time.Now(), false, 0; ; {
		resp, err := admitNode(ctx, app, c, &check)
		switch {
		case err == nil:
			if resp.Warning != "" {
				app.Hintf("▲ %s", resp.Warning)
			}
			return resp, nil
		case ctx.Err() != nil:
			app.Hintf("nothing has changed")
			return nil, ctx.Err()
		case said && resp != nil && strings.Contains(resp.ErrorMessage, "cannot reach it") && doubts < 30:
			doubts++ // it has just started, and members may remember its name's old address for 30 s
		case resp == nil || !resp.Unreachable || change.DryRun || time.Since(began) > patience:
			return nil, err
		case !said:
			said = true
			app.Hintf("%s\n    chronik-server start --config FILE          waiting, safe to cancel with Ctrl-C ...", resp.ErrorMessage)
		}
		_ = pause.For(ctx, time.Second) // the next round reports that ctx is done
	}
}

func admitNode(parent context.Context, app *cli.App, c *metaclient.Client, req *chronikapi.AddNodeRequest) (*chronikapi.AddNodeResponse, error) {
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	resp, err := c.AddNode(ctx, req)
	return resp, refusedChange(err, req.NodeID)
}

// expectedShare describes what a new node will get, if known.
func expectedShare(ctx context.Context, app *cli.App, c *metaclient.Client) string {
	r, err := requestOperation(ctx, app, c, &chronikapi.StartOperationRequest{Kind: "rebalance", NodeID: -1}, true)
	if err != nil || len(r.Nodes) == 0 {
		return ", then the data is balanced"
	}
	var replicas, bytes int64
	for i := range r.Nodes {
		replicas, bytes = replicas+int64(r.Nodes[i].ReplicasBefore), bytes+r.Nodes[i].BytesBefore
	}
	nodes := int64(len(r.Nodes) + 1)
	return fmt.Sprintf("; then about %s of %s replicas move to it, %s", cli.Count(replicas/nodes), cli.Count(replicas), copying(bytes/nodes))
}

// awaitBroker waits until a node serves clients.
func awaitBroker(ctx context.Context, app *cli.App, c *metaclient.Client, id int32) error {
	for began := time.Now(); time.Since(began) < serveWithin; {
		within, cancel := app.WithTimeout(ctx)
		serves, _ := c.Serves(within, id) // an error is like "not yet"
		cancel()
		if serves {
			return nil
		}
		if err := pause.For(ctx, 200*time.Millisecond); err != nil {
			app.Hintf("node %d has joined. To move data to it: chronikctl cluster rebalance", id)
			return err
		}
	}
	return &cli.Error{Code: cli.ExitUnreachable, What: fmt.Sprintf("node %d has joined, but does not serve clients yet", id),
		Next: "see its log; then: chronikctl cluster rebalance"}
}

// nodeResult is the document of a command that admits a node or a disk.
type nodeResult struct {
	Node int32  `json:"node"`
	Disk string `json:"diskId"`
	// Operation is the operation that moves data to the node, 0 if none is needed.
	Operation int64 `json:"operation"`
	DryRun    bool  `json:"dryRun,omitempty"`
	text      string
}

// admissible returns the result of a dry run in which the node can join.
func admissible(id int32, found *chronikapi.AddNodeResponse) *nodeResult {
	return &nodeResult{Node: id, Disk: uuid.UUID(found.DiskID).String(), DryRun: true, text: fmt.Sprintf("node %d can join with disk %s", id, shortDisk(found.DiskID))}
}

// start starts the operation that moves data to a node that was admitted. With wait it also follows the operation.
func (r *nodeResult) start(ctx context.Context, app *cli.App, c *metaclient.Client, out *cli.Output, wait bool, req *chronikapi.StartOperationRequest) error {
	started, err := requestOperation(ctx, app, c, req, false)
	if errors.Is(err, kerr.InvalidReplicaAssignment) && awaitBroker(ctx, app, c, r.Node) == nil { // a node counts as down until it serves
		started, err = requestOperation(ctx, app, c, req, false)
	}
	if errors.Is(err, kerr.ReassignmentInProgress) { // that operation moves data to this node too
		started, err = joinOperation(ctx, app, c, req)
	}
	switch {
	case err != nil:
		app.Hintf("node %d was admitted, but the %s has not started", r.Node, req.Kind)
		if e := (*cli.Error)(nil); errors.As(err, &e) {
			e.Next = "chronikctl status"
		}
		return err
	case started.Needless && req.Kind == "repair":
		r.text += ". Its replicas are already complete"
	case started.Needless:
		r.text += ". There is no data to move: shares follow the size of the disks, and end at 85 % of a disk"
	case wait:
		app.Hintf("%s", cli.Lines(r.text))
		return watchOperation(ctx, app, c, out, started.OperationID)
	default:
		r.Operation = started.OperationID
		r.text += "\n" + startedText(req, started.OperationID)
	}
	return r.print(app, out)
}

// joinOperation returns the running operation that does what req asks for, as if it had just started.
func joinOperation(parent context.Context, app *cli.App, c *metaclient.Client, req *chronikapi.StartOperationRequest) (*chronikapi.StartOperationResponse, error) {
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	all, err := c.Operations(ctx, 0)
	if err != nil {
		return nil, err
	}
	for _, o := range all {
		if o.Kind == req.Kind && o.Node == req.NodeID && o.Running() {
			return &chronikapi.StartOperationResponse{OperationID: o.ID}, nil
		}
	}
	return requestOperation(parent, app, c, req, false) // it has ended meanwhile
}

func (r *nodeResult) print(app *cli.App, out *cli.Output) error {
	return app.Print(out, cli.View{Kind: "NodeAdmission", Doc: r, Names: []string{fmt.Sprintf("node/%d", r.Node)}, Text: func(w io.Writer, _ cli.Style) error {
		_, err := fmt.Fprintln(w, r.text)
		return err
	}})
}

// shortDisk returns the first characters of a disk id.
func shortDisk(id [16]byte) string { return uuid.UUID(id).String()[:6] }
