package topic

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/ctltest"
	"github.com/chronik-io/chronik/internal/uuid"
)

func TestTrashMatchesGoldens(t *testing.T) {
	for _, f := range []cli.Format{cli.Table, cli.Wide, cli.JSON, cli.Name} {
		var out, errOut bytes.Buffer
		app := ctltest.NewApp(&out, &errOut)
		if err := app.Print(&cli.Output{Format: f}, trashView(ctltest.SampleTrash(app.Now()), nil)); err != nil {
			t.Fatal(err)
		}
		ctltest.Golden(t, "topic-trash-"+string(f), out.String())
	}
}

// A name selects the topic that was deleted last. What cannot be undone needs an argument that selects one topic.
func TestFindTrashed(t *testing.T) {
	trash := ctltest.SampleTrash(time.UnixMilli(1e12))
	first, last := uuid.UUID(trash.Topics[0].TopicID).String(), trash.Topics[2].TopicID
	if found, err := findTrashed(trash, "orders"); err != nil || len(found) != 2 || found[0].TopicID != last {
		t.Errorf("by name: %+v, %v", found, err)
	}
	if found, err := onlyTrashed(trash, first[:5]); err != nil || found.TopicID != trash.Topics[0].TopicID {
		t.Errorf("by the beginning of its id: %+v, %v", found, err)
	}
	if found, err := onlyTrashed(trash, "clicks"); err != nil || found.Name != "clicks" {
		t.Errorf("the only one of its name: %+v, %v", found, err)
	}
	for arg, why := range map[string]string{"orders": "2 deleted topics match orders: ", "none": "no deleted topic none", first[:3]: "no deleted topic"} {
		if _, err := onlyTrashed(trash, arg); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%s: %v, want %q", arg, err, why)
		}
	}
}
