// Package ctltest holds what the tests of ctl and its subpackages share. Only tests import it.
//
// Files: golden.go (expected output, which -update rewrites), fixtures.go (an app, a fake cluster and deleted topics).
package ctltest
