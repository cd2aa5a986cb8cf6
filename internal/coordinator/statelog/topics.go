package statelog

import "github.com/chronik-io/chronik/internal/uuid"

// TopicChange is a topic that was deleted, put in the trash or restored.
type TopicChange struct {
	ID uuid.UUID
	// Name is the topic's name before the change, which is hidden if the topic was in the trash.
	Name string
	// Deleted is set if the topic was deleted permanently.
	Deleted bool
}
