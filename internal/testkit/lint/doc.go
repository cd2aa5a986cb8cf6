// Package lint holds the repository's own rules as tests.
//
// Why: a rule that is only written down erodes. The layering of ARCHITECTURE.md, the few packages that may import a
// heavy library, the package comments and the sizes of files and functions are checked on every `go test`.
//
// Invariants:
//  1. Every internal package stands in the folder of its layer; layers_test.go has their order.
//  2. Imports point only towards the leaves, or to a sibling that layers_test.go names.
//  3. Protocol cores are pure, and every rule that the code cites is defined in a README.
//
// The package has no code outside its tests.
//
// Files: layers_test.go (imports), pure_test.go (cores), rules_test.go (numbered rules), log_test.go (keys of log attributes), document_test.go
// (the table of packages), references_test.go (what documents and code refer to), manual_test.go (index, length, history, figures),
// source_test.go (sizes, names, unfinished work).
// commands_test.go has the imports between the subjects of chronikctl.
package lint
