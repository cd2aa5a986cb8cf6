// Package assign computes which member of a consumer group or share group should read which partitions.
//
// Invariants of all assignors:
//  1. A member gets only existing partitions of topics that it subscribes to, and every such partition gets a member.
//  2. The result depends on neither the order of the members nor that of their topics.
//  3. Assigning again with the result as the previous target changes nothing, unless Uniform has reached maxRounds.
//
// Concurrency: the assignors are pure functions, and do not modify their arguments.
//
// Files: assign.go (types), layout.go (numbers for members and partitions), uniform.go, range.go, simple.go (the assignors), heap.go.
package assign
