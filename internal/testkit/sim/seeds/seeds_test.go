package seeds

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// report stands in for a test, and records its messages.
type report struct {
	testing.TB
	text string
}

func (r *report) Name() string                      { return "TestX" }
func (r *report) Logf(format string, args ...any)   { r.text += fmt.Sprintf(format+"\n", args...) }
func (r *report) Errorf(format string, args ...any) { r.Logf("ERROR "+format, args...) }

// expect runs a test with only the given variables. It must report want, and fail exactly if want begins with ERROR.
func expect(t *testing.T, variables, want string, test func(testing.TB)) {
	t.Helper()
	for _, name := range strings.Fields("SEED SEEDS FROM PROFILE STEPS BUG SLOW_BUGS SCALE RECORD LEFT_OUT") {
		t.Setenv("CHRONIK_"+name, "")
	}
	for _, variable := range strings.Fields(variables) {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv("CHRONIK_"+name, value)
	}
	r := &report{TB: t}
	if test(r); !strings.Contains(r.text, want) || strings.Contains(r.text, "ERROR") != strings.HasPrefix(want, "ERROR") {
		t.Errorf("with %q: want %q, got:\n%s", variables, want, r.text)
	}
}

// toy panics at seed 100, and fails from seed 103 on. Only its first seed reaches a situation.
func toy(r Run) (failure string, seen map[string]int) {
	switch {
	case r.Seed == 0:
		return "", map[string]int{"common": 1}
	case r.Seed == 100:
		panic("boom")
	case r.Seed >= 103:
		failure = "wrong"
	}
	return failure, nil
}

func TestRange(t *testing.T) {
	r := Range{Seeds: 10, Profiles: true, Situations: []string{"common", "rare"}, Rare: []string{"rare"}, Enough: 50}
	for variables, want := range map[string]string{
		"":                   `left to the soak, or to CHRONIK_SEEDS=50 with all profiles: ["rare"]`,
		"FROM=1":             `["common" "rare"]`,
		"SEEDS=9":            `["common" "rare"]`,
		"SEEDS=50 PROFILE=p": `["common" "rare"]`,
		"SEEDS=50":           "ERROR rare: never",
		"SEEDS=50 FROM=1":    "ERROR common: never",
		"SEEDS=1_000":        "ERROR seed 100: panic: boom",
		"FROM=101 PROFILE=p": "ERROR seed 103: wrong\nreplay: CHRONIK_SEED=103 CHRONIK_PROFILE=p go test ./internal/testkit/sim/seeds -run '^TestX$' -v",
		"SEED=104":           "ERROR wrong",
	} {
		expect(t, variables, want, func(t testing.TB) { r.Check(t, toy) })
	}
	r.Rare = nil
	expect(t, "", "ERROR rare: never", func(t testing.TB) { r.Check(t, toy) })
}

func TestMustFind(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.Mkdir("testdata", 0o755); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		variables, known, want string
		Mistake
	}{
		{"", "", "seed 103 ", Mistake{Seeds: 104}},
		{"", "", "ERROR", Mistake{Seeds: 103}}, // the panic does not count
		{"SCALE=2", "", "seed 103 ", Mistake{Seeds: 60}},
		{"", "", "seed 109 ", Mistake{Seeds: 12, From: 9, Stride: 10}},
		{"", "m 150\n", "seed 150 ", Mistake{Seeds: 200}},
		{"", "m 150\n", "ERROR", Mistake{Seeds: 50}}, // nor does a known seed beyond the budget
		{"", "m 7\n", "seed 103 ", Mistake{Seeds: 200}},
		{"", "", "left to the soak", Mistake{Seeds: 1, Slow: true}},
		{"SLOW_BUGS=1", "", "ERROR", Mistake{Seeds: 1, Slow: true}},
		{"BUG=l,m SEED=500", "", "seed 500 ", Mistake{Seeds: 1, Slow: true}},
	} {
		if err := os.WriteFile("testdata/TestX.seeds", []byte(c.known), 0o644); err != nil {
			t.Fatal(err)
		}
		c.Mistake.Name, c.Model = "m", true
		expect(t, c.variables, c.want, func(t testing.TB) { MustFind(t, toy, []Mistake{c.Mistake}) })
	}
}

func TestMustListAndMustRepeatCanFail(t *testing.T) {
	expect(t, "", "ERROR", func(t testing.TB) { MustList(t, []Mistake{{Name: "a", Model: true}}, []string{"a"}) })
	runs := 0
	expect(t, "", "ERROR", func(t testing.TB) {
		MustRepeat(t, func(r Run) (string, map[string]int) { runs++; r.Trace("%d", runs); return "", nil }, 1)
	})
}
