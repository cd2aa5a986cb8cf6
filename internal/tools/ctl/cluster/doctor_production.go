package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

const productionPrefix = "production-"

const (
	// timeToNotice is how long the trash and a backup must last, so that somebody can notice a mistake and undo it.
	timeToNotice = time.Hour
	// longestBackupInterval is how much time of records a production cluster may lose with all its disks.
	longestBackupInterval = 24 * time.Hour
	// firstTrashVersion is the first metadata.version with a trash.
	firstTrashVersion = 2
)

// productionChecks are the items of docs/production.md, in its order. Their codes are stable, and follow productionPrefix.
var productionChecks = []struct {
	code, next string
	run        func(v *survey)
}{
	{"voters", "chronikctl cluster add-node --help", surveyVoters},
	{"replicas", "chronikctl topic alter TOPIC -r 3", surveyReplicas},
	{"min-isr", "chronikctl config set TOPIC min.insync.replicas=2   (cluster instead of TOPIC sets the default)", surveyMinISR},
	{"unclean-elections", "chronikctl config set TOPIC unclean.leader.election.enable=false   (cluster instead of TOPIC sets the default)", surveyUnclean},
	{"tls", "docs/security.md, Introduce TLS in a running cluster", surveyTLS},
	{"acls", "chronikctl acl list   (docs/security.md, Close a running cluster)", surveyACLs},
	{"backups", "chronikctl store status   (docs/backup.md says how to set up a store)", surveyBackups},
	{"trash", "chronikctl config set cluster topic.delete.delay.ms=1d", surveyTrash},
}

// productionFacts is what the checklist needs besides the status. What could not be read is missing.
type productionFacts struct {
	nodes   map[int32]*metaclient.ResourceConfig
	unclean map[string]string // by topic
	store   *health.Store
	acls    []metadata.ACL
}

func (x *examination) readProduction(parent context.Context) {
	f := &productionFacts{nodes: map[int32]*metaclient.ResourceConfig{}}
	if x.production = f; x.status == nil {
		return
	}
	ctx, cancel := x.app.WithTimeout(parent)
	defer cancel()
	var topics []string
	for _, p := range x.status.Partitions {
		topics = append(topics, p.Topic)
	}
	f.unclean = x.cluster.TopicValues(ctx, slices.Compact(topics), config.UncleanLeaderElection)
	f.store, _ = x.cluster.Store(ctx, chronikapi.DescribeStoreRequest{AllTopics: true})
	f.acls, _ = x.cluster.ACLs(ctx)
	var wg sync.WaitGroup
	var mu sync.Mutex // guards f.nodes
	for _, n := range x.status.Nodes {
		if n.State != health.Up {
			continue
		}
		wg.Go(func() {
			if found, err := x.cluster.Configs(ctx, metaclient.Resource{Node: n.ID}); err == nil {
				mu.Lock()
				defer mu.Unlock()
				f.nodes[n.ID] = &found[0]
			}
		})
	}
	wg.Wait()
}

// checkProduction returns a result for each item, or none without --production. An item passes only if all that it covers was read.
func (x *examination) checkProduction() (all []diagnosis) {
	if x.production == nil {
		return nil
	}
	for _, c := range productionChecks {
		d := diagnosis{Result: checkSkipped}
		var gaps []string
		if x.status != nil {
			v := &survey{productionFacts: x.production, status: x.status, seen: map[string]bool{}}
			c.run(v)
			d, gaps = judgePart(len(v.gaps) == 0, checkProblem, c.next, v.risks), v.gaps
		}
		d.Check, d.Evidence = productionPrefix+c.code, append([]string{}, slices.Concat(gaps, d.Evidence)...)
		all = append(all, d)
	}
	return all
}

// survey collects the risks that one check finds and the gaps in what it could read, each once.
type survey struct {
	*productionFacts
	status      *health.Status
	risks, gaps []string
	seen        map[string]bool
}

func (v *survey) add(to *[]string, text string) {
	if !v.seen[text] {
		v.seen[text], *to = true, append(*to, text)
	}
}

func (v *survey) risk(format string, args ...any) { v.add(&v.risks, fmt.Sprintf(format, args...)) }

func (v *survey) gap(format string, args ...any) {
	v.add(&v.gaps, "not checked: "+fmt.Sprintf(format, args...))
}

