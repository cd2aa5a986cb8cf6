package records

import (
	"bytes"
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/ctltest"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// A group member waits for a deleted topic, but not for one that it may not see.
func TestConsumeDoesNotWaitForPermission(t *testing.T) {
	cl := ctltest.NewCluster(t, kfake.SeedTopics(1, "orders"))
	c, err := metaclient.OpenTarget("chronikctl", metaclient.Target{Bootstrap: cl.ListenAddrs()})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	cl.ControlKey(int16(kmsg.Metadata), func(kreq kmsg.Request) (kmsg.Response, error, bool) {
		req := kreq.(*kmsg.MetadataRequest)
		if len(req.Topics) == 0 {
			return nil, nil, false
		}
		cl.KeepControl()
		resp := req.ResponseKind().(*kmsg.MetadataResponse)
		topic := kmsg.NewMetadataResponseTopic()
		topic.Topic, topic.ErrorCode = kmsg.StringPtr("orders"), kerr.TopicAuthorizationFailed.Code
		resp.Topics = append(resp.Topics, topic)
		return resp, nil, true
	})
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	var out, errOut bytes.Buffer
	r := &consuming{app: ctltest.NewApp(&out, &errOut)}
	r.app.Timeout = 5 * time.Second
	if err := r.awaitTopics(ctx, c, []string{"orders"}); cli.ExitCode(err) != cli.ExitDenied {
		t.Errorf("%v", err)
	}
}
