package seeds

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/mutation"
	"github.com/chronik-io/chronik/internal/testkit/rounds"
)

// worthRecording is the length of a search from which its result is kept as a known seed.
const worthRecording = 200 * time.Millisecond

// Mistake is a line of a scorecard.
type Mistake struct {
	Name, Rule   string
	Profile      string
	Seeds        uint64 // within which it must be found
	From, Stride uint64 // the first seed, and the distance to the next if it is more than 1
	Model        bool   // it is no mutation: the simulator makes it when it sees Run.Mistake
	Slow         bool   // it is left out unless Thorough reports true
}

// Mutations returns a mistake for each mutation in this binary.
func Mutations(budget uint64) (mistakes []Mistake) {
	for _, name := range mutation.Names() {
		mistakes = append(mistakes, Mistake{Name: name, Seeds: budget})
	}
	return mistakes
}

// Thorough reports whether slow mistakes are wanted.
func Thorough() bool { return os.Getenv("CHRONIK_SLOW_BUGS") != "" || os.Getenv("CHRONIK_BUG") != "" }

// MustList fails unless the scorecard has exactly these mutations, and each of these mistakes of the model.
func MustList(t testing.TB, mistakes []Mistake, mutations []string, models ...string) {
	t.Helper()
	var listed []string
	for _, m := range mistakes {
		if !m.Model || slices.Contains(models, m.Name) {
			listed = append(listed, m.Name)
		}
	}
	exist := slices.Concat(mutations, models)
	slices.Sort(exist)
	if slices.Sort(listed); !slices.Equal(exist, listed) {
		t.Errorf("these mistakes exist:\n%v\nbut the scorecard lists:\n%v", exist, listed)
	}
}

// MustApplyOwn is the check of a simulator that keeps its mutations itself: each still fits the packages in dirs, and MustList holds.
func MustApplyOwn(t testing.TB, dirs []string, mistakes []Mistake, models ...string) {
	t.Helper()
	for _, dir := range dirs {
		if _, err := mutation.ApplyOwn(dir); err != nil {
			t.Error(err)
		}
	}
	names, _ := filepath.Glob("testdata/mutations/*/*.patch") // the pattern is valid
	for i, path := range names {
		names[i] = strings.TrimSuffix(filepath.Base(path), ".patch")
	}
	MustList(t, mistakes, names, models...)
}

// MustFind fails unless the simulation finds each mistake within its budget. It must run in the build that has the mutations.
func MustFind(t testing.TB, sim Sim, mistakes []Mistake) {
	t.Helper()
	only, path := os.Getenv("CHRONIK_BUG"), filepath.Join("testdata", t.Name()+".seeds")
	chosen := func(m Mistake) bool { return only == "" || slices.Contains(strings.Split(only, ","), m.Name) }
	if only != "" && !slices.ContainsFunc(mistakes, chosen) {
		t.Skipf("CHRONIK_BUG=%s is not on this scorecard", only)
	}
	known, record := readKnown(t, path), ""
	var left []string
	for _, m := range mistakes {
		switch {
		case !chosen(m):
		case m.Slow && !Thorough():
			left = append(left, m.Name)
		default:
			m.find(t, sim, known)
		}
		if seed, ok := known[m.Name]; ok {
			record += fmt.Sprintln(m.Name, seed)
		}
	}
	if len(left) > 0 {
		rounds.Leave(t, "%d of %d mistakes are left to the soak, or to CHRONIK_SLOW_BUGS=1: %v", len(left), len(mistakes), left)
	}
	if os.Getenv("CHRONIK_RECORD") != "" && record != "" {
		if err := errors.Join(os.MkdirAll("testdata", 0o755), os.WriteFile(path, []byte(record), 0o644)); err != nil {
			t.Error(err)
		}
	}
}

// find looks for one mistake, and updates its known seed.
func (m Mistake) find(t testing.TB, sim Sim, known map[string]uint64) {
	t.Helper()
	patch := m.Name
	if m.Model {
		patch = ""
	}
	if err := mutation.Select(patch); err != nil {
		t.Error(err)
		return
	}
	s := search{count: m.Seeds * Number(t, "CHRONIK_SCALE", 1), stride: max(m.Stride, 1), ignorePanics: true}
	s.Run = Run{Seed: m.From, Profile: m.Profile, Mistake: m.Name}
	if os.Getenv("CHRONIK_BUG") != "" && os.Getenv("CHRONIK_SEED") != "" {
		s.Seed, s.Trace, s.count = Number(t, "CHRONIK_SEED", 0), t.Logf, 1
		known = map[string]uint64{}
	}
	began, failure := time.Now(), ""
	seed, ok := known[m.Name]
	if ok && seed >= s.Seed && seed < s.Seed+s.count*s.stride {
		r := s.Run
		r.Seed = seed
		failure, _ = s.try(sim, r)
	}
	if failure == "" {
		delete(known, m.Name)
		if seed, failure, _ = s.hunt(sim); failure == "" {
			t.Errorf("%-3s %-36s NOT FOUND in %d seeds", m.Rule, m.Name, s.count)
			return
		}
		if time.Since(began) >= worthRecording && seed != m.From {
			known[m.Name] = seed
		}
	}
	t.Logf("%-3s %-36s seed %-6d %8v  %.200s", m.Rule, m.Name, seed, time.Since(began).Round(time.Millisecond), failure)
}

// readKnown reads lines with a name and a seed. The file need not exist.
func readKnown(t testing.TB, path string) map[string]uint64 {
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	known := map[string]uint64{}
	for line := range strings.Lines(string(text)) {
		name, seed, _ := strings.Cut(strings.TrimSpace(line), " ")
		if known[name], err = strconv.ParseUint(seed, 10, 64); err != nil {
			t.Fatalf("%s: %v", path, err)
		}
	}
	return known
}
