package config

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestEverySettingOfKafkaIsKnown compares the tables with the broker settings that Kafka 4.3.1 describes.
func TestEverySettingOfKafkaIsKnown(t *testing.T) {
	text, err := os.ReadFile("../../tests/conformance/golden/probe-1node.txt")
	if err != nil {
		t.Fatal(err)
	}
	_, described, _ := strings.Cut(string(text), "configs/describe-broker/names-types-flags")
	described, _, _ = strings.Cut(described, "configs/describe-")
	unsupported := 0
	for _, m := range regexp.MustCompile(`Configs Name=(\S+)( ReadOnly=true)?.* ConfigType=(\S+)`).FindAllStringSubmatch(described, -1) {
		switch s := BrokerSetting(m[1]); {
		case s == nil:
			t.Errorf("Kafka's %s is in no table", m[1])
		case m[3] == "PASSWORD" && !s.Refused:
			t.Errorf("%s is a secret, but would be stored and shown", m[1])
		case s.Unlisted:
			unsupported++
			if !s.Refused && s.ReadOnly != (m[2] != "") {
				t.Errorf("%s is read-only: %t, unlike in Kafka", m[1], s.ReadOnly)
			}
		}
	}
	const internal = 20 // Kafka does not describe these
	if unsupported+internal != len(unsupportedSettings) {
		t.Errorf("only %d of %d unsupported settings are Kafka's, in one table, once", unsupported, len(unsupportedSettings))
	}
}

func TestUnsafeValuesAreRefusedWithoutBeingShown(t *testing.T) {
	for _, s := range unsupportedSettings {
		for _, normalize := range []func(name, value string) (string, error){NormalizeBroker, NormalizeDynamicBroker} {
			_, err := normalize(s.Name, "hunter2")
			if s.Refused != errors.Is(err, ErrInvalidValue) || s.Refused && (strings.Contains(err.Error(), "hunter2") || !strings.Contains(err.Error(), s.NoEffect)) {
				t.Errorf("%s: %v", s.Name, err)
			}
		}
	}
	for _, tt := range []struct {
		name, value string
		want        error
	}{
		{"log.cleaner.enable", "true", nil}, {"log.cleaner.enable", "false", ErrInvalidValue},
		{"ssl.enabled.protocols", "TLSv1.3, TLSv1.2", nil}, {"ssl.enabled.protocols", "TLSv1.3", ErrInvalidValue},
		{"process.roles", "controller,broker", nil}, {"process.roles", "broker,broker", ErrInvalidValue},
		{"num.io.threads", strings.Repeat("9", maxIgnoredBytes+1), ErrInvalidValue}, {"zookeeper.connect", "h:1", ErrUnknownSetting},
	} {
		if _, err := NormalizeBroker(tt.name, tt.value); !errors.Is(err, tt.want) {
			t.Errorf("%s=%.20s: %v, want %v", tt.name, tt.value, err, tt.want)
		}
	}
}

// TestSettingsWithAnEffectAreUsed fails for a setting that claims an effect although no code of the server names it.
func TestSettingsWithAnEffectAreUsed(t *testing.T) {
	var code, tables strings.Builder
	for _, pattern := range []string{"*.go", "../server/*/*.go", "../cluster/*/*.go", "../meta/*/*.go", "../coordinator/*/*.go", "../coordinator/*/*/*.go"} {
		files, _ := filepath.Glob(pattern)
		for _, f := range files {
			text, err := os.ReadFile(f)
			switch {
			case err != nil:
				t.Fatal(err)
			case f == "kafka_tiering.go": // names settings and acts on them
				tables.Write(text)
				_, functions, _ := strings.Cut(string(text), "\nfunc ")
				code.WriteString(functions)
			case strings.HasPrefix(f, "kafka_"):
				tables.Write(text)
			case !strings.HasSuffix(f, "_test.go"):
				code.Write(text)
			}
		}
	}
	constants := map[string]string{}
	for _, m := range regexp.MustCompile(`\t(\w+) += "([a-z0-9.]+)"`).FindAllStringSubmatch(tables.String(), -1) {
		constants[m[2]] = m[1]
	}
	inherited := map[string]bool{}
	check := func(s Setting) {
		if strings.HasPrefix(s.Name, "compression.") && strings.HasSuffix(s.Name, ".level") {
			s.Name = ".level" // the code composes these names
		}
		named := strings.Contains(code.String(), `"`+s.Name+`"`) || constants[s.Name] != "" && strings.Contains(code.String(), constants[s.Name])
		if s.NoEffect == "" && !s.Derived && !named {
			t.Errorf("nothing uses %s: implement it, or mark it with noEffect", s.Name)
		}
	}
	for _, s := range topicSettings {
		check(s)
		for _, n := range s.Synonyms {
			inherited[n.Name] = true
			if got := BrokerSetting(n.Name); got.NoEffect != s.NoEffect || got.Deferred != s.Deferred {
				t.Errorf("%s does not have the effect of %s", n.Name, s.Name)
			}
		}
	}
	for _, s := range groupSettings {
		check(s)
		inherited[groupPrefix+s.Name], inherited[limitName(s.Name, "min")], inherited[limitName(s.Name, "max")] = true, true, true
	}
	inherited[ShareAssignors] = true // it has one possible value
	for _, s := range brokerSettings {
		if !inherited[s.Name] {
			check(s)
		}
	}
}

func TestWarnings(t *testing.T) {
	file := filepath.Join(t.TempDir(), "node.toml")
	const text = "[kafka]\ncompression.type = \"zstd\"\nlog.preallocate = true\nnum.partitions = 2\nunclean.leader.election.enable = false\n"
	load := func(more string) *Config {
		if err := os.WriteFile(file, []byte(text+more), 0o600); err != nil {
			t.Fatal(err)
		}
		c, err := Load(Options{File: file})
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	expect := func(got []string, want ...string) {
		t.Helper()
		for i := range max(len(got), len(want)) {
			if len(got) != len(want) || !strings.Contains(got[i], want[i]) {
				t.Fatalf("got %q, want %q", got, want)
			}
		}
	}
	t.Setenv("CHRONIK_KAFKA_NUM_IO_THREADS", "8")
	const preallocate, threads = "node.toml:3: log.preallocate has no effect: ", "CHRONIK_KAFKA_NUM_IO_THREADS: num.io.threads has no effect: "
	expect(load("").Warnings(false), "node.toml:2: compression.type has no effect until", preallocate, threads)

	t.Setenv("CHRONIK_KAFKA_LOG_CLEANUP_POLICY", "")
	expect(load("").Warnings(true), preallocate, threads, "an empty variable has no effect")
	for _, empty := range []string{`[]`, `""`} {
		c := load("log.cleanup.policy = " + empty)
		expect(c.Warnings(true), preallocate, threads)
		if policy := TopicString(CleanupPolicy, Layers{Static: c.StaticKafka()}); policy != "" {
			t.Errorf("%s is read as %q", empty, policy)
		}
	}

	s := BrokerSetting(TopicDeleteDelayMs)
	if s.Warning("0", SourceBroker, true) == "" || s.Warning("0", SourceBrokerDefault, true) != "" {
		t.Errorf("%s must warn for one broker, and not for all", s.Name)
	}
}
