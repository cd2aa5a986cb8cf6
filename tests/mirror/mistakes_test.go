package mirror

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// What chronikctl says after a user's mistake is true, and following it does no harm.
func TestMistakes(t *testing.T) {
	t.Parallel()
	old, next := startChronik(t, 1, ""), startChronik(t, 1, "")
	lacks := func(out, phrase string) {
		t.Helper()
		if strings.Contains(out, phrase) {
			t.Errorf("%q is in:\n%s", phrase, out)
		}
	}
	for _, topic := range []string{"gone", "moved", "orders"} {
		old.createTopic(topic, 1)
	}
	create := "chronikctl mirror create --from " + old.seeds[0]
	next.types(create+" --name old", 0)
	next.awaitFollowing("old", 3)
	lacks(next.types(create+" --name old", 1, "already exists, and copies this source"), "delete")
	lacks(next.types(create+" --name two", 1, "already copied by mirror old: gone, moved, orders"), "delete")
	next.types("echo a | chronikctl produce orders", 1, "read-only copy")
	lacks(next.types("CHRONIK_PASSWORD=wrong chronikctl mirror status --user anna", 4), "super user")

	next.types("chronikctl mirror promote moved", 0)
	lacks(next.types("chronikctl doctor || true", 0, "setting-without-effect"), "has no effect")
	next.types("chronikctl mirror failover moved", 0, "moved is already writable")
	next.types("chronikctl mirror failover --all --dry-run", 0, "2 topics of mirror old: gone, orders")

	old.types("chronikctl topic delete gone --yes", 0)
	next.types("chronikctl mirror recopy gone --yes", 1, "The source has no topic gone")
	old.nodes[0].Kill()
	next.types("chronikctl mirror recopy orders --yes", 1, "the source cannot be read")
	next.awaitStatus("old", "the loss of the source", func(m *chronikapi.MirrorStatus) bool {
		return m.Source == chronikapi.SourceUnreachable && len(m.Topics) == 3 && strings.Contains(m.Topics[2].Error, "cannot connect")
	})
	table, _, _ := strings.Cut(next.types("chronikctl mirror status", 10, "the source cannot be read"), "\nwhy")
	lacks(table, "cannot connect")
}
