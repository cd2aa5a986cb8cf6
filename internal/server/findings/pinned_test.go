package findings

import (
	"testing"

	"github.com/chronik-io/chronik/internal/meta/survey"
	"github.com/chronik-io/chronik/internal/testkit/pinned"
)

func TestPinnedMessages(t *testing.T) {
	s := pinned.Open(t)
	pinned.JSON[survey.Question](s, "question")
	pinned.JSON[survey.Answer](s, "answer")
	s.Values("subjects", survey.State, survey.Entry, survey.Operations, survey.Trash, survey.Mirrors, survey.Store)
}
