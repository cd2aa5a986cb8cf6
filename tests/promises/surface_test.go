package promises

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
)

var (
	update    = flag.Bool("update", false, "add what the build offers to the lists in testdata")
	surfaceOf = flag.String("surface-of", "", "take the surface from the binaries of this `commit` instead of the working tree")
)

// lists names the files in testdata, and says whether each must be complete. Output may have optional fields that its list lacks.
var lists = map[string]bool{
	"commands": true, "flags": true, "settings": true, "variables": true, "routes": true, "metrics": true, "apis": true,
	"exits": true, "text": true, "csv": true, "codes": true, "json": false,
	"export": true, "chroniktest": true,
}

// surface is what a build offers, as lines of the lists.
type surface struct {
	mu    sync.Mutex
	lines map[string]map[string]bool // by list; false if the line holds but is not worth listing
}

func newSurface() *surface {
	s := &surface{lines: map[string]map[string]bool{}}
	for list := range lists {
		s.lines[list] = map[string]bool{}
	}
	return s
}

func (s *surface) add(list, format string, args ...any) {
	s.put(list, fmt.Sprintf(format, args...), true)
}

func (s *surface) put(list, line string, worthListing bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lines[list][line] = s.lines[list][line] || worthListing
}

// compare returns the listed lines that do not hold, and the lines that are not listed yet.
func (s *surface) compare(list string, listed []string) (broken, unlisted []string) {
	rest := maps.Clone(s.lines[list])
	for _, line := range listed {
		if _, ok := s.lines[list][line]; !ok {
			broken = append(broken, line)
		}
		delete(rest, line)
	}
	maps.DeleteFunc(rest, func(_ string, worthListing bool) bool { return !worthListing })
	return broken, slices.Sorted(maps.Keys(rest))
}

func lines(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == '\n' })
}

func listPath(list string) string { return "testdata/" + list + ".txt" }

func readList(t *testing.T, list string) []string {
	t.Helper()
	b, err := os.ReadFile(listPath(list))
	if err != nil {
		t.Fatal(err)
	}
	return lines(string(b))
}

func TestSurface(t *testing.T) {
	t.Parallel()
	var bin string
	if *surfaceOf != "" {
		bin = releaseBuild(t, *surfaceOf)
	} else {
		bin = thisBuild(t)
	}
	s, all := newSurface(), commands{}
	for _, tool := range tools {
		all.readHelp(newRig(t, bin), s, tool)
	}
	s.recordCodes(t)
	s.recordChroniktest(t)
	t.Run("scenario", func(t *testing.T) {
		for name, scenario := range scenarios {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				scenario(&script{rig: newRig(t, bin), name: name, surface: s, commands: all})
			})
		}
	})
	if t.Failed() {
		return
	}
	if *surfaceOf == "" {
		all.checkCovered(t, s)
	}
	for list, complete := range lists {
		listed := readList(t, list)
		broken, unlisted := s.compare(list, listed)
		switch {
		case len(broken) > 0:
			t.Errorf("%s promises what this build does not offer:\n%s\nIt offers these lines, which are not listed:\n%s",
				listPath(list), strings.Join(broken, "\n"), strings.Join(unlisted, "\n"))
		case *update:
			listed = append(listed, unlisted...)
			slices.Sort(listed)
			if err := os.WriteFile(listPath(list), []byte(strings.Join(slices.Compact(listed), "\n")+"\n"), 0o644); err != nil {
				t.Error(err)
			}
		case len(unlisted) > 0:
			report := t.Logf
			if complete {
				report = t.Errorf
			}
			report("%s lacks these lines; to promise them, run: go test ./tests/promises -run TestSurface -update\n%s",
				listPath(list), strings.Join(unlisted, "\n"))
		}
	}
}

func TestListsOnlyGrow(t *testing.T) {
	if strings.TrimSpace(output(t, "git", "rev-parse", "--is-shallow-repository")) != "false" {
		t.Fatal("the history of the lists is incomplete; run: git fetch --unshallow")
	}
	for list := range lists {
		listed := readList(t, list)
		if !slices.IsSorted(listed) {
			t.Fatalf("%s is not sorted; -update sorts it", listPath(list))
		}
		history := output(t, "git", "log", "--follow", "--patch", "--unified=0", "--no-color", "--output-indicator-new=>", "--format=",
			"--", listPath(list))
		if !strings.Contains(history, "\n>") {
			t.Errorf("%s has no committed lines", listPath(list))
		}
		for _, line := range lines(history) {
			if line, added := strings.CutPrefix(line, ">"); added {
				if _, found := slices.BinarySearch(listed, line); !found {
					t.Errorf("%s has lost a line: %s", listPath(list), line)
				}
			}
		}
	}
}
