package lint

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// guideWords is the limit for the pages directly in docs/.
const guideWords = 1500

var (
	// history finds dates, commits, issues, and the usual phrases of a diary.
	history = regexp.MustCompile(`(?i)\b(20\d\d-\d\d-\d\d|commit [0-9a-f]{7,}|issue #?\d+|(was|were|has been|have been) (fixed|tried)|(last|earlier) build|prototypes?)\b`)
	// measured finds the part of the page on performance that bench/side-by-side.py replaces.
	measured = regexp.MustCompile(`(?s)<!-- side-by-side: begin, written by make bench-compare -->.*<!-- side-by-side: end -->`)
)

func TestIndexListsEveryPage(t *testing.T) {
	files := repository(t)
	listed := captures(markdownLink, files["docs/README.md"])
	for name := range files {
		if page, ok := strings.CutPrefix(name, "docs/"); ok && path.Ext(page) == ".md" && page != "README.md" && !slices.Contains(listed, page) {
			t.Errorf("docs/README.md does not link to %s", page)
		}
	}
}

func TestGuidesStayShort(t *testing.T) {
	for name, text := range repository(t) {
		if n := len(strings.Fields(text)); path.Dir(name) == "docs" && n >= guideWords {
			t.Errorf("%s has %d words, and must stay under %d: move details to docs/reference", name, n, guideWords)
		}
	}
}

// TestDocumentsTellNoHistory leaves out code, because commands and their output may contain dates.
func TestDocumentsTellNoHistory(t *testing.T) {
	for name, text := range repository(t) {
		if path.Ext(name) != ".md" {
			continue
		}
		for _, found := range captures(history, inlineCode.ReplaceAllString(fencedCode.ReplaceAllString(text, ""), "")) {
			t.Errorf("%s says %q: describe the present, and leave the history to commit messages", name, found)
		}
	}
}

func TestReadmeHasTheMeasuredFigures(t *testing.T) {
	files := repository(t)
	table := regexp.MustCompile(` \(p50 [^)]*\)`).ReplaceAllString(measured.FindString(files["docs/reference/performance.md"]), "")
	before, rest, _ := strings.Cut(files["README.md"], "| work | Chronik | Kafka |\n|---|---|---|\n")
	rows, after, _ := strings.Cut(rest, "\n\n")
	if table == "" || rows == "" {
		t.Fatal("README.md or docs/reference/performance.md lacks its table of figures")
	}
	for row := range strings.SplitSeq(rows, "\n") {
		if !strings.Contains(table, "\n"+row) {
			t.Errorf("README.md has a row that docs/reference/performance.md does not: %s", row)
		}
	}
	for _, figure := range regexp.MustCompile(`\d[\d.,]*( m?s| times|( \w+)?/s)\b|millisecond`).FindAllString(before+after, -1) {
		t.Errorf("README.md has a figure outside its table: %s", figure)
	}
}
