package source

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// CheckRelease fails with Unsupported if a broker is older than Kafka 3.0. Records could be copied from some of those, but no group offsets.
func (c *Client) CheckRelease(ctx context.Context) error {
	cluster, err := c.Cluster(ctx)
	if err != nil {
		return err
	}
	answers, err := c.askAll(ctx, cluster.Brokers, func() kmsg.Request {
		return &kmsg.ApiVersionsRequest{ClientSoftwareName: "chronik-mirror", ClientSoftwareVersion: "1"}
	})
	if err != nil {
		return err
	}
	needed, _ := oldest.LookupMaxKeyVersion(kmsg.OffsetFetch.Int16())
	for i, answer := range answers {
		if !slices.ContainsFunc(answer.(*kmsg.ApiVersionsResponse).ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
			return k.ApiKey == kmsg.OffsetFetch.Int16() && k.MaxVersion >= needed
		}) {
			return errorf(Unsupported, "source broker %s is too old for group offsets to be copied: a source must be Kafka 3.0 or later, or Chronik",
				cluster.Brokers[i].Address)
		}
	}
	return nil
}
