package chronikapi

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The API keys. Kafka's keys are below 128; Chronik's start at FirstKey.
const (
	FirstKey           int16 = 20000
	NodeInfo           int16 = 20000
	NodeStats          int16 = 20001
	GetImage           int16 = 20002
	PartitionChecksum  int16 = 20003
	AddNode            int16 = 20004
	CordonNode         int16 = 20005
	StartOperation     int16 = 20006
	DescribeOperations int16 = 20007
	CancelOperation    int16 = 20008
	DescribeTrash      int16 = 20009
	RestoreTopic       int16 = 20010
	PurgeTopics        int16 = 20011
	Rollback           int16 = 20012
	ChangeSecurity     int16 = 20013
	ElectUnclean       int16 = 20014
	CreateMirror       int16 = 20015
	DescribeMirrors    int16 = 20016
	ChangeMirror       int16 = 20017
	CutOverMirror      int16 = 20018
	DescribeBackups    int16 = 20019
	ManageBackup       int16 = 20020
	RestoreBackup      int16 = 20021
	ClaimStore         int16 = 20022
	DescribeStore      int16 = 20023
	DiscardDamage      int16 = 20024
	LastKey            int16 = DiscardDamage
)

// ClientPrefix is the prefix of the software names to which brokers advertise these requests.
const ClientPrefix = "chronik"

// IsClient reports whether a client with this software name (KIP-511) may use these requests.
func IsClient(softwareName string) bool { return strings.HasPrefix(softwareName, ClientPrefix) }

// IsKey reports whether the key belongs to this package.
func IsKey(key int16) bool { return key >= FirstKey && key <= LastKey }

// RequestForKey returns an empty request, or nil if the key does not belong to this package.
func RequestForKey(key int16) kmsg.Request {
	switch key {
	case NodeInfo:
		return NewNodeInfoRequest()
	case NodeStats:
		return &NodeStatsRequest{}
	case GetImage:
		return &GetImageRequest{}
	case PartitionChecksum:
		return NewPartitionChecksumRequest()
	case AddNode:
		return &AddNodeRequest{}
	case CordonNode:
		return &CordonNodeRequest{}
	case StartOperation:
		return NewStartOperationRequest()
	case DescribeOperations:
		return &DescribeOperationsRequest{}
	case CancelOperation:
		return &CancelOperationRequest{}
	case DescribeTrash:
		return &DescribeTrashRequest{}
	case RestoreTopic:
		return &RestoreTopicRequest{}
	case PurgeTopics:
		return &PurgeTopicsRequest{}
	case Rollback:
		return &RollbackRequest{}
	case ChangeSecurity:
		return &ChangeSecurityRequest{}
	case ElectUnclean:
		return &ElectUncleanRequest{}
	case CreateMirror:
		return &CreateMirrorRequest{}
	case DescribeMirrors:
		return &DescribeMirrorsRequest{}
	case ChangeMirror:
		return &ChangeMirrorRequest{}
	case CutOverMirror:
		return &CutOverMirrorRequest{}
	case DescribeBackups:
		return &DescribeBackupsRequest{}
	case ManageBackup:
		return &ManageBackupRequest{}
	case RestoreBackup:
		return &RestoreBackupRequest{}
	case ClaimStore:
		return &ClaimStoreRequest{}
	case DescribeStore:
		return &DescribeStoreRequest{}
	case DiscardDamage:
		return &DiscardDamageRequest{}
	}
	return nil
}

// Name returns the name of a Chronik or Kafka API key, or "Unknown".
func Name(key int16) string {
	switch key {
	case NodeInfo:
		return "NodeInfo"
	case NodeStats:
		return "NodeStats"
	case GetImage:
		return "GetImage"
	case PartitionChecksum:
		return "PartitionChecksum"
	case AddNode:
		return "AddNode"
	case CordonNode:
		return "CordonNode"
	case StartOperation:
		return "StartOperation"
	case DescribeOperations:
		return "DescribeOperations"
	case CancelOperation:
		return "CancelOperation"
	case DescribeTrash:
		return "DescribeTrash"
	case RestoreTopic:
		return "RestoreTopic"
	case PurgeTopics:
		return "PurgeTopics"
	case Rollback:
		return "Rollback"
	case ChangeSecurity:
		return "ChangeSecurity"
	case ElectUnclean:
		return "ElectUnclean"
	case CreateMirror:
		return "CreateMirror"
	case DescribeMirrors:
		return "DescribeMirrors"
	case ChangeMirror:
		return "ChangeMirror"
	case CutOverMirror:
		return "CutOverMirror"
	case DescribeBackups:
		return "DescribeBackups"
	case ManageBackup:
		return "ManageBackup"
	case RestoreBackup:
		return "RestoreBackup"
	case ClaimStore:
		return "ClaimStore"
	case DescribeStore:
		return "DescribeStore"
	case DiscardDamage:
		return "DiscardDamage"
	}
	return kmsg.NameForKey(key)
}

// versioned holds the version in which a request or response is encoded.
type versioned struct {
	Version int16
	// UnknownTags are the tagged fields of a request that its struct does not list; see SetReason. Responses have none.
	UnknownTags kmsg.Tags
}

func (v *versioned) unknownTags() *kmsg.Tags { return &v.UnknownTags }

// SetVersion sets the version for encoding and decoding.
func (v *versioned) SetVersion(version int16) { v.Version = version }

// GetVersion returns the version for encoding and decoding.
func (v *versioned) GetVersion() int16 { return v.Version }

// IsFlexible returns true: in every version lengths are compact, and tagged fields follow each struct.
func (v *versioned) IsFlexible() bool { return true }

// MaxVersion returns the latest supported version.
func (v *versioned) MaxVersion() int16 { return 0 }
