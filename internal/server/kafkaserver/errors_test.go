package kafkaserver

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/twmb/franz-go/pkg/kerr"
)

// domains are the packages whose errors are returned to clients.
var domains = []string{"cluster/controller", "cluster/session", "cluster/controllerclient", "meta/metadata", "meta/metalog", "storage/partition", "storage/recordbatch", "cluster/replica", "storage/wal", "coordinator/group", "coordinator/group/classic", "coordinator/group/consumer", "coordinator/group/offsets", "coordinator/group/share", "coordinator/statelog", "coordinator/share", "coordinator/share/queue"}

// TestErrorTableIsComplete checks that every exported sentinel of a domain package is mapped. A missing one would be returned as
// UNKNOWN_SERVER_ERROR, which looks like a server bug to clients.
func TestErrorTableIsComplete(t *testing.T) {
	mapped := map[string]bool{}
	for _, f := range parse(t, ".") {
		ast.Inspect(f, func(n ast.Node) bool {
			if lit, ok := n.(*ast.CompositeLit); ok && len(lit.Elts) == 2 && isIdent(lit.Type, "errorMapping") {
				if sel, ok := lit.Elts[0].(*ast.SelectorExpr); ok {
					mapped[fmt.Sprintf("%s.%s", sel.X, sel.Sel.Name)] = true
				}
			}
			return true
		})
	}
	for _, dir := range domains {
		pkg := filepath.Base(dir)
		found := 0
		for _, f := range parse(t, filepath.Join("../..", dir)) {
			for _, name := range sentinels(f) {
				found++
				if !mapped[pkg+"."+name] {
					t.Errorf("%s.%s has no Kafka error", pkg, name)
				}
			}
		}
		if found == 0 {
			t.Errorf("no sentinels found in %s", pkg)
		}
	}
}

func isIdent(e ast.Expr, name string) bool {
	id, ok := e.(*ast.Ident)
	return ok && id.Name == name
}

func parse(t *testing.T, dir string) []*ast.File {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var files []*ast.File
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".go") && !strings.HasSuffix(e.Name(), "_test.go") {
			f, err := parser.ParseFile(token.NewFileSet(), filepath.Join(dir, e.Name()), nil, 0)
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, f)
		}
	}
	return files
}

// sentinels returns the package variables named Err... that are created by errors.New.
func sentinels(f *ast.File) []string {
	var names []string
	for _, d := range f.Decls {
		g, ok := d.(*ast.GenDecl)
		if !ok || g.Tok != token.VAR {
			continue
		}
		for _, spec := range g.Specs {
			v := spec.(*ast.ValueSpec)
			for i, id := range v.Names {
				if strings.HasPrefix(id.Name, "Err") && i < len(v.Values) {
					if call, ok := v.Values[i].(*ast.CallExpr); ok && fmt.Sprint(call.Fun) == "&{errors New}" {
						names = append(names, id.Name)
					}
				}
			}
		}
	}
	return names
}

func TestErrorCodes(t *testing.T) {
	refusal := &controller.Refusal{Reason: controller.ErrInvalidConfig, Message: "why"}
	tests := []struct {
		err  error
		code int16
		text string // result of refusalText; "" for none
	}{
		{nil, 0, ""},
		{errors.New("nobody knows me"), kerr.UnknownServerError.Code, "nobody knows me"},
		{fmt.Errorf("wrapped: %w", kerr.InvalidTopicException), kerr.InvalidTopicException.Code, "wrapped: " + kerr.InvalidTopicException.Error()},
		{refusal, kerr.InvalidConfig.Code, "why"},
		{fmt.Errorf("%w: %w", metalog.ErrUnknownOutcome, metalog.ErrClosed), kerr.RequestTimedOut.Code,
			"The controller stopped or was replaced before it answered. The change may have been made: the metadata log shows it if so."},
		{controller.ErrUnknownTopic, kerr.UnknownTopicOrPartition.Code, ""},
		{&controller.Refusal{Reason: controller.ErrUnknownTopic, Message: "no\nsuch"}, kerr.UnknownTopicOrPartition.Code, "no?such"},
	}
	for _, tt := range tests {
		text := ""
		if s := refusalText(tt.err); s != nil {
			text = *s
		}
		if code := errorCode(tt.err); code != tt.code || text != tt.text {
			t.Errorf("%v: code %d and %q, want %d and %q", tt.err, code, text, tt.code, tt.text)
		}
	}
}

// Corruption of stored data is reported as a server error, whatever is wrong with the batch.
func TestDamageIsAStorageError(t *testing.T) {
	err := fmt.Errorf("read: %w: %w", partition.ErrCorrupt, recordbatch.ErrCRC)
	if code := errorCode(err); code != kerr.KafkaStorageError.Code {
		t.Errorf("error %d, want %d", code, kerr.KafkaStorageError.Code)
	}
}

// An error that is mapped twice gets the code of the first entry, so the second one would only mislead its readers.
func TestEachErrorIsMappedOnce(t *testing.T) {
	seen := map[error]int16{}
	for _, m := range errorTable {
		if code, twice := seen[m.err]; twice {
			t.Errorf("%q is mapped to %d and to %d", m.err, code, m.code.Code)
		}
		seen[m.err] = m.code.Code
	}
}

// Members of groups and transactional producers retry while a coordinator cannot store anything, but not after the storage's own error.
func TestCoordinatorErrorsHideTheirCause(t *testing.T) {
	for _, tc := range []struct {
		err  error
		want *kerr.Error
	}{
		{fmt.Errorf("%w: %w", statelog.ErrNotAvailable, replica.ErrNotEnoughReplicas), kerr.CoordinatorNotAvailable},
		{errors.Join(statelog.ErrLoading, replica.ErrNotLeader), kerr.CoordinatorLoadInProgress},
		{fmt.Errorf("%w: %w", statelog.ErrNotCoordinator, replica.ErrNotLeader), kerr.NotCoordinator},
	} {
		for name, code := range map[string]int16{"group": groupCode(tc.err), "transaction": txnCode(tc.err, 5), "commit": txnCommitCode(tc.err, 5)} {
			if code != tc.want.Code {
				t.Errorf("%s: %v has code %d, want %v", name, tc.err, code, tc.want)
			}
		}
	}
}
