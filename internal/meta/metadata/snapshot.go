package metadata

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/uuid"
)

// The binary format of an image, big endian:
//
//	magic "CHRKIMG1"   8 bytes
//	offset             8   log offset of the last entry in the image, -1 for none
//	records            4   the number of records
//	record             4 length of the key, 4 length of the value, key, value; in the order of the keys
//	hash              16   the image hash
//	crc32c             4   of all preceding bytes
//
// Equal images at equal offsets have equal bytes.
const (
	snapshotMagic = "CHRKIMG1"
	// maxSnapshotKey and maxSnapshotValue bound what a reader allocates for a corrupted length.
	maxSnapshotKey   = 64 << 10
	maxSnapshotValue = 64 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Encode writes the image as a snapshot.
func (im *Image) Encode(w io.Writer) error {
	records := slices.SortedFunc(im.records, func(x, y record) int { return strings.Compare(x.key, y.key) })
	crc := crc32.New(castagnoli)
	bw := bufio.NewWriterSize(io.MultiWriter(w, crc), 64<<10)
	head := append(make([]byte, 0, 20), snapshotMagic...)
	head = binary.BigEndian.AppendUint64(head, uint64(im.offset))
	head = binary.BigEndian.AppendUint32(head, uint32(len(records)))
	bw.Write(head) // a bufio.Writer keeps its first error for Flush
	for _, r := range records {
		var sizes [8]byte
		binary.BigEndian.PutUint32(sizes[:4], uint32(len(r.key)))
		binary.BigEndian.PutUint32(sizes[4:], uint32(len(r.value)))
		bw.Write(sizes[:])
		bw.WriteString(r.key)
		bw.Write(r.value)
	}
	hash := im.hash.Bytes()
	bw.Write(hash[:])
	if err := bw.Flush(); err != nil {
		return fmt.Errorf("write image snapshot: %w", err)
	}
	if _, err := w.Write(binary.BigEndian.AppendUint32(nil, crc.Sum32())); err != nil {
		return fmt.Errorf("write image snapshot: %w", err)
	}
	return nil
}

// Decode reads a snapshot and verifies its checksum, its image hash and the invariants of every partition. It may read beyond the end of
// the snapshot, because it buffers.
func Decode(r io.Reader) (*Image, error) {
	crc := crc32.New(castagnoli)
	br := bufio.NewReaderSize(r, 64<<10)
	in := io.TeeReader(br, crc)
	var head [20]byte
	if _, err := io.ReadFull(in, head[:]); err != nil {
		return nil, fmt.Errorf("read snapshot header: %w: %w", ErrSnapshot, err)
	}
	if string(head[:8]) != snapshotMagic {
		return nil, fmt.Errorf("read snapshot header: %w: unexpected magic %q", ErrSnapshot, head[:8])
	}
	ld := newLoader(int64(binary.BigEndian.Uint64(head[8:])))
	last := ""
	for range binary.BigEndian.Uint32(head[16:]) {
		rec, err := readRecord(in)
		if err != nil {
			return nil, err
		}
		if rec.key <= last {
			return nil, fmt.Errorf("read snapshot: %w: record %q after %q", ErrSnapshot, rec.key, last)
		}
		last = rec.key
		if err := ld.add(rec); err != nil {
			return nil, fmt.Errorf("read snapshot record %q: %w: %w", rec.key, ErrSnapshot, err)
		}
	}
	var hash [16]byte
	if _, err := io.ReadFull(in, hash[:]); err != nil {
		return nil, fmt.Errorf("read snapshot hash: %w: %w", ErrSnapshot, err)
	}
	sum := crc.Sum32()
	var tail [4]byte
	if _, err := io.ReadFull(br, tail[:]); err != nil {
		return nil, fmt.Errorf("read snapshot checksum: %w: %w", ErrSnapshot, err)
	}
	if binary.BigEndian.Uint32(tail[:]) != sum {
		return nil, fmt.Errorf("read snapshot: %w: checksum mismatch", ErrSnapshot)
	}
	im, err := ld.image()
	if err != nil {
		return nil, fmt.Errorf("read snapshot: %w: %w", ErrSnapshot, err)
	}
	if im.hash != HashFromBytes(hash) {
		return nil, fmt.Errorf("read snapshot: %w: image hash is %s, but the file contains %s", ErrSnapshot, im.hash, HashFromBytes(hash))
	}
	return im, nil
}

func readRecord(in io.Reader) (record, error) {
	var sizes [8]byte
	if _, err := io.ReadFull(in, sizes[:]); err != nil {
		return record{}, fmt.Errorf("read snapshot record: %w: %w", ErrSnapshot, err)
	}
	k, v := binary.BigEndian.Uint32(sizes[:4]), binary.BigEndian.Uint32(sizes[4:])
	if k > maxSnapshotKey || v > maxSnapshotValue {
		return record{}, fmt.Errorf("read snapshot record: %w: key of %d bytes, value of %d bytes", ErrSnapshot, k, v)
	}
	var b []byte
	var err error
	if size := int64(k) + int64(v); size <= 64<<10 {
		b = make([]byte, size)
		_, err = io.ReadFull(in, b)
	} else {
		b, err = io.ReadAll(io.LimitReader(in, size)) // grows with the input, so a corrupted length does not allocate
	}
	if err != nil || len(b) != int(k)+int(v) {
		return record{}, fmt.Errorf("read snapshot record: %w: truncated", ErrSnapshot)
	}
	return record{string(b[:k]), b[k:]}, nil
}

// loader builds an image from its records.
type loader struct {
	tables
	im         *Image
	partitions map[string]map[int32]*Partition // by topic, because the keys are not in numeric order
}

func newLoader(offset int64) *loader {
	im := *emptyImage
	im.offset = offset
	return &loader{im: &im, tables: tablesOf(&im), partitions: make(map[string]map[int32]*Partition)}
}

// add adds one record. The hash is computed from the bytes read, so it matches the writer's even if this build would encode the entity
// differently. A field that this build does not support is an error.
func (l *loader) add(r record) error {
	h := r.hash()
	l.im.hash = l.im.hash.plus(h)
	kind, _, _ := strings.Cut(r.key, "/")
	switch kind {
	case keyCluster:
		l.im.cluster = &Cluster{hash: h}
		return strictUnmarshal(r.value, l.im.cluster)
	case keyVoters:
		l.im.voters = &voterSet{hash: h}
		return strictUnmarshal(r.value, l.im.voters)
	case keyProducerIDs:
		l.im.producerIDs = &producerIDs{hash: h}
		return strictUnmarshal(r.value, l.im.producerIDs)
	case "broker":
		b := &Broker{hash: h}
		if err := strictUnmarshal(r.value, b); err != nil {
			return err
		}
		l.brokers.put(brokerIndex(b.ID), b)
		return sameKey(r.key, brokerKey(b.ID))
	case "operation":
		o := &Operation{hash: h}
		if err := strictUnmarshal(r.value, o); err != nil {
			return err
		}
		l.im.operations = append(l.im.operations, o) // sorted by image, because the keys are not in numeric order
		return sameKey(r.key, operationKey(o.ID))
	case "node":
		n := &Node{hash: h}
		if err := strictUnmarshal(r.value, n); err != nil {
			return err
		}
		l.nodes.put(brokerIndex(n.ID), n)
		return sameKey(r.key, nodeKey(n.ID))
	case "tombstone":
		t := &Tombstone{hash: h}
		if err := strictUnmarshal(r.value, t); err != nil {
			return err
		}
		l.tombstones.put(idIndex(t.ID), t)
		return sameKey(r.key, tombstoneKey(t.ID))
	case "acl":
		a := &ACLSet{hash: h}
		if err := strictUnmarshal(r.value, a); err != nil {
			return err
		}
		l.acls.put([]byte(r.key), a)
		l.indexPrincipals(a, a.Entries)
		l.tally.bytes.Access += (&ACLsChanged{ACLPattern: a.ACLPattern, Add: a.Entries}).Bytes()
		return sameKey(r.key, a.key())
	case "user":
		u := &User{hash: h}
		if err := strictUnmarshal(r.value, u); err != nil {
			return err
		}
		l.users.put([]byte(u.Name), u)
		l.tally.bytes.Access += u.Bytes()
		return sameKey(r.key, userKey(u.Name))
	case "mirror":
		return l.addMirror(r, h)
	case "mirror-mark":
		return l.addMark(r, h)
	case "config":
		return l.addConfig(r, h)
	case "topic":
		return l.addTopic(r, h)
	case "partition":
		return l.addPartition(r, h)
	}
	return l.addStored(kind, r, h)
}

func sameKey(stored, derived string) error {
	if stored != derived {
		return fmt.Errorf("the value belongs to %q", derived)
	}
	return nil
}

func (l *loader) addMirror(r record, h Hash) error {
	m := &Mirror{hash: h}
	if err := strictUnmarshal(r.value, m); err != nil {
		return err
	}
	l.im.mirrors = append(l.im.mirrors, m) // the keys are in the order of the names
	return sameKey(r.key, mirrorKey(m.Name))
}

func (l *loader) addMark(r record, h Hash) error {
	m := &MirrorMark{hash: h}
	if err := strictUnmarshal(r.value, m); err != nil {
		return err
	}
	l.marks.put([]byte(r.key), m)
	return sameKey(r.key, mirrorMarkKey(m.MirrorID, m.Topic))
}

func (l *loader) addConfig(r record, h Hash) error {
	var v struct {
		Resource ResourceType      `json:"resource"`
		Name     string            `json:"name"`
		Values   map[string]string `json:"values"`
	}
	if res, values, ok := fastConfig(r.value); ok {
		v.Resource, v.Name, v.Values = res.Type, res.Name, values
	} else if err := strictUnmarshal(r.value, &v); err != nil {
		return err
	}
	l.im.countConfigs(v.Resource, 1)
	l.tally.countSettings(Resource{v.Resource, v.Name}, v.Values, 1)
	l.configs.put([]byte(r.key), &configResource{Resource: Resource{v.Resource, v.Name}, values: v.Values, hash: h})
	return sameKey(r.key, Resource{v.Resource, v.Name}.Key())
}

func (l *loader) addTopic(r record, h Hash) error {
	var v struct {
		Name          string    `json:"name"`
		ID            uuid.UUID `json:"id"`
		Internal      bool      `json:"internal"`
		CreatedMs     int64     `json:"createdMs"`
		FormerName    string    `json:"formerName"`
		TrashedMs     int64     `json:"trashedMs"`
		TrashedOffset int64     `json:"trashedOffset"`
		RestoredMs    int64     `json:"restoredMs"`
		PausedMs      int64     `json:"pausedMs"`
		EarlierNames  []string  `json:"earlierNames"`
		ForgottenMs   int64     `json:"forgottenMs"`

		Mirror *TopicMirror `json:"mirror"`
	}
	t := &Topic{}
	if fast, ok := fastTopic(r.value); ok {
		*t = fast
	} else if err := strictUnmarshal(r.value, &v); err != nil {
		return err
	} else {
		*t = Topic{Name: v.Name, ID: v.ID, Internal: v.Internal, CreatedMs: v.CreatedMs, FormerName: v.FormerName, TrashedMs: v.TrashedMs,
			TrashedOffset: v.TrashedOffset, RestoredMs: v.RestoredMs, PausedMs: v.PausedMs, EarlierNames: v.EarlierNames, ForgottenMs: v.ForgottenMs,
			Mirror: v.Mirror}
	}
	t.hash = h
	parts := l.partitions[t.Name]
	delete(l.partitions, t.Name)
	t.Partitions = make([]*Partition, len(parts))
	for n := range t.Partitions {
		p := parts[int32(n)]
		if p == nil {
			return fmt.Errorf("partition %d of %d is missing", n, len(parts))
		}
		t.Partitions[n] = p
	}
	if err := t.checkMirror(); err != nil {
		return err
	}
	l.im.partitionCount += len(parts)
	l.tally.countTopic(t, 1)
	l.im.renamedMs = max(l.im.renamedMs, t.TrashedMs, t.RestoredMs)
	if t.InTrash() {
		l.im.trash.Topics++
		l.im.trash.Partitions += len(parts)
	}
	l.topics.put([]byte(t.Name), t)
	l.topicIDs.put(idIndex(t.ID), t)
	if canCollide(t.Name) {
		l.collisions.put([]byte(unify(t.Name)), t.Name)
	}
	return sameKey(r.key, topicKey(t.Name))
}

func (l *loader) addPartition(r record, h Hash) error {
	var v struct {
		Topic string `json:"topic"`
		N     int32  `json:"partition"`
		Partition
	}
	if topic, n, p, ok := fastPartition(r.value); ok {
		v.Topic, v.N, v.Partition = topic, n, p
	} else if err := strictUnmarshal(r.value, &v); err != nil {
		return err
	}
	if err := v.check(); err != nil {
		return err
	}
	if l.partitions[v.Topic] == nil {
		l.partitions[v.Topic] = make(map[int32]*Partition)
	}
	p := v.Partition
	p.hash = h
	l.partitions[v.Topic][v.N] = &p
	return sameKey(r.key, partitionKey(v.Topic, v.N))
}

func (l *loader) image() (*Image, error) {
	for topic := range l.partitions {
		return nil, fmt.Errorf("partitions of %q without their topic", topic)
	}
	im := l.im
	l.commitTo(im)
	slices.SortFunc(im.operations, func(x, y *Operation) int { return cmp.Compare(x.ID, y.ID) })
	return im, l.finishStored()
}
