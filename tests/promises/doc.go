// Package promises tests that this build opens the data of earlier releases, and that programs written for them keep working.
//
// Why it exists: all other tests change together with the code, so they cannot notice that a flag, a field or a format is gone.
//
// Files: rig_test.go (the nodes and tools of one build). Data: data_test.go (the upgrade), fill_test.go (what the release writes),
// version4_test.go (its mirror, share group and store), version5_test.go (its discarded range and restored topics),
// incidents_test.go (its healed node and lost store), mixed_test.go (both releases in one cluster),
// contents_test.go (reads it back), deferred_test.go (settings that the release ignored), store_test.go (a store added during the upgrade).
// Surface: surface_test.go (the lists), help_test.go (commands and flags), settings_test.go, codes_test.go (findings),
// ports_test.go (routes, metrics and wire APIs), script_test.go (runs commands), fields_test.go (JSON and CSV), scenarios_test.go,
// export_test.go (the files of export and apply), chroniktest_test.go (the Go API).
package promises
