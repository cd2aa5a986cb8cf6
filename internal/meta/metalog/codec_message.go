package metalog

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metalog/core"
)

// messageVersion is the first byte of every message.
const messageVersion = 1

// Flags of an encoded message. All but messageFaulty announce an optional part.
const (
	messageFaulty = 1 << iota
	messageHasReport
	messageHasImage
	messageHasFault // in the report
)

// AppendMessage appends the encoding of a message, described in README.md.
func AppendMessage(dst []byte, m *Message) []byte {
	var flags byte
	if m.Faulty {
		flags |= messageFaulty
	}
	if m.Report != nil {
		flags |= messageHasReport
		if m.Report.Fault != nil {
			flags |= messageHasFault
		}
	}
	if m.Image != nil {
		flags |= messageHasImage
	}
	dst = append(dst, messageVersion, byte(m.Type), flags, 0)
	dst = core.AppendMember(dst, m.From)
	dst = core.AppendMember(dst, m.To)
	dst = binary.BigEndian.AppendUint64(dst, m.FromBoot)
	dst = binary.BigEndian.AppendUint64(dst, m.FromNonce)
	dst = core.AppendBallot(dst, m.Ballot)
	switch m.Type {
	case core.MsgRefuse:
		dst = core.AppendBallot(dst, m.Promised)
	case core.MsgAppend:
		dst = appendPosition(dst, m.Prev)
		dst = binary.BigEndian.AppendUint64(dst, uint64(m.Commit))
		dst = binary.BigEndian.AppendUint64(dst, uint64(m.LeaderEnd))
		dst = binary.BigEndian.AppendUint64(dst, m.ToNonce)
		dst = appendEntries(dst, m.Entries)
	case core.MsgAck, core.MsgNack:
		dst = binary.BigEndian.AppendUint64(dst, uint64(m.End))
		dst = binary.BigEndian.AppendUint64(dst, uint64(m.Commit))
	case core.MsgFetch:
		dst = binary.BigEndian.AppendUint64(dst, uint64(m.Offset))
		dst = binary.BigEndian.AppendUint32(dst, uint32(m.MaxBytes))
	case core.MsgFetched:
		dst = appendPosition(dst, m.Prev)
		dst = appendEntries(dst, m.Entries)
	}
	if m.Report != nil {
		dst = appendReport(dst, m.Report)
	}
	if m.Image != nil {
		dst = append(dst, encodeImageFile(m.Image)...)
	}
	return dst
}

func appendEntries(dst []byte, entries []Entry) []byte {
	size := int64(4)
	for i := range entries {
		size += entries[i].Size()
	}
	dst = binary.BigEndian.AppendUint32(slices.Grow(dst, int(size)), uint32(len(entries)))
	for i := range entries {
		dst = appendEntry(dst, &entries[i])
	}
	return dst
}

func appendReport(dst []byte, r *core.Report) []byte {
	dst = appendPosition(dst, r.Last)
	dst = binary.BigEndian.AppendUint64(dst, uint64(r.Start))
	dst = binary.BigEndian.AppendUint64(dst, uint64(r.Commit))
	if r.Fault != nil {
		dst = binary.BigEndian.AppendUint64(dst, uint64(r.Fault.From))
	}
	dst = binary.BigEndian.AppendUint64(dst, uint64(r.Voters.Offset))
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(r.Voters.Members)))
	for _, v := range r.Voters.Members {
		dst = core.AppendMember(dst, v)
	}
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(r.Lineage)))
	for _, s := range r.Lineage {
		dst = binary.BigEndian.AppendUint64(dst, s.Epoch)
		dst = binary.BigEndian.AppendUint64(dst, uint64(s.Start))
	}
	return dst
}

// DecodeMessage decodes a message. The message does not refer to b.
func DecodeMessage(b []byte) (*Message, error) {
	if len(b) < 4 || b[0] != messageVersion || b[3] != 0 {
		return nil, fmt.Errorf("decode message: %w: wrong header", errMalformed)
	}
	m := &Message{Type: core.MessageType(b[1]), Faulty: b[2]&messageFaulty != 0}
	if m.Type < MsgFence || m.Type > core.MsgInstall {
		return nil, fmt.Errorf("decode message: %w: type %d", errMalformed, m.Type)
	}
	flags := b[2]
	r := readFields(b[4:])
	m.From, m.To = r.member(), r.member()
	m.FromBoot, m.FromNonce = r.u64(), r.u64()
	m.Ballot = r.ballot()
	var err error
	switch m.Type {
	case core.MsgRefuse:
		m.Promised = r.ballot()
	case core.MsgAppend:
		m.Prev, m.Commit, m.LeaderEnd, m.ToNonce = r.position(), r.Int64(), r.Int64(), r.u64()
		m.Entries, err = r.entries()
	case core.MsgAck, core.MsgNack:
		m.End, m.Commit = r.Int64(), r.Int64()
	case core.MsgFetch:
		m.Offset, m.MaxBytes = r.Int64(), r.Int32()
	case core.MsgFetched:
		m.Prev = r.position()
		m.Entries, err = r.entries()
	}
	if err != nil {
		return nil, fmt.Errorf("decode message: %w", err)
	}
	if flags&messageHasReport != 0 {
		m.Report = r.report(flags&messageHasFault != 0)
	}
	if flags&messageHasImage != 0 && r.Ok() {
		if m.Image, err = decodeImageFile(bytes.Clone(r.Src)); err != nil {
			return nil, fmt.Errorf("decode message: %w", err)
		}
		r.Src = nil
	}
	if !r.complete() {
		return nil, fmt.Errorf("decode message of type %d: %w: %d bytes", m.Type, errMalformed, len(b))
	}
	return m, nil
}

func (r *fieldReader) entries() ([]Entry, error) {
	n := r.count(core.EntryHeaderSize, 1<<20)
	if n == 0 {
		return nil, nil
	}
	entries := make([]Entry, n)
	for i := range entries {
		var err error
		if entries[i], r.Src, err = decodeEntry(r.Src); err != nil {
			return nil, err
		}
	}
	return entries, nil
}

func (r *fieldReader) report(fault bool) *core.Report {
	p := &core.Report{Last: r.position(), Start: r.Int64(), Commit: r.Int64()}
	if fault {
		p.Fault = &Fault{From: r.Int64()}
	}
	p.Voters, p.Lineage = r.voters(), r.lineage()
	return p
}
