package core

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// EntryHeaderSize is the size in bytes of an encoded entry without its payload.
const EntryHeaderSize = 4 + 1 + 1 + 2 + 8 + 8 + HashSize + 4

// FlagMore is the flag of an entry that is followed by another one of the same proposal.
const FlagMore = 1

// Size returns the size of the encoded entry in bytes.
func (e *Entry) Size() int64 { return EntryHeaderSize + int64(len(e.Payload)) }

// Flags returns the entry's flags as they are encoded and hashed.
func (e *Entry) Flags() byte {
	if e.More {
		return FlagMore
	}
	return 0
}

// EntryHash returns the hash of an entry. It covers all fields but the length and, through PrevHash, the whole log before the entry.
func EntryHash(e *Entry) Hash {
	var scratch [512]byte
	b := append(scratch[:0], e.PrevHash[:]...)
	b = append(b, byte(e.Type), e.Flags())
	b = binary.BigEndian.AppendUint64(b, e.Epoch)
	b = binary.BigEndian.AppendUint64(b, uint64(e.Offset))
	b = append(b, e.Payload...)
	sum := sha256.Sum256(b)
	return Hash(sum[:HashSize])
}

// AppendMember appends the 20 bytes of a member.
func AppendMember(dst []byte, m Member) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(m.NodeID))
	return append(dst, m.DiskID[:]...)
}

// AppendBallot appends the 36 bytes of a ballot: the payload of an EntryEpochStart.
func AppendBallot(dst []byte, b Ballot) []byte {
	dst = binary.BigEndian.AppendUint64(dst, b.Term)
	dst = AppendMember(dst, b.Member)
	return binary.BigEndian.AppendUint64(dst, b.Nonce)
}

// votersPayload returns the payload of an EntryVoters.
func votersPayload(members []Member) []byte {
	return metadata.AppendEvent(nil, &metadata.VotersChanged{Voters: members})
}

// DecodeVoters returns the voters that an EntryVoters sets.
func DecodeVoters(e *Entry) (VoterSet, error) {
	ev, err := metadata.DecodeEvent(e.Payload)
	if err != nil {
		return VoterSet{}, fmt.Errorf("decode voters at offset %d: %w", e.Offset, err)
	}
	v, ok := ev.(*metadata.VotersChanged)
	if !ok {
		return VoterSet{}, fmt.Errorf("decode voters at offset %d: the event is %s", e.Offset, ev.Type())
	}
	return VoterSet{Offset: e.Offset, Members: v.Voters}, nil
}
