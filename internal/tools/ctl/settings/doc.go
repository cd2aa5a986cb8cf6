// Package settings implements `chronikctl config`, and plans the changes of settings for `topic alter`. The invariants of package ctl
// apply.
//
// Files: config.go (resources and units), config_groups.go (names and patterns of groups), warn.go (values without effect),
// config_loss.go (changes that lose records); the others are named after the verb of their command.
package settings
