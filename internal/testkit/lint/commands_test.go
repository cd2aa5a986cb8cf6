package lint

import (
	"slices"
	"strings"
	"testing"
)

// subjectImports lists which subpackages of ctl may import which others. All may import command, which imports none.
var subjectImports = map[string][]string{
	"topic":   {"settings"},
	"cluster": {"history", "profile", "topic"},

	"kafkatools": {"records"},
	"manifest":   {"history", "security", "settings"},
	"servertool": {"cluster", "history", "security"},
}

func TestSubjectsOfCommandsStayApart(t *testing.T) {
	const folder = module + "/internal/tools/ctl/"
	found := 0
	for _, p := range listPackages(t) {
		for _, imp := range p.Imports {
			to, ok := strings.CutPrefix(imp, folder)
			if !ok {
				continue
			}
			found++
			from, inside := strings.CutPrefix(p.ImportPath, folder)
			switch {
			case to == "ctltest":
				t.Errorf("%s imports %s outside its tests", p.ImportPath, imp)
			case p.ImportPath+"/" == folder: // assembles the command tree
			case p.ImportPath == module+"/cmd/chronik-server" && to == "servertool":
			case p.ImportPath == module+"/cmd/chronikctl" && to == "kafkatools":
			case !inside, to != "command" && !slices.Contains(subjectImports[from], to):
				t.Errorf("%s must not import %s", p.ImportPath, imp)
			}
		}
	}
	if found == 0 {
		t.Errorf("nothing imports a package in %s", folder)
	}
}
