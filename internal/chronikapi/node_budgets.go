package chronikapi

// NodeBudget is the memory of one kind of state that clients create on a node; see package budget.
type NodeBudget struct {
	Kind                  string
	UsedBytes, LimitBytes int64
	Refused, Evicted      int64 // since the node's start
	// Owners use the most, the largest first. They are reported from 80 % of the limit on, and only if
	// the client may see them.
	Owners []BudgetOwner
}

// BudgetOwner is a name, or with Prefix all names that begin with it.
type BudgetOwner struct {
	Name   string
	Prefix bool
	Bytes  int64
}

func (r *NodeInfoResponse) budgetFields(w *wire) {
	list(w, &r.Budgets, func(w *wire, b *NodeBudget) {
		w.string(&b.Kind)
		w.i64(&b.UsedBytes)
		w.i64(&b.LimitBytes)
		w.i64(&b.Refused)
		w.i64(&b.Evicted)
		list(w, &b.Owners, func(w *wire, o *BudgetOwner) {
			w.string(&o.Name)
			w.bool(&o.Prefix)
			w.i64(&o.Bytes)
		})
	})
}
