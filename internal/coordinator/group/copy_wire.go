package group

import (
	"github.com/chronik-io/chronik/internal/coordinator/group/codec"
	"github.com/chronik-io/chronik/internal/coordinator/group/copied"
	"github.com/twmb/franz-go/pkg/kbin"
)

// A call of peer.MethodCopyOffsets is its kind, the offset of the sender's metadata, and a body. Arrays and strings are Kafka's compact ones.
//
//	store:  mirror, term, sequence, last, [complete partition], [group, [partition, offset, metadata]]
//	        -> [refusal, retry, error, changed, closed, own]
//	search: copies, [partition of __consumer_offsets], [topic id] -> [group, topic id, partitions]
//	share:  group, [partition, offset, replaces] -> error, retry, [kept partition]
const (
	callStore  = 0
	callSearch = 1
	callShare  = 2
)

func appendPartition(b []byte, p copied.Partition) []byte {
	return kbin.AppendVarint(kbin.AppendUuid(b, p.Topic), p.Index)
}

func readPartition(r *codec.Reader) copied.Partition {
	return copied.Partition{Topic: r.Uuid(), Index: r.Varint()}
}

func appendCopyRequest(b []byte, req *copied.Request) []byte {
	b = kbin.AppendInt64(kbin.AppendInt64(kbin.AppendUuid(b, req.Mirror), req.Round.Term), req.Round.Sequence)
	b = kbin.AppendCompactArrayLen(kbin.AppendBool(b, req.Last), len(req.Complete))
	for p := range req.Complete {
		b = appendPartition(b, p)
	}
	b = kbin.AppendCompactArrayLen(b, len(req.Groups))
	for _, g := range req.Groups {
		b = kbin.AppendCompactArrayLen(kbin.AppendCompactString(b, g.ID), len(g.Offsets))
		for _, o := range g.Offsets {
			b = kbin.AppendCompactString(kbin.AppendVarlong(appendPartition(b, o.Partition), o.Offset), o.Metadata)
		}
	}
	return b
}

func readCopyRequest(r *codec.Reader) *copied.Request {
	req := &copied.Request{Tag: copied.Tag{Mirror: r.Uuid(), Round: copied.Round{Term: r.Int64(), Sequence: r.Int64()}}, Last: r.Bool(),
		Complete: map[copied.Partition]bool{}}
	for range r.Array() {
		req.Complete[readPartition(r)] = true
	}
	for range r.Array() {
		g := copied.Group{ID: r.CompactString()}
		for range r.Array() {
			g.Offsets = append(g.Offsets, copied.Offset{Partition: readPartition(r), Offset: r.Varlong(), Metadata: r.CompactString()})
		}
		req.Groups = append(req.Groups, g)
	}
	return req
}

func appendCopyResults(b []byte, results []copyResult) []byte {
	b = kbin.AppendCompactArrayLen(b, len(results))
	for _, x := range results {
		b = kbin.AppendCompactString(kbin.AppendBool(kbin.AppendInt8(b, int8(x.Refusal)), x.retry), x.Error)
		for _, n := range [...]int{x.Changed, x.Closed, x.Own} {
			b = kbin.AppendVarint(b, int32(n))
		}
	}
	return b
}

func readCopyResults(r *codec.Reader) (results []copyResult) {
	for range r.Array() {
		var x copyResult
		x.Refusal, x.retry, x.Error = copied.Refusal(r.Int8()), r.Bool(), r.CompactString()
		x.Changed, x.Closed, x.Own = int(r.Varint()), int(r.Varint()), int(r.Varint())
		results = append(results, x)
	}
	return results
}

func appendSearch(b []byte, s *offsetSearch) []byte {
	b = kbin.AppendCompactArrayLen(codec.AppendInt32s(kbin.AppendBool(b, s.copies), s.partitions), len(s.topics))
	for _, id := range s.topics {
		b = kbin.AppendUuid(b, id)
	}
	return b
}

func readSearch(r *codec.Reader) *offsetSearch {
	s := &offsetSearch{copies: r.Bool(), partitions: r.Int32s()}
	for range r.Array() {
		s.topics = append(s.topics, r.Uuid())
	}
	return s
}

func appendFound(b []byte, found []OwnOffsets) []byte {
	b = kbin.AppendCompactArrayLen(b, len(found))
	for _, f := range found {
		b = kbin.AppendVarint(kbin.AppendUuid(kbin.AppendCompactString(b, f.Group), f.Topic), int32(f.Partitions))
	}
	return b
}

func readFound(r *codec.Reader) (found []OwnOffsets) {
	for range r.Array() {
		found = append(found, OwnOffsets{Group: r.CompactString(), Topic: r.Uuid(), Partitions: int(r.Varint())})
	}
	return found
}
