package cluster

import (
	"fmt"
	"math"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/platform"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// doctorChecks are the checks beyond those of cluster status. Their codes are stable, and listed in docs/reference/findings.md.
var doctorChecks = []struct {
	code    string
	cluster bool // it needs the cluster
	run     func(x *examination) diagnosis
}{
	{"address-loopback", true, checkLoopback},
	{"versions-mixed", true, checkVersions},
	{"disk-low", true, checkDisks},
	{"leaders-unbalanced", true, checkLeaders},
	{"offsets-topic-replicas", true, checkOffsetsTopic},
	{"group-retention-risk", true, checkRetention},
	{"group-missed-records", true, checkMissed},
	{"password-exposed", true, checkPasswords},
	{"acl-host-invalid", true, checkACLHosts},
	{"setting-without-effect", true, checkSettings},
	{"profile-readable", false, checkProfileFile},
	{"test-speedup", true, checkSpeedups},
	{"rack-tolerance", true, checkRacks},
}

// judge returns a diagnosis with the given result if there is evidence, and with the result ok otherwise.
func judge(result, next string, evidence []string) diagnosis {
	if len(evidence) == 0 {
		return diagnosis{Result: checkOK}
	}
	return diagnosis{Result: result, Evidence: evidence, Next: next}
}

// judgePart is judge for a check that may have seen only a part of the cluster. It passes only if it has seen the whole.
func judgePart(whole bool, result, next string, evidence []string) diagnosis {
	if len(evidence) == 0 && !whole {
		return diagnosis{Result: checkSkipped}
	}
	return judge(result, next, evidence)
}

// without returns the diagnosis of a check for which reads have failed, one for each gap. The check
// cannot pass then, and neither can the command.
func (d diagnosis) without(gaps ...string) diagnosis {
	if len(gaps) == 0 {
		return d
	}
	d.unread = true
	if d.Result == checkOK || d.Result == checkSkipped {
		d.Result = checkSkipped
		d.Next = "repeat the command, with a longer --timeout or as a user with more permissions"
	}
	for _, gap := range gaps {
		d.Evidence = append(d.Evidence, "not checked: "+gap)
	}
	return d
}

// skippedFor returns the diagnosis of a check whose facts are missing. err is nil or the error of the
// read, which may only say that this cluster does not have such facts.
func skippedFor(err error) diagnosis {
	d := diagnosis{Result: checkSkipped}
	if metaclient.ReadFailed(err) {
		return d.without(err.Error())
	}
	return d
}

// loopback reports whether an address is a loopback address.
func loopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	ip := net.ParseIP(host)
	return err == nil && (host == "localhost" || ip != nil && ip.IsLoopback())
}

// checkLoopback finds nodes that advertise a loopback address, which remote clients cannot reach.
func checkLoopback(x *examination) diagnosis {
	if slices.ContainsFunc(x.cluster.Target.Bootstrap, loopback) {
		return diagnosis{Result: checkOK} // the client is on the same machine
	}
	var bad []string
	for _, n := range x.status.Nodes {
		if loopback(n.Address) {
			bad = append(bad, fmt.Sprintf("node %d tells clients to connect to %s", n.ID, n.Address))
		}
	}
	return judge(checkProblem, "set advertise.kafka in the config file of the node, and restart it", bad)
}

func checkVersions(x *examination) diagnosis {
	by := map[string][]int32{}
	for _, n := range x.status.Nodes {
		if n.Version != "" {
			by[n.Version] = append(by[n.Version], n.ID)
		}
	}
	var found []string
	if len(by) > 1 {
		for _, v := range command.SortedTopics(by) {
			found = append(found, fmt.Sprintf("version %s: nodes %s", v, health.IDs(by[v])))
		}
	}
	known := !slices.ContainsFunc(x.status.Nodes, func(n health.Node) bool { return n.Version == "" })
	return judgePart(known, checkNote, "complete the upgrade of all nodes (docs/nodes.md, Upgrade)", found)
}

// checkSpeedups finds variables that are meant for tests. Nodes of earlier releases obey them without reporting it.
func checkSpeedups(x *examination) diagnosis {
	var found []string
	known := true
	for _, n := range x.status.Nodes {
		if n.Info == nil || n.Info.MirrorSpeedup == 0 {
			known = false
			continue
		}
		if by := n.Info.MirrorSpeedup; by > 1 {
			found = append(found, fmt.Sprintf("node %d runs with CHRONIK_TEST_MIRROR_SPEEDUP=%d: a promotion can miss clients that still write to the source", n.ID, by))
		}
		if by := n.Info.StoreSpeedup; by > 1 {
			found = append(found, fmt.Sprintf("node %d runs with CHRONIK_TEST_STORE_SPEEDUP=%d: a sweep can delete objects that are still in use", n.ID, by))
		}
	}
	return judgePart(known, checkProblem, "remove the variable from the environment of the node, and restart it", found)
}

