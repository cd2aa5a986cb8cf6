package kafkaserver

import (
	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file sizes the responses that describe the metadata image; see size_table.go.

// The memory of one item of a response: its struct, in a slice that may have grown to twice its
// length, and its encoded form.
const (
	nodeSize         = 1024
	topicSize        = 320
	partitionSize    = 160 // in Metadata, whose slices do not grow
	replicaSize      = 32
	partitionRowSize = 384 // in other responses, perhaps with an error message
	logSizeSize      = 160
	settingSize      = 256
	synonymsSize     = 384
	aclSize          = 256
	quotaSize        = 768
	userSize         = 320
	resourceSize     = 96
	reportSize       = 1024 // a line of a plan or a status, with its explanation
	// An entity of an image is encoded as JSON, into a record, a growing buffer and the response.
	entitySize = 1536
)

func (t *tally) nodes(kmsg.Request) { t.add(t.im.BrokerCount(), nodeSize, 0) }

// topic adds a topic with partitions of each bytes, and their replicas.
func (t *tally) topic(topic *metadata.Topic, each int) {
	if topic == nil {
		return
	}
	replicas := 0
	for _, p := range topic.Partitions {
		replicas += len(p.Replicas)
	}
	t.add(1, topicSize, len(topic.Name))
	t.add(len(topic.Partitions), each, 0)
	t.add(replicas, replicaSize, 0)
}

// allTopics adds all topics with partitions of each bytes.
func (t *tally) allTopics(each int) {
	for topic := range t.im.ClientTopics() {
		t.topic(topic, each)
	}
}

// topicNames adds an item of each bytes for every topic.
func (t *tally) topicNames(each int) {
	for topic := range t.im.ClientTopics() {
		t.add(1, each, len(topic.Name))
	}
}

func (t *tally) metadata(req *kmsg.MetadataRequest) {
	req.Topics = distinctTopics(t.im, req.Version, req.Topics)
	t.distinctMetadata(req)
}

// distinctMetadata is metadata for a request that names no topic twice.
func (t *tally) distinctMetadata(req *kmsg.MetadataRequest) {
	t.nodes(req)
	if req.Topics == nil || (req.Version == 0 && len(req.Topics) == 0) {
		t.allTopics(partitionSize)
	}
	for i := range req.Topics {
		q := &req.Topics[i]
		topic := t.im.ClientTopicByID(q.TopicID)
		if topic == nil && q.Topic != nil {
			topic = t.im.ClientTopic(*q.Topic)
		}
		t.topic(topic, partitionSize)
	}
}

func (t *tally) topicPage(req *kmsg.DescribeTopicPartitionsRequest) {
	limit := config.BrokerInt(config.RequestPartitionLimit, t.s.layers(t.im, ""))
	left := int(min(max(int64(req.ResponsePartitionLimit), 1), limit))
	from := ""
	if req.Cursor != nil {
		from = req.Cursor.Topic
	}
	for name := range topicNames(t.im, req, from) {
		topic := t.im.ClientTopic(name)
		if topic == nil || len(topic.Partitions) == 0 {
			continue
		}
		n := min(left, len(topic.Partitions))
		t.add(1, topicSize, len(name))
		t.add(n, partitionRowSize+replicaSize*len(topic.Partitions[0].Replicas), 0)
		if name != from { // the page may begin at the last partition of that topic
			left -= n
		}
		if left == 0 {
			return
		}
	}
}

func (t *tally) logDirs(req *kmsg.DescribeLogDirsRequest) {
	if req.Topics == nil {
		t.topicNames(topicSize)
		t.add(t.im.PartitionCount(), logSizeSize, 0)
	}
	for i := range req.Topics {
		t.add(len(req.Topics[i].Partitions), logSizeSize, 0)
	}
}

func (t *tally) reassignments(req *kmsg.ListPartitionReassignmentsRequest) {
	for i := range req.Topics {
		t.add(len(req.Topics[i].Partitions), partitionRowSize, 0)
	}
	if req.Topics != nil {
		return
	}
	for topic := range t.im.ClientTopics() {
		moving := 0
		for _, p := range topic.Partitions {
			if len(p.Adding) > 0 || len(p.Removing) > 0 {
				moving++
			}
		}
		if moving > 0 {
			t.add(1, topicSize, len(topic.Name))
			t.add(moving, partitionRowSize, 0)
		}
	}
}

func (t *tally) elections(req *kmsg.ElectLeadersRequest) {
	if req.Topics == nil {
		t.allTopics(partitionRowSize)
	}
	for i := range req.Topics {
		t.add(len(req.Topics[i].Partitions), partitionRowSize, 0)
	}
}

func (t *tally) createdTopics(req *kmsg.CreateTopicsRequest) {
	if req.Version >= 5 { // lists all settings of each topic
		t.add(len(req.Topics)*len(config.TopicSettings()), settingSize, 0)
	}
}

// valueBytes returns the length of the names and values of some settings.
func valueBytes(values map[string]string) (n int) {
	for name, value := range values {
		n += len(name) + len(value)
	}
	return n
}

// settingsBytes returns the memory for the description of a table of settings.
func settingsBytes(table []config.Setting, req *kmsg.DescribeConfigsRequest) (n int) {
	for i := range table {
		n += settingSize
		if req.IncludeSynonyms {
			n += synonymsSize
		}
		if req.IncludeDocumentation {
			n += textCopies * len(table[i].Doc)
		}
	}
	return n
}

func (t *tally) configs(req *kmsg.DescribeConfigsRequest) {
	ofTopic := settingsBytes(config.TopicSettings(), req)
	ofGroup := settingsBytes(config.GroupSettings(), req)
	layers := t.s.brokerLayers(t.im)
	for i := range req.Resources {
		want := &req.Resources[i]
		name := want.ResourceName
		// only returns the part of a table's bytes for the settings that the request names.
		only := func(bytes int) int {
			const largestSetting = settingSize + synonymsSize + 2048
			if len(want.ConfigNames) == 0 {
				return bytes
			}
			return min(bytes, len(want.ConfigNames)*largestSetting)
		}
		key := partKey{name: name, index: int32(want.ResourceType)}
		switch want.ResourceType {
		case kmsg.ConfigResourceTypeTopic:
			if t.im.ClientTopic(name) != nil || name == metadata.MetadataTopic {
				own := valueBytes(t.im.Config(metadata.ResourceTopic, name))
				t.mentionOf(key, only(ofTopic)+2*textCopies*own) // also as synonyms
			}
		case kmsg.ConfigResourceTypeGroupConfig:
			t.addSurplus(int64(only(ofGroup))) // any name has settings
		default:
			all := settingsBytes(config.BrokerSettings(), req)
			own := valueBytes(layers.Static) + valueBytes(layers.Default)
			t.addSurplus(int64(only(all) + 2*textCopies*own))
		}
	}
}

// mentionOf is mention for a name whose mentions may differ in size.
func (t *tally) mentionOf(name partKey, bytes int) {
	if _, again := t.named[name]; again {
		t.addSurplus(int64(bytes))
		return
	}
	t.mention(name, func() { t.bytes += int64(bytes) })
}

func (t *tally) configResources(req *kmsg.ListConfigResourcesRequest) {
	t.nodes(req)
	t.topicNames(resourceSize)
	for name := range t.im.ConfiguredGroups() {
		t.add(1, resourceSize, len(name))
	}
}

func (t *tally) acl(p *metadata.ACLPattern, e *metadata.ACLEntry) {
	t.add(1, aclSize, len(p.Name)+len(e.Principal)+len(e.Host))
}

func (t *tally) allACLs() {
	for set := range t.im.ACLs() {
		for i := range set.Entries {
			t.acl(&set.ACLPattern, &set.Entries[i])
		}
	}
}

// matchingACLs adds the ACLs that have the name and the principal of a filter. Nil matches all.
func (t *tally) matchingACLs(resource int8, name, principal *string) {
	sets := t.im.ACLs()
	if name != nil && resource != aclAny {
		sets = t.im.ACLsFor(termOf(aclResources, resource), *name)
	}
	for set := range sets {
		for i := range set.Entries {
			if principal == nil || *principal == set.Entries[i].Principal {
				t.acl(&set.ACLPattern, &set.Entries[i])
			}
		}
	}
}

func (t *tally) describedACLs(req *kmsg.DescribeACLsRequest) {
	t.matchingACLs(int8(req.ResourceType), req.ResourceName, req.Principal)
}

// deletedACLs counts each ACL at most a few times. The response has it once, at its first filter.
func (t *tally) deletedACLs(req *kmsg.DeleteACLsRequest) {
	var wide []*kmsg.DeleteACLsRequestFilter
	for i := range req.Filters {
		f := &req.Filters[i]
		// Such a filter matches a few ACLs, with the strings of the request.
		narrow := f.ResourceName != nil && f.Principal != nil && f.Host != nil &&
			int8(f.Operation) != aclAny && int8(f.ResourcePatternType) != aclMatch
		if !narrow {
			wide = append(wide, f)
		}
	}
	if len(wide) > fewItems {
		t.allACLs()
		return
	}
	for _, f := range wide {
		t.matchingACLs(int8(f.ResourceType), f.ResourceName, f.Principal)
	}
}

func (t *tally) quotas(req *kmsg.DescribeClientQuotasRequest) {
	if checkQuotaFilter(req.Components) != nil {
		return
	}
	for e := range t.im.Quotas() {
		if matchesQuota(&e, req) {
			t.add(1, quotaSize, len(e.User)+len(e.ClientID)+len(e.Address))
		}
	}
}

func (t *tally) users(req *kmsg.DescribeUserSCRAMCredentialsRequest) {
	if len(req.Users) > 0 {
		return
	}
	for u := range t.im.Users() {
		t.add(1, userSize, len(u.Name))
	}
}

func (t *tally) nodeInfo(req *chronikapi.NodeInfoRequest) {
	t.nodes(req)
	if req.Outline {
		t.allTopics(partitionSize + replicaSize)
	}
}

func (t *tally) clients(kmsg.Request) {
	clients, topics := t.s.clients.Size()
	t.add(clients, 2*reportSize, 0)
	t.add(topics, partitionRowSize, 0)
}

func (t *tally) operations(req kmsg.Request) {
	t.nodes(req)
	t.add(len(t.im.Operations()), 2*reportSize, 0)
}

func (t *tally) trash(kmsg.Request) {
	for topic := range t.im.Trash() {
		t.add(1, reportSize, len(topic.FormerName))
	}
}

func (t *tally) store(kmsg.Request) {
	if t.im.Store() != nil {
		t.add(len(t.im.Backups()), reportSize, 0)
		t.topicNames(reportSize)
	}
}

func (t *tally) mirrors(kmsg.Request) {
	for _, m := range t.im.Mirrors() {
		for topic := range t.im.MirrorTopics(m.ID) {
			t.add(1, reportSize, 0)
			t.topic(topic, partitionRowSize)
		}
	}
}

// plan adds a plan of the controller, which may have a line for each topic, partition and ACL.
func (t *tally) plan(req kmsg.Request) {
	t.nodes(req)
	t.topicNames(reportSize)
	t.add(t.im.PartitionCount(), partitionSize, 0)
	t.allACLs()
}

// imageBytes returns the memory needed to encode an image for a client.
func imageBytes(im *metadata.Image) int64 {
	const copies = 3 // in addition to textCopies; see entitySize
	t := tally{im: im}
	entities := im.PartitionCount() + im.HeadCount() + im.TombstoneCount() + im.MirrorMarkCount() +
		im.TopicCount() + im.BrokerCount() + len(im.Operations()) + len(im.Backups())
	t.add(entities, entitySize, 0)
	t.topicNames(0)
	for _, values := range im.Configs() {
		t.add(1, entitySize, copies*valueBytes(values))
	}
	for range im.Quotas() {
		t.add(1, entitySize, 0)
	}
	for range im.Users() {
		t.add(2, entitySize, 0)
	}
	acls := tally{im: im}
	acls.allACLs()
	return t.bytes + copies*acls.bytes
}
