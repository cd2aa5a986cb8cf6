package kafkaserver

import (
	"fmt"
	"math/bits"
	"reflect"
	"strings"
	"sync/atomic"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/security/authz"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
)

// guard gives each request its access, and logs denials.
type guard struct {
	clusterView
	now     *atomic.Int64 // the server's coarse clock
	policy  atomic.Pointer[policy]
	audit   audit
	denials logGate
}

// access makes the authorization decisions for the client of a request. A nil access allows everything: there is no authorizer.
type access struct {
	guard      *guard
	authorizer *authz.Authorizer
	im         *metadata.Image
	client     authz.Client
	key        int16
}

// policy is the authorizer at a metadata image, nil for none.
type policy struct {
	im         *metadata.Image
	authorizer *authz.Authorizer
	overridden string // see overriddenSecurity
	// rulesSince is the offset of an image with the same authorizer and ACLs. Policies with the
	// same value make the same decisions.
	rulesSince int64
}

// authorizerAt returns the authorizer configured by the settings of this node and of the cluster, nil for none.
func (g *guard) authorizerAt(im *metadata.Image) *authz.Authorizer {
	return g.policyAt(im).authorizer
}

// policyAt returns the policy at an image.
func (g *guard) policyAt(im *metadata.Image) *policy {
	p := g.policy.Load()
	if p == nil || p.im != im {
		l := g.brokerLayers(im)
		last := p
		p = &policy{im, newAuthorizer(l), overriddenSecurity(l), im.Offset()}
		if last != nil && last.decidesLike(p) {
			p.rulesSince = last.rulesSince
		}
		if old := g.policy.Swap(p); p.overridden != "" && (old == nil || old.overridden != p.overridden) {
			g.log.Warn("the cluster overrides security settings of this node", "settings", p.overridden, "next", "chronikctl cluster security status")
		}
	}
	return p
}

// decidesLike reports whether two policies are known to make the same decisions.
func (p *policy) decidesLike(other *policy) bool {
	if p.authorizer == nil || other.authorizer == nil {
		return p.authorizer == other.authorizer
	}
	return p.im.SharesACLs(other.im) && reflect.DeepEqual(p.authorizer, other.authorizer)
}

// overriddenSecurity lists the node's own settings of the authorizer that have no effect, because the cluster has other values.
func overriddenSecurity(l config.Layers) string {
	var found []string
	for _, name := range []string{config.AuthorizerClass, config.AuthorizerAudit} {
		own, given := l.Static[name]
		if cluster, set := l.Default[name]; given && set && !strings.EqualFold(own, cluster) {
			found = append(found, fmt.Sprintf("%s is '%s' instead of '%s'", name, cluster, own))
		}
	}
	return strings.Join(found, ", ")
}

func newAuthorizer(l config.Layers) *authz.Authorizer {
	if config.BrokerString(config.AuthorizerClass, l) == "" {
		return nil
	}
	all := []string{metadata.AdminSocket}
	for _, values := range []map[string]string{l.Static, l.Default} { // those of the node and of the cluster add up
		all = append(all, config.SplitPrincipals(values[config.SuperUsers])...)
	}
	return &authz.Authorizer{SuperUsers: all, OpenWithoutACL: config.BrokerBool(config.AllowWithoutACL, l), Audit: config.BrokerBool(config.AuthorizerAudit, l)}
}

// enforces reports whether an authorizer enforces its decisions instead of only logging them.
func enforces(a *authz.Authorizer) bool { return a != nil && !a.Audit }

// Closed reports whether authorization is enforced and there is no super user to grant permissions.
func (s *Server) Closed() bool {
	a := s.guard.authorizerAt(s.image())
	return enforces(a) && len(a.SuperUsers) == 1 // the admin socket
}

// accessFor returns the access of a client to one request, nil without an authorizer.
func (g *guard) accessFor(key int16, c authz.Client) *access { return g.accessAt(g.image(), key, c) }

// accessAt is accessFor at an image.
func (g *guard) accessAt(im *metadata.Image, key int16, c authz.Client) *access {
	a := g.authorizerAt(im)
	if a == nil {
		return nil
	}
	return &access{guard: g, authorizer: a, im: im, client: c, key: key}
}

