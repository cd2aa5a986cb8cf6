package main

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
)

// answering returns a checker of the case "a", whose golden is "kafka", with a broker that gives one line or skips.
func answering(line string) *checker {
	return &checker{golden: transcript{"a": {"kafka"}}, expected: transcript{}, allowed: map[string]allowance{},
		run: func(probeCase, int, []string) ([]string, string) {
			if why, ok := strings.CutPrefix(line, skipMark); ok {
				return nil, why
			}
			return []string{line}, ""
		}}
}

// checkA runs the checker in a program with the cases "a" and "b", of which only the first is chosen.
func checkA(k *checker) (report string, ok bool) {
	var out strings.Builder
	ok = k.check(&out, []probeCase{{name: "a"}, {name: "b"}}, regexp.MustCompile("a"))
	return out.String(), ok
}

func TestVerdicts(t *testing.T) {
	own, inherited := &allowance{reason: "why"}, &allowance{reason: "why", inherited: true}
	const skip, abort = skipMark + "no API", abortMark + "no topic"
	for _, tc := range []struct {
		name, got, expected string
		allow               *allowance
		want, afterUpdate   verdict
	}{
		{"same", "kafka", "", nil, asKafka, asKafka},
		{"difference", "ours", "", nil, differs, differs},
		{"difference without a reason", "ours", "ours", nil, differs, differs},
		{"allowed difference", "ours", "ours", own, asAllowed, asAllowed},
		{"another difference", "wrong", "ours", own, differs, asAllowed},
		{"unrecorded difference", "ours", "", inherited, differs, asAllowed},
		{"allowed case aborts", abort, abort, own, notRun, notRun},
		{"allowed case is skipped", skip, "ours", own, stale, stale},
		{"needless allowance", "kafka", "", own, stale, stale},
		{"allowance of a smaller cluster", "kafka", "", inherited, asKafka, asKafka},
		{"difference is gone", "kafka", "ours", inherited, stale, asKafka},
		{"expected skip", skip, skip, nil, asSkipped, asSkipped},
		{"new skip", skip, "", nil, notRun, asSkipped},
		{"skip for another reason", skip, skipMark + "one node", nil, notRun, asSkipped},
		{"skip is gone", "kafka", skip, nil, stale, asKafka},
	} {
		t.Run(tc.name, func(t *testing.T) {
			k := answering(tc.got)
			if tc.expected != "" {
				k.expected["a"] = []string{tc.expected}
			}
			if tc.allow != nil {
				k.allowed["a"] = *tc.allow
			}
			for i, want := range []verdict{tc.want, tc.afterUpdate, tc.afterUpdate} {
				k.update = i == 1
				passes := want == asKafka || want == asAllowed || want == asSkipped
				if report, ok := checkA(k); ok != passes || !strings.HasPrefix(report, string(want)) {
					t.Errorf("run %d: passed %v, want %s:\n%s", i, ok, want, report)
				}
			}
		})
	}
}

func TestFilesAndProgramHaveTheSameCases(t *testing.T) {
	for want, change := range map[string]func(*checker){
		"gone: in the golden":    func(k *checker) { k.golden["gone"] = nil },
		"gone: in the expected":  func(k *checker) { k.expected["gone"] = nil },
		"gone: in an allow file": func(k *checker) { k.allowed["gone"] = allowance{} },
		"a: not in the golden":   func(k *checker) { delete(k.golden, "a") },
	} {
		k := answering("kafka")
		change(k)
		if report, ok := checkA(k); ok || !strings.Contains(report, want) {
			t.Errorf("passed %v, want %q:\n%s", ok, want, report)
		}
	}
}

func TestRunningNothingFails(t *testing.T) {
	if answering("kafka").check(t.Output(), []probeCase{{name: "a"}}, regexp.MustCompile("typo")) {
		t.Error("passed")
	}
}

func TestUpdateKeepsCasesThatAreNotChosen(t *testing.T) {
	k := answering(skipMark + "no API")
	k.update, k.expected = true, transcript{"b": {"one", "  two"}, "gone": {"x"}}
	checkA(k)
	path := filepath.Join(t.TempDir(), "expected")
	if err := k.expected.write(path); err != nil {
		t.Fatal(err)
	}
	got, err := readTranscript(path)
	if want := (transcript{"a": {skipMark + "no API"}, "b": {"one", "  two"}}); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func TestReadingFiles(t *testing.T) {
	file := func(text string) string {
		path := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	got, err := readAllowed(file("# comment\na # one\n") + "," + file("b # two\n"))
	if want := (map[string]allowance{"a": {"one", true}, "b": {"two", false}}); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
	for _, text := range []string{"a\n", "a # one\na # two\n"} {
		if _, err := readAllowed(file(text)); err == nil {
			t.Errorf("allow file %q was accepted", text)
		}
	}
	if _, err := readTranscript(file("== a\nx\n== a\ny\n")); err == nil {
		t.Error("a transcript with a case twice was accepted")
	}
}

func TestAnswerIsDueUnlessSilenceIsExpected(t *testing.T) {
	p := &probe{want: []string{"answer", "  no answer within 2 s", "connection closed"}}
	for i, want := range []bool{true, false, true, false} {
		if got := p.answerDue(); got != want {
			t.Errorf("line %d: due %v, want %v", i, got, want)
		}
		p.line("any")
	}
}
