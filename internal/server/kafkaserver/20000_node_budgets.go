package kafkaserver

import (
	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// ownerResources says what the owners of a kind are names of. The owners of other kinds are clients and
// principals, which everyone who may describe the cluster can list.
var ownerResources = map[budget.Kind]metadata.ACLResource{
	budget.Groups:           metadata.ACLGroup,
	budget.ShareState:       metadata.ACLGroup,
	budget.TransactionalIDs: metadata.ACLTransactionalID,
	budget.Partitions:       metadata.ACLTopic,
}

// describeBudgets returns the budgets of a node, without the owners that the client may not describe.
func describeBudgets(budgets *budget.Set, x *access) (all []chronikapi.NodeBudget) {
	for _, u := range budgets.Usage() {
		b := chronikapi.NodeBudget{
			Kind:       string(u.Kind),
			UsedBytes:  u.UsedBytes,
			LimitBytes: u.LimitBytes,
			Refused:    u.Refused,
			Evicted:    u.Evicted,
		}
		resource, named := ownerResources[u.Kind]
		for _, o := range u.Owners {
			if !named || !x.hides(resource, o.Name) {
				b.Owners = append(b.Owners, chronikapi.BudgetOwner(o))
			}
		}
		all = append(all, b)
	}
	return all
}
