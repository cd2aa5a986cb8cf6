package chronikapi

// RollbackRequest asks the controller to undo changes to the metadata, or for the plan.
type RollbackRequest struct {
	versioned
	// From and To are the offsets of the first and the last change. To is -1 for everything since From.
	From, To int64
	// By selects the changes of one author, by principal, client id or address; "" for all.
	By string
	// Only selects steps: terms separated by commas, each of which is settings, topics, placement, acls, safe, a setting, or an entity such as
	// topic/orders.
	Only string
	// RecreateEmpty recreates deleted topics whose records are gone.
	RecreateEmpty bool
	// AllowLoss permits steps that can lose records.
	AllowLoss bool
	// ValidateOnly only returns the plan.
	ValidateOnly bool
	// Digest and At are those of the plan that the user has agreed to.
	Digest string
	At     int64
}

func (r *RollbackRequest) fields(w *wire) {
	w.i64(&r.From)
	w.i64(&r.To)
	w.string(&r.By)
	w.string(&r.Only)
	w.bool(&r.RecreateEmpty)
	w.bool(&r.AllowLoss)
	w.bool(&r.ValidateOnly)
	w.string(&r.Digest)
	w.i64(&r.At)
}

// OptionalText is a string that may be absent.
type OptionalText struct {
	Exists bool
	Text   string
}

// RollbackStep is a step of a rollback, or a change that it keeps.
type RollbackStep struct {
	// Kind is what the step does: "setting", "delete-topic" (to the trash), "restore-topic", "recreate-topic", "rename-topic", "replicas", "acls", or "none"
	// if it is only reported.
	Kind string
	// Class is "safe", "lossy", "impossible" or "never".
	Class string
	// Entity is the key in the metadata log, such as config/topic/orders, and Field the setting or another part of it.
	Entity, Field string
	// Now is the current value, and Before the one before the changes. Secrets are replaced.
	Now, Before OptionalText
	// Reason is why the step can lose records or is not taken.
	Reason string
	// By, ClientID and Address are the principal, client id and host that last changed the field, if it is kept and they are known.
	By, ClientID, Address string
}

func (s *RollbackStep) fields(w *wire) {
	w.string(&s.Kind)
	w.string(&s.Class)
	w.string(&s.Entity)
	w.string(&s.Field)
	for _, t := range [...]*OptionalText{&s.Now, &s.Before} {
		w.bool(&t.Exists)
		w.string(&t.Text)
	}
	w.string(&s.Reason)
	w.string(&s.By)
	w.string(&s.ClientID)
	w.string(&s.Address)
}

// RollbackResponse contains the plan of a rollback.
type RollbackResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string
	// From and To are the offsets of the first and the last change, including the rest of their proposals.
	From, To int64
	// Digest identifies the steps, which apply to the metadata at offset At.
	Digest string
	At     int64
	Steps  []RollbackStep
	Kept   []RollbackStep
	// First and Last are the offsets of the changes that the rollback made, -1 for none.
	First, Last int64
}

func (r *RollbackResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
	w.i64(&r.From)
	w.i64(&r.To)
	w.string(&r.Digest)
	w.i64(&r.At)
	list(w, &r.Steps, func(w *wire, s *RollbackStep) { s.fields(w) })
	list(w, &r.Kept, func(w *wire, s *RollbackStep) { s.fields(w) })
	w.i64(&r.First)
	w.i64(&r.Last)
}