// eachPartition visits all partitions, with words for their topics.
func (v *survey) eachPartition(visit func(topic string, p *health.Partition)) {
	if v.status.Gap != nil {
		v.gap("some topics may be missing")
	}
	for _, p := range v.status.AllPartitions() {
		if p.Hidden && !p.Internal {
			visit("a topic that this user may not describe", &p)
		} else {
			visit("topic "+p.Topic, &p)
		}
	}
}

// eachNode visits the nodes whose settings were read. A setting without a value is "".
func (v *survey) eachNode(visit func(id int32, value func(name string) string)) {
	for _, n := range v.status.Nodes {
		switch settings := v.nodes[n.ID]; {
		case n.State != health.Up:
			v.gap("node %d is down", n.ID)
		case settings == nil:
			v.gap("the settings of node %d could not be read", n.ID)
		default:
			visit(n.ID, func(name string) string {
				if s := settings.Value(name); s != nil && s.Value != nil {
					return strings.TrimSpace(*s.Value)
				}
				return ""
			})
		}
	}
}

func isTrue(value string) bool { return strings.EqualFold(value, "true") }

func surveyVoters(v *survey) {
	if q := v.status.Quorum; q == nil {
		v.gap("the voters could not be read")
	} else if len(q.Voters) < 3 {
		v.risk("the cluster has %s: it stops when one is down", cli.Plural(len(q.Voters), "voter"))
	}
}

func surveyReplicas(v *survey) {
	v.eachPartition(func(topic string, p *health.Partition) {
		if n := len(p.Replicas) - len(p.Adding); n < 3 {
			v.risk("%s has partitions with %s", topic, cli.Plural(n, "replica"))
		}
	})
	v.eachNode(func(id int32, _ func(string) string) {
		if n, set := v.defaultReplicas(id); set && n < 3 {
			v.risk("new topics get %s", cli.Plural(n, "replica"))
		}
	})
}

// defaultReplicas returns the default.replication.factor of a node. Unless it is set, the number of nodes decides.
func (v *survey) defaultReplicas(node int32) (n int, set bool) {
	s := v.nodes[node].Value(config.DefaultReplicationFactor)
	if s == nil || s.Value == nil || s.Source == "default" {
		return 0, false
	}
	n, err := strconv.Atoi(*s.Value)
	return n, err == nil
}

func surveyMinISR(v *survey) {
	v.eachPartition(func(topic string, p *health.Partition) {
		switch {
		case p.MinISR < 0:
			v.gap("the settings of some topics could not be read")
		case p.MinISR < 2:
			v.risk("%s acknowledges records that only one node has", topic)
		case p.MinISR >= len(p.Replicas)-len(p.Adding):
			v.risk("%s refuses acks=all when one of its nodes is down", topic)
		}
	})
	v.eachNode(func(id int32, value func(string) string) {
		replicas, set := v.defaultReplicas(id)
		if !set {
			replicas = 3
		}
		switch n, _ := strconv.Atoi(value(config.MinInsyncReplicas)); {
		case n == 1:
			v.risk("new topics get min.insync.replicas=1")
		case n >= replicas:
			v.risk("new topics get min.insync.replicas=%d with %s", n, cli.Plural(replicas, "replica"))
		}
	})
}

func surveyUnclean(v *survey) {
	v.eachPartition(func(topic string, p *health.Partition) {
		if value, known := v.unclean[p.Topic]; !known {
			v.gap("the settings of some topics could not be read")
		} else if isTrue(value) {
			v.risk("%s may elect a leader that lacks acknowledged records", topic)
		}
	})
	v.eachNode(func(_ int32, value func(string) string) {
		if isTrue(value(config.UncleanLeaderElection)) {
			v.risk("new topics get unclean.leader.election.enable=true")
		}
	})
}

func surveyTLS(v *survey) {
	v.eachNode(func(id int32, value func(string) string) {
		protocols, listeners := map[string]string{}, config.SplitList(strings.ToUpper(value(config.Listeners)))
		for _, pair := range config.SplitList(strings.ToUpper(value(config.ListenerProtocols))) {
			name, protocol, _ := strings.Cut(pair, ":")
			protocols[strings.TrimSpace(name)] = strings.TrimSpace(protocol)
		}
		if len(listeners) == 0 {
			v.gap("node %d does not report its listeners", id)
		}
		for _, l := range listeners {
			if name, _, _ := strings.Cut(l, "://"); !config.Protocol(cmp.Or(protocols[name], name)).TLS() {
				v.risk("node %d has no TLS on its listener %s", id, name)
			}
		}
	})
}

