package metaclient

import (
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

func TestFormsOfAProfilesFile(t *testing.T) {
	const indented = `current = "a.b"

[profiles]
  [profiles."a.b"]
    bootstrap = ["h:1"]
    [profiles."a.b".settings]
      "sasl.password" = "'\"\\\u001b"
`
	want := map[string]Profile{"a.b": {Bootstrap: []string{"h:1"}, Settings: map[string]string{"sasl.password": "'\"\\\x1b"}}}
	for name, text := range map[string]string{
		"indented":     indented,
		"BOM and CRLF": "\ufeff" + strings.ReplaceAll(indented, "\n", "\r\n"),
		"capitals":     strings.NewReplacer("current", "Current", "bootstrap", "BOOTSTRAP").Replace(indented),
		"TOML 1.1": `current = "a.b"
profiles."a.b" = {
  bootstrap = ["h:1"],
  settings = {"sasl.password" = "\x27\"\\\e"},
}`,
	} {
		app := testApp(t, nil)
		writeFile(t, filepath.Join(app.ConfigDir, "profiles.toml"), text)
		for _, state := range []string{"as written", "saved again"} {
			got, err := LoadProfiles(app)
			if err != nil || got.Current != "a.b" || !reflect.DeepEqual(got.Profiles, want) {
				t.Fatalf("%s, %s: %+v, %v", name, state, got, err)
			}
			if err := got.Save(); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestErrorsInAProfilesFile(t *testing.T) {
	for text, want := range map[string]string{
		"[profiles.dev]\nbootstrp = []\n":                     "unknown key profiles.dev.bootstrp",
		"path = 'elsewhere'\n":                                "unknown key path",
		"[profiles.dev]\nbootstrap = 'h:1'\n":                 "profiles.toml:2:",
		"[profiles.dev.settings]\n'sasl.password' = secret\n": "profiles.toml:2:",
		"[profiles.dev.settings]\nsasl.password = 'secret'\n": "read profiles",
		"current = 2026-01-02\n":                              "read profiles",
	} {
		app := testApp(t, nil)
		writeFile(t, filepath.Join(app.ConfigDir, "profiles.toml"), text)
		_, err := LoadProfiles(app)
		if cli.ExitCode(err) != cli.ExitUsage || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}
