package chronikapi

import (
	"fmt"
	"time"
)

// ApplyTime is how long an ApplyRequest may take, including the wait for a controller.
const ApplyTime = 30 * time.Second

// The most that an ApplyRequest may list, and the most steps of its plan.
const (
	MaxApplyTopics   = 10_000
	MaxApplySettings = 10_000
	MaxApplyACLs     = 50_000
	MaxApplySteps    = maxElements
	maxApplyScopes   = 100
)

// The lists of an ApplyRequest, and the kinds of things that it prunes.
const (
	ApplyTopics   = "topics"
	ApplySettings = "settings"
	ApplyACLs     = "acls"
	ApplyQuotas   = "quotas" // only as a scope; quotas are listed as settings
)

// The kinds of steps.
const (
	StepCreateTopic   = "create-topic"
	StepAddPartitions = "add-partitions"
	StepSetting       = "setting"
	StepDeleteTopic   = "delete-topic"
	StepCreateACL     = "create-acl"
	StepDeleteACL     = "delete-acl"
	StepNone          = "none" // a difference that is only reported
)

// ApplyRequest asks the controller to make the metadata match a description in one proposal, or for the plan.
type ApplyRequest struct {
	versioned
	Topics   []ApplyTopic
	Settings []ApplyResource
	ACLs     []ApplyACL
	// Prune deletes what is in one of the scopes and is not listed.
	Prune []ApplyScope
	// AllowLoss permits steps of the class "lossy".
	AllowLoss bool
	// ValidateOnly only returns the plan.
	ValidateOnly bool
	// Digest is that of the plan that the user has agreed to.
	Digest string
}

// CheckSize returns an error if the request lists more than its limits allow.
func (r *ApplyRequest) CheckSize() error {
	for _, l := range [...]struct {
		what    string
		n, most int
	}{{"topics", len(r.Topics), MaxApplyTopics}, {"resources with settings or quotas", len(r.Settings), MaxApplySettings},
		{"ACLs", len(r.ACLs), MaxApplyACLs}, {"scopes", len(r.Prune), maxApplyScopes}} {
		if l.n > l.most {
			return fmt.Errorf("%d %s are too many for one apply, which takes at most %d", l.n, l.what, l.most)
		}
	}
	return nil
}

// ApplyTopic is a topic with all of its own settings. A count of 0 is the default for a new topic, and matches any existing one.
type ApplyTopic struct {
	Name                          string
	Partitions, ReplicationFactor int32
	Settings                      []ApplyValue
}

// ApplyValue is a setting or a quota.
type ApplyValue struct{ Name, Value string }

// ApplyResource has all quotas of an entity (type "quota", named as by metadata.QuotaEntity), all settings of a group ("group"), or some
// settings of a broker ("broker"; the name is "" for the cluster).
type ApplyResource struct {
	Type, Name string
	Settings   []ApplyValue
}

// ApplyACL is an ACL in the terms of metadata.ACL.
type ApplyACL struct{ Resource, Pattern, Name, Principal, Host, Operation, Permission string }

// ApplyScope selects topics, ACLs or quotas by a prefix of the name of the topic, of the ACL's resource, or of the quota's entity.
type ApplyScope struct{ Kind, Prefix string }

func (r *ApplyRequest) fields(w *wire) {
	values := func(w *wire, v *ApplyValue) { w.strings(&v.Name, &v.Value) }
	list(w, &r.Topics, func(w *wire, t *ApplyTopic) {
		w.string(&t.Name)
		w.i32(&t.Partitions)
		w.i32(&t.ReplicationFactor)
		list(w, &t.Settings, values)
	})
	list(w, &r.Settings, func(w *wire, s *ApplyResource) {
		w.strings(&s.Type, &s.Name)
		list(w, &s.Settings, values)
	})
	list(w, &r.ACLs, func(w *wire, a *ApplyACL) {
		w.strings(&a.Resource, &a.Pattern, &a.Name, &a.Principal, &a.Host, &a.Operation, &a.Permission)
	})
	list(w, &r.Prune, func(w *wire, s *ApplyScope) { w.strings(&s.Kind, &s.Prefix) })
	w.bool(&r.AllowLoss)
	w.bool(&r.ValidateOnly)
	w.string(&r.Digest)
}

// ApplyStep is one difference between the metadata and an ApplyRequest.
type ApplyStep struct {
	Kind string
	// Entity is the key in the metadata log, such as topic/orders or config/topic/orders. Field is a setting, "name", "partitions",
	// "replication-factor" or "acls".
	Entity, Field string
	Now, After    OptionalText
	// Class is "safe" or "lossy", and "impossible" for StepNone. Reason explains any other class than "safe", or is a warning.
	Class, Reason string
	// Undo is the class that a rollback would give to the reverse step, and UndoReason is why. Both are "" for StepNone.
	Undo, UndoReason string
	// Denied names a permission that the user lacks for the step.
	Denied string
}

// ApplyResponse contains the plan of an apply, which was executed unless the request only asked for it.
type ApplyResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string
	// ErrorList, ErrorIndex and ErrorField locate the item of the request that was refused, and its setting if that is known. ErrorList is ""
	// if the error is not about one item.
	ErrorList  string
	ErrorIndex int32
	ErrorField string
	// Digest identifies the steps.
	Digest string
	Steps  []ApplyStep
	// First and Last are the offsets of the changes that were made, -1 for none.
	First, Last int64
}

func (r *ApplyResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.strings(&r.ErrorMessage, &r.ErrorList)
	w.i32(&r.ErrorIndex)
	w.strings(&r.ErrorField, &r.Digest)
	list(w, &r.Steps, func(w *wire, s *ApplyStep) {
		w.strings(&s.Kind, &s.Entity, &s.Field)
		for _, t := range [...]*OptionalText{&s.Now, &s.After} {
			w.bool(&t.Exists)
			w.string(&t.Text)
		}
		w.strings(&s.Class, &s.Reason, &s.Undo, &s.UndoReason, &s.Denied)
	})
	w.i64(&r.First)
	w.i64(&r.Last)
}

// strings encodes or decodes consecutive fields.
func (w *wire) strings(fields ...*string) {
	for _, p := range fields {
		w.string(p)
	}
}
