// Package storesim simulates clusters with an object store: uploads, reads, backups, sweeps, claims and restores under faults. README.md
// says what is real, what is checked, and which mistakes are seeded. A seed determines the whole run.
//
// Concurrency: each seed runs in one goroutine, with coroutines.
//
// Files, all of them tests:
//
//	sim_test.go            seeds
//	scorecard_test.go      seeded mistakes
//	schedule_test.go       time, network and processes
//	world_test.go          a run, its theme and its profile
//	store_test.go          the store and its faults
//	batch_test.go          records, batches and the filter of a consumer
//	log_test.go            local logs and their cleaner
//	cluster_test.go        the metadata log, copies of the disks, and elections
//	node_test.go           crashes, and how heads reach the controller
//	replica_test.go        followers
//	leader_test.go         S11, uploads, retention and DeleteRecords
//	term_test.go           the controller: owner, backups, sweeps and claims
//	member_test.go         a node's part in a backup
//	restore_test.go        restores
//	clients_test.go        producers, the application and readers
//	operator_test.go       the commands, and the stories of a run
//	content_test.go        how the checker reads the store
//	check_log_test.go      checks of heads, leaders and fetches
//	check_store_test.go    checks of deletes, backups, claims and orphans
//	check_restore_test.go  checks of restores
package storesim
