package kafkaserver

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Requests of clients look topics up with ClientTopic, ClientTopicByID and ClientTopics, which hide those in the trash. Only Chronik's own
// requests, whose files begin with 20, may see them.
func TestClientsSeeNoTrash(t *testing.T) {
	files, err := filepath.Glob("*.go")
	if err != nil || len(files) < 50 {
		t.Fatal(len(files), err)
	}
	lookup := regexp.MustCompile(`(\bim|[iI]mage\(\))\.(Topic|TopicByID|Topics)\(`)
	own := regexp.MustCompile(`^20\d{3}_|_test\.go$`)
	for _, f := range files {
		text, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		if found := lookup.Find(text); found != nil && !own.MatchString(f) {
			t.Errorf("%s uses %s...), which finds topics in the trash", f, found)
		}
	}
}

// codes returns the error codes that clients get for a topic from the APIs that name one.
func (s *stack) codes(t *testing.T, name string, id uuid.UUID) map[string]int16 {
	t.Helper()
	c, codes := s.dial(t), map[string]int16{}
	for _, v := range []int16{12, 13} {
		req := produceRequest(name, 1, map[int32][]byte{0: records(1, 10)})
		req.Topics[0].TopicID = id
		codes["Produce by "+[]string{"name", "id"}[v-12]] = c.ask(v, req).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode
		fetch := fetchRequest(name, 0, map[int32]int64{0: 0})
		fetch.Topics[0].TopicID = id
		codes["Fetch by "+[]string{"name", "id"}[v-12]] = c.ask(v, fetch).(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode
	}
	meta := kmsg.NewPtrMetadataRequest()
	meta.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
	codes["Metadata by name"] = c.ask(12, meta).(*kmsg.MetadataResponse).Topics[0].ErrorCode
	meta.Topics = []kmsg.MetadataRequestTopic{{TopicID: id}}
	codes["Metadata by id"] = c.ask(12, meta).(*kmsg.MetadataResponse).Topics[0].ErrorCode
	list := kmsg.NewPtrListOffsetsRequest()
	list.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -1, CurrentLeaderEpoch: -1}}}}
	codes["ListOffsets"] = c.ask(7, list).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].ErrorCode
	describe := kmsg.NewPtrDescribeTopicPartitionsRequest()
	describe.Topics = []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: name}}
	codes["DescribeTopicPartitions"] = c.ask(0, describe).(*kmsg.DescribeTopicPartitionsResponse).Topics[0].ErrorCode
	configs := kmsg.NewPtrDescribeConfigsRequest()
	configs.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name}}
	codes["DescribeConfigs"] = c.ask(4, configs).(*kmsg.DescribeConfigsResponse).Resources[0].ErrorCode
	producers := kmsg.NewPtrDescribeProducersRequest()
	producers.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: name, Partitions: []int32{0}}}
	codes["DescribeProducers"] = c.ask(0, producers).(*kmsg.DescribeProducersResponse).Topics[0].Partitions[0].ErrorCode
	epoch := kmsg.NewPtrOffsetForLeaderEpochRequest()
	epoch.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: name, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1}}}}
	codes["OffsetForLeaderEpoch"] = c.ask(4, epoch).(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions[0].ErrorCode
	records := kmsg.NewPtrDeleteRecordsRequest()
	records.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: name, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: -1}}}}
	codes["DeleteRecords"] = c.ask(2, records).(*kmsg.DeleteRecordsResponse).Topics[0].Partitions[0].ErrorCode
	logs := kmsg.NewPtrDescribeLogDirsRequest()
	logs.Topics = []kmsg.DescribeLogDirsRequestTopic{{Topic: name, Partitions: []int32{0}}}
	codes["topics in DescribeLogDirs"] = int16(len(c.ask(4, logs).(*kmsg.DescribeLogDirsResponse).Dirs[0].Topics))
	del := kmsg.NewPtrDeleteTopicsRequest()
	del.Topics = []kmsg.DeleteTopicsRequestTopic{{TopicID: id}}
	codes["DeleteTopics by id"] = c.ask(6, del).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode
	return codes
}

