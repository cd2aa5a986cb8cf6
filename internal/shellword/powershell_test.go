package shellword

import "testing"

func TestQuoteForPowerShell(t *testing.T) {
	for word, want := range map[string]string{
		`C:\certs\ca.pem`:  `C:\certs\ca.pem`,
		"10.0.0.1:9092":    "10.0.0.1:9092",
		"--dry-run":        "--dry-run",
		"12":               "12",
		"":                 `""`,
		"1kb":              `"1kb"`,
		"-a.b":             `"-a.b"`,
		"a:1,b:2":          `"a:1,b:2"`,
		"@all":             `"@all"`,
		"it's; $(exit)":    "\"it's; `$(exit)\"",
		"a\"b”c`":          "\"a`\"b`”c``\"",
		"a\x1b[2J\n":       `"a$([char]0x1b)[2J$([char]0xa)"`,
		"chronikctl topic": "\"chronikctl` topic\"",
	} {
		if got := quotePowerShell(word); got != want {
			t.Errorf("%q is quoted as %s, want %s", word, got, want)
		}
	}
}
