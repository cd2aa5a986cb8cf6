package config

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
)

func TestFilesForClients(t *testing.T) {
	const node = "[tls]\nca = \"ca.crt\"\ncert = \"node.crt\"\nkey = \"node.key\"\n"
	file := write(t, node+"[tls.clients]\nca = \"apps.crt\"\ncert = \"/etc/public.crt\"\nkey = \"public.key\"\n")
	c, err := Load(Options{File: file})
	if err != nil {
		t.Fatal(err)
	}
	if got, dir := c.TLS.Clients, filepath.Dir(file); got.CA != filepath.Join(dir, "apps.crt") || got.Cert != "/etc/public.crt" || got.Key != filepath.Join(dir, "public.key") {
		t.Errorf("files %+v", got)
	}
	if c, err = Load(Options{File: write(t, node+"clients.ca = \"apps.crt\"\n")}); err != nil || c.TLS.Clients.Cert != "" {
		t.Errorf("authorities alone: %v", err)
	}
	for text, want := range map[string]string{
		node + "clients.cert = \"public.crt\"\n": "need each other",
		node + "clients.key = \"public.key\"\n":  "need each other",
		"[tls.clients]\nca = \"apps.crt\"\n":     "tls.ca is missing",
	} {
		if _, err := Load(Options{File: write(t, text)}); !errors.Is(err, ErrContradiction) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestMirrorLogins(t *testing.T) {
	for _, tt := range []struct {
		file, dir string
		from      SourceKind
		want      string
	}{
		{"", "", FromDefault, "/etc/chronik/mirrors"},
		{"/conf/node.toml", "", FromDefault, "/conf/mirrors"},
		{"/conf/node.toml", "logins", FromFile, "/conf/logins"},
		{"/conf/node.toml", "/run/logins", FromFile, "/run/logins"},
		{"/conf/node.toml", "logins", FromEnv, "logins"},
	} {
		c := Config{File: tt.file, MirrorsDir: tt.dir, sources: map[string]Source{"mirrors_dir": {Kind: tt.from}}}
		if got := c.MirrorLogins(); got != tt.want {
			t.Errorf("%+v: %s", tt, got)
		}
	}
}
