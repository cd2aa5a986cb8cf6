package datadir

// The subdirectories of a data directory.
const (
	Raft     = "raft"     // the voters and claims of the election
	Metadata = "metadata" // the metadata log and its images
	WAL      = "wal"      // the node's write-ahead log
	Topics   = "topics"   // the segments of partitions
)

// IdentityFile identifies the node and disk that a directory belongs to. The data directory has one, and each subdirectory a copy.
const IdentityFile = "meta.properties"

// RunsFile holds the marks of clean stops and the checkpoints; see Runs.
const RunsFile = "runs"

// AdminSocket is the socket on which a running node serves local users who can read its files.
const AdminSocket = "admin.sock"

// HealthSocket is the socket on which a running node without an http port says whether it serves.
const HealthSocket = "health.sock"

var subdirectories = []string{Raft, Metadata, WAL, Topics}

// The files of founding, directly in the data directory. Package founding reads and writes them.
const (
	// GenesisFile describes the cluster as founded. It stays.
	GenesisFile = "genesis.json"
	// FoundingFile is the state of a node that is in no cluster yet. It is removed when the node has an identity.
	FoundingFile = "founding.json"
	// AddController is a directory with the files that kafka-metadata-quorum.sh add-controller reads, while the node waits for its admission.
	AddController = "add-controller"
)
