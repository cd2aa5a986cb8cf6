package topic

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// trashVersion is the first metadata.version with a trash.
const trashVersion = 2

// whyFinal returns the warning for a deletion that cannot be undone, or "" if all the topics can be restored. trash and trashErr are the
// cluster's answer about its trash, and version reads its metadata.version.
func whyFinal(topics kadm.TopicDetails, now bool, trash *chronikapi.DescribeTrashResponse, trashErr error, version func() (int32, error)) string {
	const final = "this is final: "
	switch {
	case now:
		return final + "--now bypasses the trash"
	case errors.Is(trashErr, metaclient.ErrNotSupported):
		return final + "this cluster has no trash"
	case trashErr != nil:
		return "this may be final: " + trashErr.Error()
	case trash.DelayMs == 0:
		v, err := version()
		switch {
		case err != nil:
			return final + "the cluster keeps no deleted topics"
		case v < trashVersion:
			return fmt.Sprintf(final+"deleted topics cannot be restored until the upgrade is finalized: %s", cli.Ctl("cluster upgrade").With("--finalize"))
		}
		return final + "topic.delete.delay.ms is 0"
	}
	partitions := 0
	for _, t := range topics {
		partitions += len(t.Partitions)
	}
	if partitions > chronikapi.MaxTrashPartitions {
		return fmt.Sprintf("this is final for some or all of them: the trash holds %s", cli.Plural(chronikapi.MaxTrashPartitions, "partition"))
	}
	return ""
}
