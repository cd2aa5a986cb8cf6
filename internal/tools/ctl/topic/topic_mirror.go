package topic

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// mirrorDoc describes a topic that a mirror keeps read-only. Other topics have none.
type mirrorDoc struct {
	Name  string `json:"name"`
	State string `json:"state"`
}

func (m *mirrorDoc) String() string {
	if m == nil {
		return "-"
	}
	return fmt.Sprintf("read-only mirror of %s, %s", m.Name, m.State)
}

// readMirrors returns the read-only topics by name. It returns none if the user may not describe the cluster, or there is no controller.
func readMirrors(ctx context.Context, c *metaclient.Client, topics kadm.TopicDetails) map[string]*mirrorDoc {
	found, _ := c.ReadOnlyTopics(ctx, topics) // the commands work without it
	docs := map[string]*mirrorDoc{}
	for name, t := range found {
		docs[name] = &mirrorDoc{t.Mirror, t.State}
	}
	return docs
}

// noteMirrors says what deleting means for mirror topics (X17).
func noteMirrors(app *cli.App, mirrors map[string]*mirrorDoc) {
	for _, name := range command.SortedTopics(mirrors) {
		app.Hintf("mirror %s stops copying %s, and leaves the source alone; if it is restored, it is paused", mirrors[name].Name, name)
	}
}
