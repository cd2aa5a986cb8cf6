package lint

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	// packageRow finds the first cell of a row in the table of packages.
	packageRow = regexp.MustCompile("(?m)^\\| (`[a-z/]+`(?:, `[a-z/]+`)*) \\|")
	// repositoryPath finds the path of a file or folder.
	repositoryPath = regexp.MustCompile("`((?:cmd|docs|internal|tests)/[A-Za-z0-9_./-]+)`")
)

// TestArchitectureListsEveryPackage checks the table in which a newcomer looks for the right package.
func TestArchitectureListsEveryPackage(t *testing.T) {
	text, err := os.ReadFile("../../../ARCHITECTURE.md")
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
				t.Errorf("ARCHITECTURE.md lists a package that does not exist: %v", err)
			}
		}
	}
	for _, p := range listPackages(t) {
		layer, name := place(p.ImportPath)
		if layer > 0 {
			name = layers[layer] + "/" + name
		}
		if layer >= 0 && !listed[name] {
			t.Errorf("ARCHITECTURE.md does not list internal/%s in its table of packages", name)
		}
	}
}

// TestDocumentsNameExistingFiles checks the paths of this repository in its documents.
func TestDocumentsNameExistingFiles(t *testing.T) {
	documents := []string{"../../../README.md", "../../../ARCHITECTURE.md"}
	for _, pattern := range []string{"../../../docs/*.md", "../../*/*/README.md", "../../*/*/*/README.md"} {
		more, err := filepath.Glob(pattern)
		if err != nil {
			t.Fatal(err)
		}
		documents = append(documents, more...)
	}
	found := 0
	for _, document := range documents {
		text, err := os.ReadFile(document)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range repositoryPath.FindAllStringSubmatch(string(text), -1) {
			found++
			if strings.HasPrefix(m[1], "tests/cluster/data/") {
				continue // created by start.sh
			}
			if _, err := os.Stat(filepath.Join("../../..", m[1])); err != nil {
				t.Errorf("%s names %s, which does not exist", filepath.Clean(document), m[1])
			}
		}
	}
	if found < 50 {
		t.Errorf("found only %d paths", found)
	}
}