// To clients, a topic in the trash is one that does not exist, whether they use its former name, its id or its hidden name. Then it is restored.
func TestDeletedTopicIsUnknown(t *testing.T) {
	s := newStack(t, Limits{})
	if err := s.deps.Controller.FinalizeVersion(t.Context(), metadata.LatestVersion, false); err != nil {
		t.Fatal(err)
	}
	s.topic(t, "orders", 1)
	s.fill(t, "orders", 0, 100, 500, 50)
	id := s.image().Topic("orders").ID
	for what, code := range s.codes(t, "none", uuid.UUID{1}) {
		if code == 0 && what != "topics in DescribeLogDirs" {
			t.Errorf("%s succeeds for a topic that does not exist", what)
		}
	}
	del := kmsg.NewPtrDeleteTopicsRequest()
	del.Topics = []kmsg.DeleteTopicsRequestTopic{{TopicID: id}}
	if got := s.dial(t).ask(6, del).(*kmsg.DeleteTopicsResponse).Topics[0]; got.ErrorCode != 0 || *got.Topic != "orders" {
		t.Fatalf("deleted: %+v", got)
	}
	if !s.image().TopicByID(id).InTrash() {
		t.Fatal("the topic is not in the trash")
	}
	for _, name := range [][2]string{{"orders", "none"}, {metadata.TrashName(id), "~none"}} {
		want := s.codes(t, name[1], uuid.UUID{1})
		for what, code := range s.codes(t, name[0], id) {
			if code != want[what] {
				t.Errorf("%s of %q in the trash: %v, of one that does not exist: %v", what, name[0], kerr.ErrorForCode(code), kerr.ErrorForCode(want[what]))
			}
		}
	}
	all := s.dial(t).ask(12, kmsg.NewPtrMetadataRequest()).(*kmsg.MetadataResponse).Topics
	if slices.ContainsFunc(all, func(t kmsg.MetadataResponseTopic) bool { return t.TopicID == id }) {
		t.Error("Metadata lists the topic")
	}
	c := s.dial(t)
	c.introduce("chronikctl")
	trash := c.ask(0, &chronikapi.DescribeTrashRequest{}).(*chronikapi.DescribeTrashResponse)
	if len(trash.Topics) != 1 || trash.Topics[0].Name != "orders" || trash.DelayMs != (24*time.Hour).Milliseconds() || trash.Topics[0].DeletedBy == "" {
		t.Errorf("the trash has %+v", trash)
	}
	if got := c.ask(0, &chronikapi.RestoreTopicRequest{TopicID: id}).(*chronikapi.RestoreTopicResponse); got.ErrorCode != 0 || got.Name != "orders" {
		t.Errorf("restored: %+v", got)
	}
	fetch := c.ask(12, fetchRequest("orders", 100, map[int32]int64{0: 0})).(*kmsg.FetchResponse).Topics[0].Partitions[0]
	if fetch.ErrorCode != 0 || fetch.HighWatermark != 3 || len(fetch.RecordBatches) < 600 {
		t.Errorf("after that the topic has %d records in %d bytes, %v", fetch.HighWatermark, len(fetch.RecordBatches), kerr.ErrorForCode(fetch.ErrorCode))
	}
	purge := &chronikapi.PurgeTopicsRequest{Topics: []chronikapi.TopicID{{ID: id}, {ID: uuid.UUID{1}}}}
	if got := c.ask(0, purge).(*chronikapi.PurgeTopicsResponse); len(got.Topics) != 2 || got.Topics[0].ErrorCode != 0 || got.Topics[1].ErrorCode != kerr.UnknownTopicID.Code ||
		s.image().Tombstone(id) == nil {
		t.Errorf("deleted permanently: %+v", got)
	}
}
