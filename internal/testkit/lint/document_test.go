package lint

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// packageRow finds the first cell of a row in the table of packages.
var packageRow = regexp.MustCompile("(?m)^\\| (`[a-z0-9/]+`(?:, `[a-z0-9/]+`)*) \\|")

// TestEveryPackageIsListed checks the table in which a newcomer looks for the right package.
func TestEveryPackageIsListed(t *testing.T) {
	text, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(text), "\n## Packages\n")
	table, _, _ = strings.Cut(table, "\n## ")
	listed := map[string]bool{}
	for _, row := range packageRow.FindAllStringSubmatch(table, -1) {
		for _, name := range strings.Split(row[1], ", ") {
			name = strings.Trim(name, "`")
			listed[name] = true
			if _, err := os.Stat(filepath.Join("../..", name)); err != nil {
				t.Errorf("internal/README.md lists a package that does not exist: %v", err)
			}
		}
	}
	for _, p := range listPackages(t) {
		layer, name := place(p.ImportPath)
		if layer > 0 {
			name = layers[layer] + "/" + name
		}
		if layer >= 0 && !listed[name] {
			t.Errorf("internal/README.md does not list internal/%s in its table of packages", name)
		}
	}
}
