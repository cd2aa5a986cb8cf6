package health

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// Every code is documented, because scripts may depend on it.
func TestDocumentListsTheCodes(t *testing.T) {
	source, err := os.ReadFile("finding.go")
	if err != nil {
		t.Fatal(err)
	}
	doc, err := os.ReadFile("../../../docs/reference/findings.md")
	if err != nil {
		t.Fatal(err)
	}
	codes := regexp.MustCompile(`Code = "([a-z-]+)"`).FindAllStringSubmatch(string(source), -1)
	if len(codes) < 15 {
		t.Fatalf("found only %d codes in finding.go", len(codes))
	}
	for _, c := range codes {
		if !strings.Contains(string(doc), "`"+c[1]+"`") {
			t.Errorf("docs/reference/findings.md does not describe %s", c[1])
		}
	}
}
