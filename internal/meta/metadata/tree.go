package metadata

import (
	"iter"

	iradix "github.com/hashicorp/go-immutable-radix/v2"
)

// tree is an immutable sorted map. Its radix tree holds `any`, not T: Go compiles every instance of a generic type again in each package that
// imports this one, which would double the time to build and test the repository.
type tree[T any] struct{ radix *iradix.Tree[any] }

func newTree[T any]() tree[T] { return tree[T]{iradix.New[any]()} }

func (t tree[T]) Len() int { return t.radix.Len() }

func (t tree[T]) Get(k []byte) (T, bool) {
	v, _ := t.radix.Get(k)
	value, ok := v.(T)
	return value, ok
}

// walk returns the values in the order of their keys.
func walk[T any](t tree[T]) iter.Seq[T] { return walkFrom[T](t.radix.Root(), nil) }

// walkFrom returns the values whose key is at or after from.
func walkFrom[T any](root *iradix.Node[any], from []byte) iter.Seq[T] {
	return func(yield func(T) bool) {
		it := root.Iterator()
		if from != nil {
			it.SeekLowerBound(from)
		}
		for _, v, ok := it.Next(); ok && yield(v.(T)); _, v, ok = it.Next() {
		}
	}
}

// walkPrefix returns the values whose key begins with prefix.
func walkPrefix[T any](t tree[T], prefix []byte) iter.Seq[T] {
	return func(yield func(T) bool) {
		t.radix.Root().WalkPrefix(prefix, func(_ []byte, v any) bool { return !yield(v.(T)) })
	}
}

// table is a tree with a transaction that starts at the first write.
type table[T any] struct {
	tree tree[T]
	txn  *iradix.Txn[any]
}

// root includes uncommitted writes.
func (t *table[T]) root() *iradix.Node[any] {
	if t.txn != nil {
		return t.txn.Root()
	}
	return t.tree.radix.Root()
}

func (t *table[T]) get(k []byte) (T, bool) {
	v, _ := t.root().Get(k)
	value, ok := v.(T)
	return value, ok
}

func (t *table[T]) put(k []byte, v T) {
	if t.txn == nil {
		t.txn = t.tree.radix.Txn()
	}
	t.txn.Insert(k, v)
}

func (t *table[T]) remove(k []byte) {
	if t.txn == nil {
		t.txn = t.tree.radix.Txn()
	}
	t.txn.Delete(k)
}

func (t *table[T]) commit() tree[T] {
	if t.txn != nil {
		t.tree.radix, t.txn = t.txn.Commit(), nil
	}
	return t.tree
}

// tables are the trees of an image while a batch or a snapshot changes them.
type tables struct {
	topics     table[*Topic]
	topicIDs   table[*Topic]
	collisions table[string]
	tombstones table[*Tombstone]
	brokers    table[*Broker]
	nodes      table[*Node]
	configs    table[*configResource]
	acls       table[*ACLSet]
	principals table[ACLPattern]
	users      table[*User]
	marks      table[*MirrorMark]
	heads      table[*headEntity]
	tally      tally
}

func tablesOf(im *Image) (t tables) {
	t.topics.tree, t.topicIDs.tree, t.collisions.tree, t.tombstones.tree = im.topics, im.topicIDs, im.collisions, im.tombstones
	t.brokers.tree, t.nodes.tree, t.configs.tree, t.acls.tree = im.brokers, im.nodes, im.configs, im.acls
	t.users.tree, t.marks.tree, t.heads.tree = im.users, im.marks, im.heads
	t.principals.tree = im.principals
	t.tally = im.tally
	return t
}

func (t *tables) commitTo(im *Image) {
	im.topics, im.topicIDs, im.collisions, im.tombstones = t.topics.commit(), t.topicIDs.commit(), t.collisions.commit(), t.tombstones.commit()
	im.brokers, im.nodes, im.configs, im.acls = t.brokers.commit(), t.nodes.commit(), t.configs.commit(), t.acls.commit()
	im.users, im.marks, im.heads = t.users.commit(), t.marks.commit(), t.heads.commit()
	im.principals = t.principals.commit()
	im.tally = t.tally.share()
}
