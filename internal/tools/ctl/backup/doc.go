// Package backup implements `chronikctl backup`. The nodes do the work and reach the store; the commands ask and show progress. The rules
// S16 and S17 are in internal/remote/tier/README.md.
//
// Files: backup.go (the command and what its subcommands share).
package backup
