package kafkaserver

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/security/authz"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file contains the checks of what Kafka does not have: the trash, rollbacks, images and checksums. Each needs the permissions of
// the Kafka requests that would have the same effect.

// authorAccess returns what the client may do for whom the controller executes a request.
func (g *guard) authorAccess(ctx context.Context, key int16) *access {
	by := metalog.AuthorOf(ctx)
	return g.accessFor(key, authz.Client{Principal: by.Principal, Host: by.Address})
}

// unnamed replaces the name in the denial for a topic that a request identifies by ID, unless the client may know the name.
func (x *access) unnamed(err error, id uuid.UUID) error {
	d, ok := err.(*denial)
	if !ok || id.IsZero() || d.name != x.im.LabelOf(id) || x.sees(metadata.OpDescribe, metadata.ACLTopic, d.name) {
		return err
	}
	return &denial{d.principal, d.op, d.resource, "with the id " + id.String()}
}

// refuseRestore returns nil if the client may bring back the records of a topic under a name.
//
// ACLs go by name, so another name sheds them. That equals copying the records and deleting the original. The client must also be
// allowed to write to the new name if it could have written the records.
func (x *access) refuseRestore(former, name string) error {
	if err := x.refuse(metadata.OpDescribe, metadata.ACLTopic, former); err != nil {
		return err
	}
	if err := x.refuseCreation(name); err != nil || name == former {
		return err
	}
	for _, op := range []metadata.ACLOperation{metadata.OpRead, metadata.OpDelete} {
		if err := x.refuse(op, metadata.ACLTopic, former); err != nil {
			return err
		}
	}
	if x.allows(metadata.OpWrite, metadata.ACLTopic, former) {
		return x.refuse(metadata.OpWrite, metadata.ACLTopic, name)
	}
	return nil
}

// checkRestoreTopic also requires the permission to delete the topic that is replaced.
func checkRestoreTopic(x *access, req *chronikapi.RestoreTopicRequest) verdict {
	former, name := x.im.LabelOf(req.TopicID), req.Name
	if name == "" {
		name = former
	}
	var err error
	if former == "" { // the controller checks again, and reports an ID that it does not know either
		if name != "" {
			err = x.refuseCreation(name)
		}
	} else if err = x.refuseRestore(former, name); err == nil && req.Replace {
		err = x.refuse(metadata.OpDelete, metadata.ACLTopic, name)
	}
	return verdict{err: x.unnamed(err, req.TopicID)}
}

// checkPurgeTopics refuses the request if one of the topics is refused.
func checkPurgeTopics(x *access, req *chronikapi.PurgeTopicsRequest) (v verdict) {
	for _, t := range req.Topics {
		if name := x.im.LabelOf(t.ID); name != "" && v.err == nil {
			v.err = x.unnamed(x.refuse(metadata.OpDelete, metadata.ACLTopic, name), t.ID)
		}
	}
	return v
}

// checkDescribeTrash lists the topics that the client may describe. Their sizes, and who else has deleted them, need describe on the cluster.
func checkDescribeTrash(x *access, req *chronikapi.DescribeTrashRequest) verdict {
	hidden := func(name string) bool { return name != "" && !x.sees(metadata.OpDescribe, metadata.ACLTopic, name) }
	req.Deleting = slices.DeleteFunc(req.Deleting, func(t chronikapi.TopicID) bool { return hidden(x.im.LabelOf(t.ID)) })
	return verdict{amend: func(r kmsg.Response) {
		resp := r.(*chronikapi.DescribeTrashResponse)
		details := x.sees(metadata.OpDescribe, metadata.ACLCluster, metadata.ClusterResource)
		kept := resp.Topics[:0]
		for _, t := range resp.Topics {
			if !x.sees(metadata.OpDescribe, metadata.ACLTopic, t.Name) {
				continue
			}
			if !details {
				t.Bytes, t.StoredBytes = chronikapi.None, chronikapi.None
				if !strings.HasPrefix(t.DeletedBy, x.client.Principal+" from ") {
					t.DeletedBy = ""
				}
			}
			kept = append(kept, t)
		}
		resp.Topics = kept
		resp.Risks = slices.DeleteFunc(resp.Risks, func(r chronikapi.TrashRisk) bool { return hidden(r.Name) })
	}}
}

// checkMetadataLog requires the permission to read the metadata log, for requests that show its content.
func checkMetadataLog(x *access, req kmsg.Request) verdict {
	if v := onCluster(metadata.OpDescribe)(x, req); v.err != nil {
		return v
	}
	return verdict{err: x.refuse(metadata.OpRead, metadata.ACLTopic, metadata.MetadataTopic)}
}

// checkPartitionChecksum requires describe on the cluster for the offsets of a replica. The checksum of a short range confirms a guess
// at its records, so it needs what a fetch needs in Kafka: read on the topic, or the ClusterAction permission.
func checkPartitionChecksum(x *access, req *chronikapi.PartitionChecksumRequest) verdict {
	v := onCluster(metadata.OpDescribe)(x, req)
	if v.err != nil || req.From < 0 || x.allows(metadata.OpClusterAction, metadata.ACLCluster, metadata.ClusterResource) {
		return v
	}
	if name := x.im.LabelOf(req.TopicID); name != "" {
		v.err = x.refuse(metadata.OpRead, metadata.ACLTopic, name)
	}
	return v
}

// refuseStep returns nil if the client may send the request that would take a step of a rollback (B4). im is the image before the rollback.
func (x *access) refuseStep(im *metadata.Image, s *metadata.UndoStep) error {
	var err error
	switch s.Kind {
	case metadata.UndoNothing:
	case metadata.UndoSetting:
		switch s.Resource.Type {
		case metadata.ResourceTopic:
			err = x.refuse(metadata.OpAlterConfigs, metadata.ACLTopic, s.Resource.Name)
		case metadata.ResourceGroup:
			err = x.refuse(metadata.OpAlterConfigs, metadata.ACLGroup, s.Resource.Name)
		default: // brokers and quotas
			err = x.refuse(metadata.OpAlterConfigs, metadata.ACLCluster, metadata.ClusterResource)
		}
	case metadata.UndoDelete:
		err = x.refuse(metadata.OpDelete, metadata.ACLTopic, im.LabelOf(s.TopicID))
	case metadata.UndoRestore, metadata.UndoRename:
		err = x.refuseRestore(im.LabelOf(s.TopicID), s.Topic)
	case metadata.UndoRecreate:
		err = x.refuseCreation(s.Topic)
	default: // reassignments and ACLs
		err = x.refuse(metadata.OpAlter, metadata.ACLCluster, metadata.ClusterResource)
	}
	if err != nil {
		return fmt.Errorf("%w, which the step for %s needs; --only selects other steps", err, s.Key)
	}
	return nil
}
