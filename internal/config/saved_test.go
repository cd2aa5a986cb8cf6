package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFilesAsPeopleWriteThem(t *testing.T) {
	load := func(text string) (*Config, error) {
		path := filepath.Join(t.TempDir(), "node.toml")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return Load(Options{File: path})
	}
	c, err := load("\ufeffnode_id = 7\r\n[kafka]\r\nsuper.users = ['User:CN=a,O=b', 'User:c']\r\n")
	if err != nil || c.NodeID != 7 || c.Kafka[SuperUsers] != "User:CN=a,O=b;User:c" {
		t.Errorf("%+v, %v", c, err)
	}
	for text, want := range map[string]string{"\xff\xfen\x00": "UTF-16", "\ndata_dir = '~/d'": "node.toml:2: data_dir",
		"\nnode_id =\u00a07": "a no-break space", "data_dir = “d”": "a typographic quote"} {
		if _, err := load(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
	}
}
