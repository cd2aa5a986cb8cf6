package mutation_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/mutation"
	"github.com/chronik-io/chronik/internal/testkit/mutation/testdata/coin"
)

// TestSelectSeededBugs checks that one binary contains all mutations, and that only the selected one takes effect.
func TestSelectSeededBugs(t *testing.T) {
	if !mutation.Compiled() {
		mutation.Run(t, "testdata/coin")
		return
	}
	if want := []string{"forgets", "takes-negative"}; !slices.Equal(mutation.Names(), want) {
		t.Fatalf("mutations %v, want %v", mutation.Names(), want)
	}
	for _, c := range []struct {
		name string
		want int
	}{{"", 5}, {"takes-negative", 4}, {"forgets", 2}, {"", 5}} {
		if err := mutation.Select(c.name); err != nil {
			t.Fatal(err)
		}
		var p coin.Purse
		p.Add(3)
		p.Add(-1)
		p.Add(2)
		if got := p.Count(); got != c.want {
			t.Errorf("mutation %q: %d coins, want %d", c.name, got, c.want)
		}
	}
	if err := mutation.Select("unknown"); err == nil {
		t.Error("an unknown mutation was selected")
	}
}

// TestPatchesThatDoNotApply checks that a mutation which the source has outgrown is reported and never applied approximately.
func TestPatchesThatDoNotApply(t *testing.T) {
	source, err := os.ReadFile("testdata/coin/coin.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ name, patch, want string }{
		{"changed line", "Wrong.\n\n@@ func (p *Purse) Add(n int) {\n-\tif n <= 0 {\n+\tif false {\n", "x.patch:3: the mutation no longer applies: these lines occur 0 times in Purse.Add"},
		{"removed function", "Wrong.\n\n@@ func (p *Purse) Remove(n int) {\n-\treturn\n", "there is no Purse.Remove"},
		{"two places", "Wrong.\n\n@@ func (p *Purse) Add(n int) {\n-}\n+}\n", "occur 2 times"},
		{"signature", "Wrong.\n\n@@ func (p *Purse) Add(n int) {\n-func (p *Purse) Add(n int) {\n+func (p *Purse) Add(n int32) {\n", "must not change the signature"},
		{"syntax", "Wrong.\n\n@@ func (p *Purse) Add(n int) {\n-\tif n < 0 {\n", "does not parse"},
		{"no anchor", "Wrong.\n\n@@ func (p *Purse) Add(n int) {\n+\tn++\n", "no line that says where it belongs"},
		{"no description", "@@ func (p *Purse) Add(n int) {\n-\tp.coins += n\n", "a sentence that says what is wrong"},
		{"no hunk", "Wrong.\n", "at least one hunk"},
		{"no declaration", "Wrong.\n\n@@ -1 +1 @@\n-\tp.coins += n\n", "no function or type behind @@"},
	} {
		dir := t.TempDir()
		if err := os.MkdirAll(filepath.Join(dir, "testdata", "mutations"), 0o700); err != nil {
			t.Fatal(err)
		}
		for path, text := range map[string]string{"coin.go": string(source), "testdata/mutations/x.patch": c.patch} {
			if err := os.WriteFile(filepath.Join(dir, path), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := mutation.Apply(dir); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want an error with %q", c.name, err, c.want)
		}
	}
}
