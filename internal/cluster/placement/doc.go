// Package placement chooses the brokers for the replicas of new partitions, and plans how replicas move in a running cluster. It consists of
// pure functions.
//
// The controller makes these choices inside a proposal, which must give the same result whenever it runs on the same image. Separate
// functions with stated properties are also easier to test than parts of the controller.
//
// # Invariants
//
// README.md has the rules of Plan. Those of Assign are:
//
//  1. Equal input gives an equal assignment.
//  2. The replicas of a partition are on different brokers. The first one is live and is the preferred leader.
//  3. In one call, the numbers of partitions that live brokers lead differ by at most one. If all racks have the same number of live
//     brokers, the numbers of replicas that they hold differ by at most two. The partitions of one leader have different followers.
//  4. The replicas of a partition are spread over all live racks, or over as many racks as there are replicas.
//  5. Brokers that are down get replicas only if there are fewer live brokers than replicas, or to add a rack that is down while the live
//     replicas are at least two and meet min.insync.replicas.
//  6. A broker that is cordoned, of a higher rank or nearly full leads nothing, and follows only where 2, 4 or 5 need it. So does one
//     without a rack if there are as many live racks as replicas. A nearly full one leads if it gets the replicas anyway. 3 holds if
//     there are no such brokers.
//
// # Concurrency
//
// There is no shared state.
//
// # Files
//
//	racks.go      the rule for racks
//	placement.go  Assign
//	plan.go       Plan, its input and the order of moves
//	heal.go       PlanHeal
//	image.go      partitions of a metadata image as input
//	report.go     what a plan does to each node
//	refusal.go    what a plan cannot do, and why
//	state.go      the cluster while it is planned
//	place.go      replicas that must move or are missing
//	balance.go    racks, full disks, bytes and replicas
//	cursor.go     where the searches of balance.go continue
//	leaders.go    preferred leaders
package placement
