package config

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestClusterID(t *testing.T) {
	const id = "vc7DU6XsT1exnehyy6vsDw"
	seven := ""
	for i := 1; i <= 7; i++ {
		seven += fmt.Sprintf("[[peers]]\nid = %d\nhost = \"n%d\"\n", i, i)
	}
	if _, err := Load(Options{File: write(t, seven)}); !errors.Is(err, ErrInvalidValue) || !strings.Contains(err.Error(), "set cluster_id") {
		t.Errorf("seven founders: %v", err)
	}
	if c, err := Load(Options{File: write(t, "cluster_id = \" "+id+"\"\n"+seven)}); err != nil || c.ClusterID != id || len(c.Peers) != 7 {
		t.Errorf("seven members: %+v, %v", c, err)
	}
	t.Setenv("CHRONIK_CLUSTER_DIR", "of another program")
	for value, valid := range map[string]bool{id: true, id + "\r": true, `"` + id + `"`: false, "cluster.id=" + id: false, id + "\u200b": false} {
		t.Setenv("CHRONIK_CLUSTER_ID", value)
		if c, err := Load(Options{}); valid && (err != nil || c.ClusterID != id) || !valid && !errors.Is(err, ErrInvalidValue) {
			t.Errorf("%q: %v", value, err)
		}
	}
	t.Setenv("CHRONIK_CLUSTERID", id)
	if _, err := Load(Options{}); !errors.Is(err, ErrUnknownKey) {
		t.Errorf("a misspelt variable: %v", err)
	}
}
