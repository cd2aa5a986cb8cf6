package kafkaserver

import (
	"reflect"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// on adapts a check of one type of request.
func on[Q kmsg.Request](c func(x *access, req Q) verdict) check {
	return func(x *access, req kmsg.Request) verdict { return c(x, req.(Q)) }
}

// refuseCreation returns nil if the client may create a topic, either this one or any.
func (x *access) refuseCreation(name string) error {
	if x == nil || x.allows(metadata.OpCreate, metadata.ACLCluster, metadata.ClusterResource) {
		return nil
	}
	return x.refuse(metadata.OpCreate, metadata.ACLTopic, name)
}

// refuseFetch returns nil if the client may read a partition.
func (x *access) refuseFetch(p *fetchPart) error {
	if name := x.topicName(p.name, p.id); name != "" {
		return x.refuse(metadata.OpRead, metadata.ACLTopic, name)
	}
	return nil
}

// auditsFetch reports whether a client may read a partition only because denials are merely logged.
func (x *access) auditsFetch(p *fetchPart) bool {
	return x.authorizer.Audit && !x.allows(metadata.OpRead, metadata.ACLTopic, x.topicName(p.name, p.id))
}

// checkMetadata lets clients see the topics that they may describe. Auto-creating a topic also requires the permission to create it.
func checkMetadata(x *access, req *kmsg.MetadataRequest) verdict {
	if req.Topics == nil || req.Version == 0 && len(req.Topics) == 0 {
		return visible(metadata.OpDescribe, metadata.ACLTopic, items{to: "Topics", key: "Topic"})(x, req)
	}
	creates := req.AllowAutoTopicCreation && x.guard.autoCreateEnabled()
	var refused []kmsg.MetadataResponseTopic
	req.Topics = slices.DeleteFunc(req.Topics, func(q kmsg.MetadataRequestTopic) bool {
		name := ""
		if q.Topic != nil {
			name = *q.Topic
		}
		if name = x.topicName(name, q.TopicID); name == "" {
			return false
		}
		err := x.refuse(metadata.OpDescribe, metadata.ACLTopic, name)
		if err == nil && creates && x.im.ClientTopic(name) == nil && !reservedName(name) && metadata.CheckTopicName(name) == nil {
			err = x.refuseCreation(name)
		}
		if err == nil {
			return false
		}
		t := kmsg.NewMetadataResponseTopic()
		t.ErrorCode, t.Topic, t.TopicID, t.AuthorizedOperations = errorCode(err), q.Topic, q.TopicID, operationsOmitted
		refused = append(refused, t)
		return true
	})
	none := len(req.Topics) == 0
	return verdict{amend: func(r kmsg.Response) {
		resp := r.(*kmsg.MetadataResponse)
		if none { // in version 0, the handler has listed all topics
			resp.Topics = nil
		}
		resp.Topics = append(resp.Topics, refused...)
	}}
}

// checkCreateTopics lets clients create topics. The response contains the settings of a topic only if the client may describe them.
func checkCreateTopics(x *access, req *kmsg.CreateTopicsRequest) verdict {
	v := eachItem(items{"Topics", "Topics", "Topic"}, func(x *access, t reflect.Value) error { return x.refuseCreation(x.named(t, "Topic")) })(x, req)
	addRefused := v.amend
	v.amend = func(r kmsg.Response) {
		resp := r.(*kmsg.CreateTopicsResponse)
		for i := range resp.Topics {
			if t := &resp.Topics[i]; t.ErrorCode == 0 && !x.sees(metadata.OpDescribeConfigs, metadata.ACLTopic, t.Topic) {
				t.NumPartitions, t.ReplicationFactor, t.Configs, t.ConfigErrorCode = -1, -1, nil, kerr.TopicAuthorizationFailed.Code
			}
		}
		if addRefused != nil {
			addRefused(resp)
		}
	}
	return v
}

// checkOffsetForLeaderEpoch requires the ClusterAction permission, or the permission to describe the topics.
func checkOffsetForLeaderEpoch(x *access, req *kmsg.OffsetForLeaderEpochRequest) verdict {
	if x.allows(metadata.OpClusterAction, metadata.ACLCluster, metadata.ClusterResource) {
		return verdict{}
	}
	return each(metadata.OpDescribe, metadata.ACLTopic, items{"Topics", "Topics", "Topic"})(x, req)
}

// checkDeleteTopics requires the permission to delete the topics. A client that may only describe a topic learns if it does not exist.
func checkDeleteTopics(x *access, req *kmsg.DeleteTopicsRequest) verdict {
	in := items{"Topics", "Topics", "Topic"}
	if req.Version < 6 {
		in.from = "TopicNames"
	}
	return eachItem(in, func(x *access, t reflect.Value) error {
		name := x.named(t, in.key)
		if name == "" && req.Version >= 6 {
			return nil // the handler reports the unknown ID
		}
		err := x.refuse(metadata.OpDelete, metadata.ACLTopic, name)
		if err != nil && x.im.ClientTopic(name) == nil && !reservedName(name) && x.allows(metadata.OpDescribe, metadata.ACLTopic, name) {
			return kerr.UnknownTopicOrPartition
		}
		if byID, ok := t.Interface().(kmsg.DeleteTopicsRequestTopic); ok {
			return x.unnamed(err, byID.TopicID)
		}
		return err
	})(x, req)
}

// eachConfig checks an operation on the settings of topics, groups and brokers. Those of brokers belong to the cluster.
func eachConfig(op metadata.ACLOperation) check {
	return eachItem(items{"Resources", "Resources", "ResourceName"}, func(x *access, r reflect.Value) error {
		name := r.FieldByName("ResourceName").String()
		switch r.FieldByName("ResourceType").Interface() {
		case kmsg.ConfigResourceTypeTopic:
			return x.refuse(op, metadata.ACLTopic, name)
		case kmsg.ConfigResourceTypeGroupConfig:
			return x.refuse(op, metadata.ACLGroup, name)
		}
		return x.refuse(op, metadata.ACLCluster, metadata.ClusterResource)
	})
}
