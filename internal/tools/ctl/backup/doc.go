// Package backup implements `chronikctl backup`. The nodes do the work and reach the store; the commands ask and show progress. The rules
// S16 and S17 are in internal/remote/tier/README.md.
//
// Files: backup.go (the command), job.go (waiting for the controller), info.go (how a backup is printed), now.go, list.go, keep.go,
// delete.go, verify.go, restore.go, restore_text.go and restore_topics.go, restore_untiered.go (what is special with --topic).
package backup
