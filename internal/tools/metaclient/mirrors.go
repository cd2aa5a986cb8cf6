package metaclient

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// MirrorCheckTime is how long a cluster may take to check the source of a new mirror.
const MirrorCheckTime = time.Minute

// Mirrors returns the mirrors that a request selects, in order of their names.
func (c *Client) Mirrors(ctx context.Context, req chronikapi.DescribeMirrorsRequest) ([]health.Mirror, error) {
	resp, err := c.control(ctx, "read the mirrors", &req)
	if err != nil {
		return nil, err
	}
	r := resp.(*chronikapi.DescribeMirrorsResponse)
	return health.NewMirrors(r.Mirrors), refusal(r.ErrorCode, r.ErrorMessage)
}

// knownMirrors returns the mirrors for a status. It waits for at most NodeProbeTimeout.
func (c *Client) knownMirrors(ctx context.Context) ([]health.Mirror, error) {
	ctx, cancel := context.WithTimeout(ctx, NodeProbeTimeout)
	defer cancel()
	answer, err := c.askAny(ctx, func() kmsg.Request { return &chronikapi.DescribeMirrorsRequest{} })
	if err != nil {
		return nil, err
	}
	resp := answer.(*chronikapi.DescribeMirrorsResponse)
	if resp.ErrorCode != 0 || len(resp.Mirrors) == 0 {
		return nil, kerr.ErrorForCode(resp.ErrorCode)
	}
	return health.NewMirrors(resp.Mirrors), nil
}

// ReadOnlyTopics returns those of some topics that a mirror keeps read-only, by name. It asks the controller only if their leader epochs
// are as high as those of mirror topics (X9).
func (c *Client) ReadOnlyTopics(ctx context.Context, topics kadm.TopicDetails) (map[string]*health.MirrorTopic, error) {
	if !slices.ContainsFunc(topics.Sorted(), mayBeMirrored) {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, NodeProbeTimeout)
	defer cancel()
	all, err := c.Mirrors(ctx, chronikapi.DescribeMirrorsRequest{})
	if errors.Is(err, ErrNotSupported) {
		return nil, nil
	}
	found := map[string]*health.MirrorTopic{}
	for _, m := range all {
		for i, t := range m.Topics {
			if topics.Has(t.Topic) && !t.Writable() {
				found[t.Topic] = &m.Topics[i]
			}
		}
	}
	return found, err
}

func mayBeMirrored(t kadm.TopicDetail) bool {
	return t.Partitions[0].LeaderEpoch >= metadata.MirrorEpochGap
}

// CreateMirror checks a source and begins to copy it. Obstacles are part of the response, and no error.
func (c *Client) CreateMirror(ctx context.Context, req *chronikapi.CreateMirrorRequest) (*chronikapi.CreateMirrorResponse, error) {
	if len(req.Tier) > 0 { // an earlier release would ignore it, and fill its disks
		versions, err := c.apiVersions(ctx)
		if err != nil {
			return nil, Explain("ask whether the cluster can tier copies", err)
		}
		if finalized, _ := metadataVersions(versions); finalized < metadata.MirrorTierVersion {
			return nil, cli.Failf("--tier needs a Chronik cluster with metadata.version %d", metadata.MirrorTierVersion).
				WithNext("%s", cli.Ctl("cluster upgrade").With("--plan"))
		}
	}
	// The check can take longer than the library waits for other requests.
	kc, err := c.With(kgo.RequestTimeoutOverhead(MirrorCheckTime))
	if err != nil {
		return nil, err
	}
	patient := &Client{kafka: kc, reason: c.reason}
	defer patient.Close()
	resp, err := patient.control(ctx, "create the mirror", req)
	if err != nil {
		return nil, err
	}
	r := resp.(*chronikapi.CreateMirrorResponse)
	return r, refusal(r.ErrorCode, r.ErrorMessage)
}

// ChangeMirror pauses, resumes or recopies topics, or deletes a mirror.
func (c *Client) ChangeMirror(ctx context.Context, req *chronikapi.ChangeMirrorRequest) (*chronikapi.ChangeMirrorResponse, error) {
	resp, err := c.control(ctx, "change the mirror", req)
	if err != nil {
		return nil, err
	}
	r := resp.(*chronikapi.ChangeMirrorResponse)
	return r, refusal(r.ErrorCode, r.ErrorMessage)
}

// CutOverMirror asks once for a promotion or a failover, and returns how far it has come.
func (c *Client) CutOverMirror(ctx context.Context, req *chronikapi.CutOverMirrorRequest) (*chronikapi.CutOverMirrorResponse, error) {
	resp, err := c.control(ctx, "cut over", req)
	if err != nil {
		return nil, err
	}
	r := resp.(*chronikapi.CutOverMirrorResponse)
	return r, refusal(r.ErrorCode, r.ErrorMessage)
}
