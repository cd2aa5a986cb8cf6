// Package cli is the common framework of the command-line tools: flags, printers, prompts, progress, exit codes, completion.
//
// chronikctl, chronik-bench and chronik-top share one contract: the same flags, output formats and exit codes. It is implemented
// here once, because separate implementations would diverge.
//
// Invariants:
//  1. Standard output contains only the requested data. Progress, hints and errors go to standard error.
//  2. `-o json` prints exactly one valid JSON document that starts with "kind" and "version", even if some items failed.
//  3. Only Main converts an error into one of the exit codes in errors.go. A command returns errors and never exits.
//  4. All input and output goes through Env, so that tests can run every command without a terminal, a clock or a process.
//  5. Colour is never the only indication of a state: there is always a symbol and a word.
//  6. A change asks for confirmation, and the default is No. Without a terminal it needs --yes or --dry-run.
//  7. Text from the cluster stays text: it cannot control a terminal, forge a line or be a spreadsheet's formula.
//  8. A suggested command is safe to paste: Ctl quotes its arguments, and it has the flags of the Connection, without secrets.
//
// Concurrency: an App belongs to the goroutine that runs the command. A Progress is safe for concurrent use.
//
// Files: env.go (input and output), app.go (root command, Main), flags.go, errors.go (exit codes), output.go (formats), fields.go (CSV without a table),
// escape.go (foreign text), command.go (suggested commands), table.go, style.go (colour), prompt.go, progress.go, suggest.go (did you mean), completion.go, manual.go
// (manual pages and the command reference), size.go (numbers, sizes, times), plain.go (exact numbers in CSV), help.go.
package cli
