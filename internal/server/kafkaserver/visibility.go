package kafkaserver

import (
	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/coordinator/txn"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// visibility returns what the lists of topics, groups and transactions may leave out for the client of a request.
func (s *Server) visibility(r *request) chronikapi.Visibility {
	x, im := r.access(s.guard), s.image()
	return chronikapi.Visibility{
		TopicsFiltered:       !x.seesEveryName(metadata.ACLTopic),
		GroupsFiltered:       !x.sees(metadata.OpDescribe, metadata.ACLCluster, metadata.ClusterResource) && !x.seesEveryName(metadata.ACLGroup),
		TransactionsFiltered: !x.seesEveryName(metadata.ACLTransactionalID),
		GroupsOffline:        lacksLeader(im.ClientTopic(metadata.OffsetsTopic)),
		TransactionsOffline:  lacksLeader(im.ClientTopic(txn.TopicName)),
	}
}

// seesEveryName reports whether the client may describe every resource of a type, whether or not it exists.
func (x *access) seesEveryName(t metadata.ACLResource) bool {
	if x == nil {
		return true
	}
	const other = "\x00" // ends names that no literal pattern contains
	if !x.sees(metadata.OpDescribe, t, other) {
		return false
	}
	for set := range x.im.ACLs() {
		name := set.Name
		if set.Type == metadata.PatternPrefixed {
			name += other
		}
		if set.Resource == t && !x.sees(metadata.OpDescribe, t, name) {
			return false
		}
	}
	return true
}

// lacksLeader reports whether a topic exists and has a partition without a leader.
func lacksLeader(t *metadata.Topic) bool {
	if t != nil {
		for _, p := range t.Partitions {
			if p.Leader == metadata.NoLeader {
				return true
			}
		}
	}
	return false
}
