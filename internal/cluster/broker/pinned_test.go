package broker

import (
	"fmt"
	"testing"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/testkit/pinned"
)

func TestPinnedMessages(t *testing.T) {
	s := pinned.Open(t)
	pinned.JSON[metalog.Ballot](s, "follows")
	pinned.JSON[suspicion](s, "suspect")
	pinned.JSON[replica.Range](s, "compare")
	pinned.JSON[replica.Comparison](s, "comparison")
	pinned.JSON[[]metadata.HandOver](s, "hand over")
	pinned.JSON[replica.MendRequest](s, "mend")
	pinned.JSON[replica.MendAnswer](s, "answer to mend")
	s.Values("answers to suspect", answerGone, answerSilent, answerAlive)
	for version := byte(1); version <= usageVersion; version++ {
		pinned.Binary(s, fmt.Sprint("usage, version ", version), func(u controller.Usage) []byte { return appendUsage(nil, &u, version) }, readUsage)
	}
}