// access returns what the request's client may do.
func (r *request) access(g *guard) *access {
	return g.accessFor(r.key, authz.Client{Principal: r.principal(), Aliases: r.aliases(), Host: r.host})
}

// sees reports whether the client may use a resource that it did not name. Resources that it may not use are omitted from the response.
func (x *access) sees(op metadata.ACLOperation, t metadata.ACLResource, name string) bool {
	return x == nil || x.authorizer.Audit || x.allows(op, t, name)
}

// allows is the decision of the authorizer.
func (x *access) allows(op metadata.ACLOperation, t metadata.ACLResource, name string) bool {
	return x.authorizer.Decide(x.im, x.client, op, authz.Resource{Type: t, Name: name}).Allowed
}

// refuse returns nil if the client may use a resource, and otherwise the error to respond with.
func (x *access) refuse(op metadata.ACLOperation, t metadata.ACLResource, name string) error {
	if x == nil || x.allows(op, t, name) {
		return nil
	}
	d := &denial{x.client.Principal, op, t, name}
	if x.authorizer.Audit {
		x.guard.audit.add(x, d)
		return nil
	}
	if x.guard.denials.allow(x.guard.now.Load()) {
		x.guard.log.Warn("access denied", "principal", printable(d.principal), "peer", x.client.Host, "api", chronikapi.Name(x.key), "operation", string(op),
			"resource", string(t), "name", printable(name))
	}
	return d
}

// denial is the error for a resource that a client may not use.
type denial struct {
	principal string
	op        metadata.ACLOperation
	resource  metadata.ACLResource
	name      string
}

func (d *denial) Error() string {
	if d.resource == metadata.ACLCluster {
		return fmt.Sprintf("%s has no permission for the operation %s on the cluster", d.principal, d.op)
	}
	return fmt.Sprintf("%s has no permission for the operation %s on %s %s", d.principal, d.op, d.resource, d.name)
}

// Unwrap returns Kafka's error for the type of resource.
func (d *denial) Unwrap() error {
	switch d.resource {
	case metadata.ACLTopic:
		return kerr.TopicAuthorizationFailed
	case metadata.ACLGroup:
		return kerr.GroupAuthorizationFailed
	case metadata.ACLTransactionalID:
		return kerr.TransactionalIDAuthorizationFailed
	}
	return kerr.ClusterAuthorizationFailed
}

// topicName returns the name of a topic that a request identifies by name or by ID, and "" for an unknown ID. The ID takes precedence, as in the
// handlers: otherwise a client could name one topic and use another.
func (x *access) topicName(name string, id uuid.UUID) string {
	switch {
	case id.IsZero():
		return name
	case id == metadata.MetadataTopicID:
		return metadata.MetadataTopic
	}
	return x.im.LabelOf(id) // also of a topic in the trash, which may be restored before the request is executed
}

// operations returns the operations that the client may use on a resource, as a bit field (KIP-430).
func (x *access) operations(t metadata.ACLResource, name string) int32 {
	all := allOperations[t]
	if x == nil {
		return all
	}
	var may int32
	for rest := uint32(all); rest != 0; rest &= rest - 1 {
		if code := bits.TrailingZeros32(rest); x.sees(aclOperations[code], t, name) {
			may |= 1 << code
		}
	}
	return may
}

// clusterOperations returns the operations on the cluster, none for clients that may not describe it.
func (x *access) clusterOperations() int32 {
	if !x.sees(metadata.OpDescribe, metadata.ACLCluster, metadata.ClusterResource) {
		return 0
	}
	return x.operations(metadata.ACLCluster, metadata.ClusterResource)
}

// allOperations are the operations of each type of resource as bit fields.
var allOperations = func() map[metadata.ACLResource]int32 {
	all := map[metadata.ACLResource]int32{}
	for _, t := range []metadata.ACLResource{metadata.ACLTopic, metadata.ACLGroup, metadata.ACLCluster} {
		for _, op := range t.Operations() {
			all[t] |= 1 << codeOf(aclOperations, op)
		}
	}
	return all
}()
