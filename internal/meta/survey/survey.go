// Package survey defines how a node judges its own cluster: what it asks the other nodes, what they answer, and the verdict.
//
// It lies below both sides. internal/server/findings carries questions and answers and publishes the verdict as metrics;
// internal/tools/selfcheck decides what to ask, and has internal/tools/health judge it. cmd/chronik-server joins the two.
//
// Invariant: Question and Answer travel between releases as JSON, so fields are only added.
package survey

import (
	"context"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// Cluster is a cluster as one of its nodes reaches it.
type Cluster interface {
	// Image returns the node's current metadata.
	Image() *metadata.Image
	// Ask puts a question to a node, which may be this one. It returns when ctx ends, at the latest.
	Ask(ctx context.Context, node int32, q Question) (*Answer, error)
}

// Judge surveys a cluster. It returns when ctx ends, at the latest.
type Judge func(ctx context.Context, c Cluster) Verdict

// Subject is what a question is about.
type Subject string

// The subjects, each with the fields of Answer that it fills.
const (
	State      Subject = "state"      // Info, LatestVersion, Members, Transactions and Loading
	Entry      Subject = "entry"      // EntryHash
	Operations Subject = "operations" // Operations; only the controller answers
	Trash      Subject = "trash"      // TrashBytes; only the controller answers
	Mirrors    Subject = "mirrors"    // Mirrors; only the controller answers
	Store      Subject = "store"      // Store
)

// Question asks a node about one subject.
type Question struct {
	Subject Subject `json:"subject"`
	// Offset is that of the metadata entry whose hash is wanted.
	Offset int64 `json:"offset,omitempty"`
}

// InfoVersion is the version of the NodeInfo response in an Answer.
const InfoVersion = 3

// MaxTransactions bounds Answer.Transactions.
const MaxTransactions = 10

// Answer is what a node knows of a subject.
type Answer struct {
	// Info is an encoded chronikapi.NodeInfoResponse.
	Info []byte `json:"info,omitempty"`
	// LatestVersion is the highest metadata.version that the node supports.
	LatestVersion int32 `json:"latestVersion,omitempty"`
	// Members are those of the metadata log. Only its leader knows the observers.
	Members []Member `json:"members,omitempty"`
	// Transactions are the oldest open ones that the node coordinates. Loading is set if it may have others.
	Transactions []Transaction `json:"transactions,omitempty"`
	Loading      bool          `json:"loading,omitempty"`

	// EntryHash is empty if the node does not have the entry.
	EntryHash []byte `json:"entryHash,omitempty"`
	// Operations is an encoded chronikapi.DescribeOperationsResponse of version 0.
	Operations []byte `json:"operations,omitempty"`
	// TrashBytes is the size of all replicas of the topics in the trash.
	TrashBytes int64 `json:"trashBytes,omitempty"`
	// Mirrors is an encoded chronikapi.DescribeMirrorsResponse of version 0.
	Mirrors []byte `json:"mirrors,omitempty"`
	// Store is an encoded chronikapi.DescribeStoreResponse of version 0, without topics.
	Store []byte `json:"store,omitempty"`
}

// Member is a node of the metadata log.
type Member struct {
	Node     int32 `json:"node"`
	Voter    bool  `json:"voter,omitempty"`
	LostDisk bool  `json:"lostDisk,omitempty"`
	End      int64 `json:"end"` // of its log; -1 if it is not known
}

// Transaction is an open transaction.
type Transaction struct {
	ID     string `json:"id"`
	OpenMs int64  `json:"openMs"`
}

// Unknown is the state of a cluster that could not be judged.
const Unknown = "UNKNOWN"

// States are the values of Verdict.State.
var States = []string{"HEALTHY", "DEGRADED", "UNAVAILABLE", Unknown}

// Verdict is the result of a survey.
type Verdict struct {
	State string
	// Tolerates is how many nodes may fail without an outage, -1 if that is not known.
	Tolerates int
	// Answered is the number of nodes in service whose answers the verdict rests on.
	Answered int
	// Findings are counts by code. A code is missing if it could not be judged.
	Findings map[string]int
	// Nodes are the nodes that findings are about, by code, each once.
	Nodes map[string][]int32
}

// NoVerdict returns the verdict of a survey that has found out nothing.
func NoVerdict() Verdict { return Verdict{State: Unknown, Tolerates: -1} }
