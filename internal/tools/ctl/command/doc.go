// Package command holds what the commands of chronikctl share. It defines no command and imports no package that does.
//
// Files: connect.go (the client), complete.go (names from the cluster), names.go (nodes, topics and partitions), selection.go (partitions
// as arguments), data_loss.go (--accept-data-loss), waiting.go (a silent cluster), errors.go (exit codes), items.go (a result for each
// item), cells.go (values in tables), findings.go (findings as text), stream.go (JSON of unknown length), visibility.go (results that
// are filtered or partial), stored_settings.go (values of settings, wherever they are set), trash.go (final deletions, names in the trash),
// watch.go (output that refreshes).
package command
