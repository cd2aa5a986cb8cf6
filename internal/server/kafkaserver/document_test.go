package kafkaserver

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The documented list of APIs matches the server's table exactly.
func TestDocumentListsTheAPIs(t *testing.T) {
	b, err := os.ReadFile("../../../docs/reference/apis.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(b), "\n## APIs\n")
	section, _, _ = strings.Cut(section, "\n## ")
	rows := 0
	for line := range strings.Lines(section) {
		if strings.HasPrefix(line, "| ") && !strings.HasPrefix(line, "| key ") {
			rows++
		}
	}
	served := 0
	for k, a := range apis {
		if a == nil || a.private {
			continue
		}
		served++
		name := kmsg.NameForKey(int16(k))
		if name == "AlterPartitionAssignments" { // kmsg's name for it
			name = "AlterPartitionReassignments"
		}
		if want := fmt.Sprintf("\n| %d | %s | %d–%d |", k, name, a.serveMin, a.max); !strings.Contains(section, want) {
			t.Errorf("docs/reference/apis.md has no row beginning with%s", want)
		}
	}
	if rows != served {
		t.Errorf("docs/reference/apis.md lists %d APIs, %d are served", rows, served)
	}
}