// checkRacks says whether any one rack may fail now. What can be done about it is in the findings.
func checkRacks(x *examination) diagnosis {
	s := x.status
	d := diagnosis{Result: checkSkipped, Evidence: []string{s.RackLine()}}
	switch {
	case len(s.Racks) == 0:
		return diagnosis{Result: checkOmitted}
	case s.AnyRackMayFail():
		d.Result = checkOK
	case slices.ContainsFunc(s.Racks, func(r health.Rack) bool { return !r.MayFail && !r.Unknown }):
		d.Result, d.Next = checkNote, "chronikctl status"
	}
	return d
}

// lowDisk is the free share of a disk below which it is reported.
const lowDisk = 0.15

func checkDisks(x *examination) diagnosis {
	var found, gaps []string
	known := true
	for _, n := range x.status.Nodes {
		if n.TotalBytes <= 0 || n.FreeBytes < 0 {
			if n.State == health.Up && n.Address != "" && !n.Unlisted && n.Sizes == nil {
				gaps = append(gaps, fmt.Sprintf("node %d has not described its disks", n.ID))
			}
			known = known && n.Address == "" && !n.Unlisted && n.State == health.Up // a controller of Kafka has no replicas
			continue
		}
		if float64(n.FreeBytes) < lowDisk*float64(n.TotalBytes) {
			found = append(found, fmt.Sprintf("node %d has %s of %s free", n.ID, cli.Bytes(n.FreeBytes), cli.Bytes(n.TotalBytes)))
		}
	}
	return judgePart(known, checkProblem, "chronikctl topic list   (shows the sizes; lower retention.ms, delete topics, or add a node)", found).without(gaps...)
}

// checkLeaders finds nodes that lead fewer partitions than they should although they are in sync.
func checkLeaders(x *examination) diagnosis {
	away, all := map[int32]int{}, 0
	partitions := x.status.AllPartitions()
	for _, p := range partitions {
		if len(p.Replicas) > 1 && p.Leader != p.Replicas[0] && slices.Contains(p.Live, p.Replicas[0]) {
			away[p.Replicas[0]]++
			all++
		}
	}
	if all*10 <= len(partitions) {
		return judgePart(x.status.Gap == nil, "", "", nil)
	}
	var found []string
	for _, n := range x.status.Nodes {
		if away[n.ID] > 0 {
			found = append(found, fmt.Sprintf("node %d does not lead %s that prefer it", n.ID, cli.Plural(away[n.ID], "partition")))
		}
	}
	return judge(checkNote, "chronikctl partition elect   (the cluster does it itself within minutes)", found)
}

// checkOffsetsTopic finds a cluster of several nodes whose groups lose their coordinator if a single node fails.
func checkOffsetsTopic(x *examination) diagnosis {
	var found, next []string
	want, seen := min(3, len(x.status.Nodes)), false
	for _, t := range []struct{ topic, groups string }{{"__consumer_offsets", "groups"}, {"__share_group_state", "share groups"}} {
		fewest := math.MaxInt
		for _, p := range x.status.AllPartitions() {
			if p.Topic == t.topic {
				fewest, seen = min(fewest, len(p.Replicas)), true
			}
		}
		if fewest < want {
			found = append(found, fmt.Sprintf("%s has partitions with %s: %s stop when a node is down", t.topic, cli.Plural(fewest, "replica"), t.groups))
			next = append(next, cli.Ctl("topic alter", t.topic).With("-r", want).String())
		}
	}
	if len(found) == 0 {
		return judgePart(x.status.Gap == nil || seen, "", "", nil)
	}
	return judge(checkProblem, strings.Join(next, "\n"), found)
}

// checkProfileFile finds passwords that other users of this machine can read.
func checkProfileFile(x *examination) diagnosis {
	all, err := metaclient.LoadProfiles(x.app)
	if err != nil {
		return judge(checkProblem, "correct the file", []string{err.Error()})
	}
	info, err := os.Stat(all.Path)
	if err != nil || platform.Permissions(info)&0o077 == 0 {
		return diagnosis{Result: checkOK}
	}
	var found []string
	for _, n := range all.Names() {
		for k, v := range all.Profiles[n].Settings {
			if cli.Secret(k, v) {
				found = append(found, fmt.Sprintf("%s has %s of profile %s, and its mode is %s", all.Path, k, n, info.Mode().Perm()))
			}
		}
	}
	slices.SortFunc(found, strings.Compare)
	return judge(checkProblem, "chmod 600 "+all.Path, found)
}
