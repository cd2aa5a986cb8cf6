package assign

import (
	"maps"
	"slices"

	"github.com/chronik-io/chronik/internal/uuid"
)

// The names by which clients and settings choose an assignor.
const (
	UniformName = "uniform"
	RangeName   = "range"
	SimpleName  = "simple"
)

// Assignment has the partitions of each topic, sorted, and no empty list.
type Assignment = map[uuid.UUID][]int32

// Member is what an assignor knows about a member of a group.
type Member struct {
	// ID is unique in the group.
	ID string
	// InstanceID is empty unless the member is static.
	InstanceID string
	// Topics are the subscribed topics. Unknown ones are ignored. Assigning is faster if equal subscriptions share one slice.
	Topics []uuid.UUID
	// Target is the previous result for the member.
	Target Assignment
}

// Func is an assignor. partitions has the number of partitions of each topic. The results are in the order of members, and not nil.
type Func func(members []Member, partitions map[uuid.UUID]int32) []Assignment

// ByName returns an assignor of consumer groups, or nil.
func ByName(name string) Func {
	switch name {
	case UniformName:
		return Uniform
	case RangeName:
		return Range
	}
	return nil
}

// Equal reports whether two assignments have the same partitions.
func Equal(a, b Assignment) bool { return maps.EqualFunc(a, b, slices.Equal[[]int32]) }
