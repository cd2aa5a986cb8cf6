package main

import (
	"bytes"
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// noTopicID is the id of no topic.
var noTopicID = unknownTopicID(0)

// unknownTopicID makes different ids of no topic. The transcript does not tell them apart.
func unknownTopicID(n int) [16]byte { return [16]byte{14: byte(n), 15: 0xfe} }

func isUnknownTopicID(id [16]byte) bool { return id == unknownTopicID(int(id[14])) }

// tryList sends req with several contents of one of its lists: items that exist beside ones that do not, the same item twice, an empty
// list and null. known and unknown make an item for each use, a new one for requests that consume what they name.
func tryList[T any](p *probe, node int32, v int16, req kmsg.Request, what string, list *[]T, known, unknown func() T) {
	tryItems(p, node, v, req, what, list, known, unknown)
	p.note("%s: known twice", what)
	k := known()
	*list = []T{k, k}
	p.say(node, v, req)
	*list = []T{known()}
}

// tryItems is tryList without a known item that comes twice.
func tryItems[T any](p *probe, node int32, v int16, req kmsg.Request, what string, list *[]T, known, unknown func() T) {
	p.note("%s: known and unknown", what)
	*list = []T{known(), unknown()}
	p.say(node, v, req)
	p.note("%s: two unknown", what)
	*list = []T{unknown(), unknown()}
	p.say(node, v, req)
	p.note("%s: empty", what)
	*list = []T{}
	p.say(node, v, req)
	p.note("%s: null", what)
	sayNull(p, node, v, req, list, unknown())
	*list = []T{known()}
}

// tryNamed is tryList for lists that, left empty or null, mean everything there is: then it is shown only whether the answer has items.
func tryNamed[T any](p *probe, node int32, v int16, req kmsg.Request, what string, list *[]T, known, unknown T) {
	for i, items := range [][]T{{known, unknown}, {known, known}, {unknown, unknown}} {
		p.note("%s: %s", what, []string{"known and unknown", "known twice", "unknown twice"}[i])
		*list = items
		p.say(node, v, req)
	}
	for i, items := range [][]T{{}, nil} {
		*list = items
		resp := p.must(node, v, req)
		p.line("%s: %s: errors of items in the answer: %v", what, []string{"empty", "null"}[i], len(codes(reflect.ValueOf(resp))) > 1)
	}
	*list = []T{known}
}

// same makes a function for tryList that gives the same item each time.
func same[T any](item T) func() T { return func() T { return item } }

// sayNull sends req with a list that is null, also where the protocol does not allow it and kmsg writes an empty one instead.
func sayNull[T any](p *probe, node int32, v int16, req kmsg.Request, list *[]T, item T) {
	req.SetVersion(v)
	frame := func(items []T) []byte {
		*list = items
		return formatter.AppendRequest(nil, req, 101)
	}
	null, empty, one := frame(nil), frame([]T{}), frame([]T{item})
	*list = nil
	if !bytes.Equal(null, empty) {
		p.say(node, v, req)
		return
	}
	at := 4 // behind the size
	for empty[at] == one[at] {
		at++
	}
	if req.IsFlexible() {
		null[at] = 0
	} else {
		copy(null[at-3:], []byte{0xff, 0xff, 0xff, 0xff})
	}
	p.line("%s v%d", kmsg.NameForKey(req.Key()), v)
	c, err := p.dial(node)
	if err != nil {
		p.fail("cannot connect to a broker")
	}
	defer c.close()
	c.write(null)
	ans, err := c.read(quick)
	if err != nil {
		p.line("  %v", err)
		return
	}
	resp, _, err := decode(ans, 101, req)
	if err != nil {
		p.line("  %v", err)
		return
	}
	p.show(resp)
}

func init() {
	for _, v := range []int16{9, 13} {
		add("lists/produce/v"+two(v), on(kmsg.Produce, v), func(p *probe) {
			t, l := p.twoPartitions()
			b := p.at(records(1), 0).encode()
			req := produceReq(t, 0, -1, b)
			part := func(n int32) kmsg.ProduceRequestTopicPartition {
				return kmsg.ProduceRequestTopicPartition{Partition: n, Records: b}
			}
			topic := func(name string, id [16]byte, n int32) kmsg.ProduceRequestTopic {
				return kmsg.ProduceRequestTopic{Topic: name, TopicID: id, Partitions: []kmsg.ProduceRequestTopicPartition{part(n)}}
			}
			id := p.idOf(t)
			tryList(p, l, v, req, "topics", &req.Topics, same(topic(t, id, 0)), same(topic(p.name("never"), noTopicID, 0)))
			tryList(p, l, v, req, "partitions", &req.Topics[0].Partitions, same(part(0)), same(part(9)))
			p.note("one topic in two entries with different partitions")
			req.Topics = []kmsg.ProduceRequestTopic{topic(t, id, 0), topic(t, id, 1)}
			p.say(l, v, req)
		})
	}
	for _, v := range []int16{4, 12, 17} {
		add("lists/fetch/v"+two(v), on(kmsg.Fetch, v), func(p *probe) {
			t, l := p.twoPartitions()
			p.produce(t, 0, records(1))
			req := p.fetchOf(v, t, 0, 0)
			known := req.Topics[0]
			unknown := fetchReq(p.name("never"), 0, 0).Topics[0]
			unknown.TopicID = noTopicID
			tryList(p, l, v, req, "topics", &req.Topics, same(known), same(unknown))
			tryList(p, l, v, req, "partitions", &req.Topics[0].Partitions, same(fetchPart(0, 0)), same(fetchPart(9, 0)))
			p.note("partition 0 at two offsets")
			req.Topics[0].Partitions = []kmsg.FetchRequestTopicPartition{fetchPart(0, 0), fetchPart(0, 1)}
			p.say(l, v, req)
			if v < 7 {
				return
			}
			p.note("a session: partition 0 twice, then an unknown partition is forgotten, and a known one twice")
			req.SessionEpoch = 0
			resp := p.say(l, v, req)
			if resp == nil {
				return
			}
			f := kmsg.NewFetchRequestForgottenTopic()
			f.Topic, f.TopicID, f.Partitions = t, known.TopicID, []int32{9, 0, 0}
			req.Topics, req.SessionID, req.SessionEpoch = nil, resp.(*kmsg.FetchResponse).SessionID, 1
			req.ForgottenTopics = []kmsg.FetchRequestForgottenTopic{f}
			p.say(l, v, req)
		})
	}
	for _, v := range []int16{1, 11} {
		add("lists/list-offsets/v"+two(v), on(kmsg.ListOffsets, v), func(p *probe) {
			t, l := p.twoPartitions()
			req := listOffsets(t, 0, -1)
			part := func(n int32) kmsg.ListOffsetsRequestTopicPartition {
				return listOffsets(t, n, -1).Topics[0].Partitions[0]
			}
			never := listOffsets(p.name("never"), 0, -1).Topics[0]
			tryList(p, l, v, req, "topics", &req.Topics, same(req.Topics[0]), same(never))
			tryList(p, l, v, req, "partitions", &req.Topics[0].Partitions, same(part(0)), same(part(9)))
			p.note("one topic in two entries with different partitions")
			req.Topics = append(listOffsets(t, 0, -1).Topics, listOffsets(t, 1, -1).Topics...)
			p.say(l, v, req)
		})
	}
	for _, v := range []int16{2, 4} {
		add("lists/epoch-end/v"+two(v), on(kmsg.OffsetForLeaderEpoch, v), func(p *probe) {
			t, l := p.twoPartitions()
			req := epochReq(t, 0, -1, 0)
			part := func(n int32) kmsg.OffsetForLeaderEpochRequestTopicPartition {
				return epochReq(t, n, -1, 0).Topics[0].Partitions[0]
			}
			never := epochReq(p.name("never"), 0, -1, 0).Topics[0]
			tryList(p, l, v, req, "topics", &req.Topics, same(req.Topics[0]), same(never))
			tryList(p, l, v, req, "partitions", &req.Topics[0].Partitions, same(part(0)), same(part(9)))
			p.note("one topic in two entries with different partitions")
			req.Topics = append(epochReq(t, 0, -1, 0).Topics, epochReq(t, 1, -1, 0).Topics...)
			p.say(l, v, req)
		})
	}
	for _, v := range []int16{0, 1, 9, 12} {
		add("lists/metadata/v"+two(v), on(kmsg.Metadata, v), func(p *probe) {
			p.hide("not about topics", "Brokers", "ControllerID")
			t := p.topic("t", 1)
			if v < 4 {
				p.note("known twice")
				p.say(p.any(), v, metadataReq(false, t, t))
				return
			}
			req := metadataReq(false)
			tryNamed(p, p.any(), v, req, "topics", &req.Topics, metadataReq(false, t).Topics[0], metadataReq(false, p.name("never")).Topics[0])
			if v < 12 {
				return
			}
			p.note("by id: known and unknown; known twice; by id and by name")
			known, unknown := kmsg.MetadataRequestTopic{TopicID: p.idOf(t)}, kmsg.MetadataRequestTopic{TopicID: noTopicID}
			for _, items := range [][]kmsg.MetadataRequestTopic{{known, unknown}, {known, known}, {known, metadataReq(false, t).Topics[0]}} {
				req.Topics = items
				p.say(p.any(), v, req)
			}
		})
	}
	add("lists/topic-partitions", on(kmsg.DescribeTopicPartitions, 0), func(p *probe) {
		t := p.topic("t", 1)
		req := topicPartitions(2000, nil, t)
		tryNamed(p, p.any(), 0, req, "topics", &req.Topics, req.Topics[0], kmsg.DescribeTopicPartitionsRequestTopic{Topic: p.name("never")})
	})
	add("lists/describe-producers", on(kmsg.DescribeProducers, 0), func(p *probe) {
		t, l := p.twoPartitions()
		req := kmsg.NewPtrDescribeProducersRequest()
		topic := func(name string, partitions ...int32) kmsg.DescribeProducersRequestTopic {
			return kmsg.DescribeProducersRequestTopic{Topic: name, Partitions: partitions}
		}
		p.hide("Kafka has one for unknown topics, and none for unknown partitions", "ErrorMessage")
		tryList(p, l, 0, req, "topics", &req.Topics, same(topic(t, 0)), same(topic(p.name("never"), 0)))
		tryList(p, l, 0, req, "partitions", &req.Topics[0].Partitions, same(int32(0)), same(int32(9)))
		p.note("one topic in two entries with different partitions")
		req.Topics = []kmsg.DescribeProducersRequestTopic{topic(t, 0), topic(t, 1)}
		p.say(l, 0, req)
	})
}
