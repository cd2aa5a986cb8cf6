package metalog

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metalog/core"
	"github.com/chronik-io/chronik/internal/uuid"
)

func memberN(n int) Member { return Member{NodeID: int32(n), DiskID: uuid.UUID{1, 15: byte(n)}} }

func ballotN(term uint64, n int) Ballot { return Ballot{Term: term, Member: memberN(n), Nonce: 77} }

// chainOf returns a hash chain of entries with the given epochs that starts at a position.
func chainOf(at core.Position, epochs ...uint64) []Entry {
	var out []Entry
	for _, epoch := range epochs {
		e := Entry{Type: core.EntryNoop, Epoch: epoch, Offset: at.End, PrevHash: at.Hash, Payload: []byte{byte(at.End), byte(epoch)}}
		e.Hash = core.EntryHash(&e)
		at = core.Position{End: e.Offset + 1, Epoch: epoch, Hash: e.Hash}
		out = append(out, e)
	}
	return out
}

func everyMessage() []*Message {
	entries := chainOf(core.Position{}, 1, 1, 2)
	report := &core.Report{Last: core.Position{End: 3, Epoch: 2, Hash: entries[2].Hash}, Start: 1, Commit: 2, Lineage: []core.EpochSpan{{Epoch: 1, Start: 0}, {Epoch: 2, Start: 2}},
		Voters: VoterSet{Offset: -1, Members: []Member{memberN(1), memberN(2)}}, Fault: &Fault{From: 1}}
	image := &core.ImageFile{Meta: core.ImageMeta{At: report.Last, Lineage: report.Lineage, Voters: report.Voters}, Data: []byte("image")}
	base := Message{From: memberN(1), To: memberN(2), FromBoot: 3, FromNonce: 4, Ballot: ballotN(9, 1)}
	var all []*Message
	add := func(t core.MessageType, set func(m *Message)) {
		m := base
		m.Type = t
		set(&m)
		all = append(all, &m)
	}
	add(MsgFence, func(*Message) {})
	add(core.MsgPromise, func(m *Message) { m.Report = report })
	add(core.MsgRefuse, func(m *Message) { m.Promised = ballotN(10, 2) })
	add(core.MsgAppend, func(m *Message) {
		m.Prev, m.Entries, m.Commit, m.LeaderEnd, m.ToNonce = core.Position{}, entries, 2, 3, 5
	})
	add(core.MsgAck, func(m *Message) { m.End, m.Faulty = 3, true })
	add(core.MsgNack, func(m *Message) { m.End, m.Commit = 3, 1 })
	add(core.MsgFetch, func(m *Message) { m.Offset, m.MaxBytes = 7, 8 })
	add(core.MsgFetched, func(m *Message) { m.Entries = entries })
	add(core.MsgInstall, func(m *Message) { m.Image = image })
	return all
}

func TestMessagesSurviveTheWire(t *testing.T) {
	for _, m := range everyMessage() {
		b := AppendMessage(nil, m)
		got, err := DecodeMessage(b)
		if err != nil {
			t.Fatalf("type %d: %v", m.Type, err)
		}
		if !reflect.DeepEqual(got, m) {
			t.Errorf("type %d:\n got %+v\nwant %+v", m.Type, got, m)
		}
		for cut := range b {
			if _, err := DecodeMessage(b[:cut]); err == nil {
				t.Errorf("type %d: the first %d of %d bytes decode as a message", m.Type, cut, len(b))
			}
		}
	}
}

func FuzzDecodeMessage(f *testing.F) {
	for _, m := range everyMessage() {
		f.Add(AppendMessage(nil, m))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := DecodeMessage(b)
		if err != nil {
			return
		}
		again, err := DecodeMessage(AppendMessage(nil, m))
		if err != nil || !reflect.DeepEqual(m, again) {
			t.Fatalf("decoded %+v, encoded and decoded %+v: %v", m, again, err)
		}
	})
}

func everyFrame() []core.Frame {
	e := chainOf(core.Position{}, 3)[0]
	return []core.Frame{
		{Kind: core.FrameEntry, Known: 4, Entry: e},
		{Kind: core.FramePromise, Known: 4, Ballot: ballotN(5, 1)},
		{Kind: core.FrameTruncate, Offset: 12},
		{Kind: core.FrameFault, Offset: 13},
		{Kind: core.FrameClear, Known: 1},
		{Kind: core.FrameReset, At: core.Position{End: 9, Epoch: 3, Hash: e.Hash}},
		{Kind: core.FramePeer, Peer: PeerBoot{Member: memberN(2), Boot: 3, Nonce: 4}},
		{Kind: core.FrameBoot, Peer: PeerBoot{Member: memberN(1), Boot: 5, Nonce: 6}},
	}
}

func encodeFrame(f *core.Frame) []byte {
	if f.Kind == core.FrameEntry {
		return appendEntry(appendFrameHeader(nil, f.Known, 99), &f.Entry)
	}
	return appendFrame(nil, f, 99)
}

func TestFramesSurviveTheDisk(t *testing.T) {
	for _, f := range everyFrame() {
		b := encodeFrame(&f)
		if frameTime(b) != 99 {
			t.Errorf("kind %d: time %d", f.Kind, frameTime(b))
		}
		var got []core.Frame
		if err := decodeFrames(uint8(f.Kind), b, func(g *core.Frame) error { got = append(got, *g); return nil }); err != nil {
			t.Fatalf("kind %d: %v", f.Kind, err)
		}
		if len(got) != 1 || !reflect.DeepEqual(got[0], f) {
			t.Errorf("kind %d:\n got %+v\nwant %+v", f.Kind, got, f)
		}
	}
	if err := decodeFrames(99, make([]byte, frameHeaderSize), func(*core.Frame) error { return nil }); err == nil {
		t.Error("an unknown kind was accepted")
	}
}

func FuzzDecodeFrames(f *testing.F) {
	for _, fr := range everyFrame() {
		f.Add(uint8(fr.Kind), encodeFrame(&fr))
	}
	f.Fuzz(func(t *testing.T, kind uint8, b []byte) {
		_ = decodeFrames(kind, b, func(fr *core.Frame) error { // may return any error but must not panic
			if fr.Kind == core.FrameEntry && fr.Entry.Hash != core.EntryHash(&fr.Entry) {
				t.Fatal("decoded an entry with the wrong hash")
			}
			return nil
		})
	})
}

func TestEveryBitOfAnEntryCounts(t *testing.T) {
	b := appendEntry(nil, &chainOf(core.Position{}, 3)[0])
	for i := range b {
		for bit := range 8 {
			bad := bytes.Clone(b)
			bad[i] ^= 1 << bit
			if _, _, err := decodeEntry(bad); err == nil {
				t.Fatalf("a flip of byte %d bit %d was not detected", i, bit)
			}
		}
	}
}
