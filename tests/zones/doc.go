// Package zones tests real server processes in three zones under a checked load: the loss of a zone, and faults while a dead node is healed.
//
// A zone fails in two ways: its nodes are killed, or they are cut off from the other zones while they still reach each other and the
// clients. Every partition must acknowledge records again, and no acknowledged record may be missing. Whenever the status says that a zone
// may fail, a test may take it at its word. The limit of 10 s for an outage applies with CHRONIK_SPEED=1, and a generous one always.
//
// The tests whose names begin with TestZones do not run with -short; the soak selects them by that name. CHRONIK_SEED replays a history.
// The tests of healing need root: each node gets a tmpfs, because healing depends on how full the disks are.
//
// Files: rig_test.go (the cluster and its checks), loss_test.go (histories, and the loss of a zone), heal_test.go (faults during a heal).
package zones