func surveyACLs(v *survey) {
	v.eachNode(func(id int32, value func(string) string) {
		switch {
		case value(config.AuthorizerClass) == "" || isTrue(value(config.AuthorizerAudit)):
			v.risk("node %d does not enforce ACLs: every client has full access", id)
		case isTrue(value(config.AllowWithoutACL)):
			v.risk("node %d has %s=true", id, config.AllowWithoutACL)
		case slices.Contains(config.SplitPrincipals(value(config.SuperUsers)), "User:ANONYMOUS"):
			v.risk("on node %d, clients that do not log in are super users", id)
		case v.acls == nil:
			v.gap("the ACLs could not be read")
		}
	})
	for _, a := range v.acls {
		if opensCluster(a) {
			v.risk("this ACL is not limited to named users: %s", metaclient.ACLText(a))
		}
	}
}

// opensCluster reports whether an ACL lets all users, or clients that do not log in, change the cluster or use
// every topic. A topic or a prefix that is open to all is a decision about that topic.
func opensCluster(a metadata.ACL) bool {
	unnamed := a.Principal == "User:"+metadata.Wildcard || a.Principal == "User:ANONYMOUS"
	if !unnamed || a.Permission != metadata.PermissionAllow {
		return false
	}
	switch a.Operation {
	case metadata.OpDescribe, metadata.OpDescribeConfigs, metadata.OpIdempotentWrite:
		return false
	}
	allTopics := a.Resource == metadata.ACLTopic && a.Type == metadata.PatternLiteral && a.Name == metadata.Wildcard
	return allTopics || a.Resource == metadata.ACLCluster
}

func surveyBackups(v *survey) {
	switch s := v.store; {
	case s == nil:
		v.gap("the state of the store could not be read")
		return
	case s.State != chronikapi.StoreReady || s.Backups.NewestComplete == 0:
		v.risk("%s", s.Headline())
		return
	case s.Backups.IntervalMs == 0:
		v.risk("no backups are scheduled")
	case s.Backups.IntervalMs > longestBackupInterval.Milliseconds():
		v.risk("backups are %s apart: set store.backup_interval to 24h or less", health.RoughSpan(s.Backups.IntervalMs))
	}
	var retentionMs int64 // the longest counts
	for _, n := range v.store.Nodes {
		retentionMs = max(retentionMs, n.RetentionMs)
	}
	switch {
	case retentionMs == 0:
		v.gap("no node reports store.backup_retention")
	case retentionMs < timeToNotice.Milliseconds():
		v.risk("backups are kept for only %s: set store.backup_retention to 1h or more", msText(retentionMs))
	}
	for _, f := range v.status.Findings {
		if code := string(f.Code); f.NeedsAction() && (strings.HasPrefix(code, "backup-") || strings.HasPrefix(code, "store-")) {
			v.risk("see %s", code)
		}
	}
	for _, t := range v.store.Topics {
		if t.Mode == chronikapi.TopicExcluded || t.Frozen {
			v.risk("new records of topic %s are not backed up", t.Topic)
		}
	}
	if v.store.HiddenTopics > 0 || v.status.Store == nil {
		v.gap("the state of some topics could not be read")
	}
}

func surveyTrash(v *survey) {
	v.eachNode(func(id int32, value func(string) string) {
		switch ms, err := strconv.ParseInt(value(config.TopicDeleteDelayMs), 10, 64); {
		case err != nil:
			v.gap("node %d does not report a trash", id)
		case ms == 0:
			v.risk("deleted topics cannot be restored")
		case ms < timeToNotice.Milliseconds():
			v.risk("deleted topics can be restored for only %s, which is less than an hour", msText(ms))
		}
	})
	for _, n := range v.status.Nodes {
		if n.FinalizedVersion > 0 && n.FinalizedVersion < firstTrashVersion {
			v.risk("deleted topics cannot be restored until you run: chronikctl cluster upgrade --finalize")
		}
	}
}

func msText(ms int64) string { return cli.Duration(time.Duration(ms) * time.Millisecond) }
