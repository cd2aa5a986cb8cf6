package chronikapi

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

//go:generate go test -run TestGeneratedMethods -update

// FirstKey is the lowest of Chronik's API keys. Kafka's keys are below 128.
const FirstKey int16 = 20000

// The table of APIs, without gaps. A row X needs the structs XRequest and XResponse, which embed versioned and have a method fields.
// go generate writes their other methods to keys_gen.go.
const (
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
	ListClients        int16 = 20025
	Apply              int16 = 20026
	RecordTimes        int16 = 20027
	DeleteIdleGroups   int16 = 20028

	DeleteTransactionalIDs int16 = 20029
)

// ClientPrefix is the prefix of the software names to which brokers advertise these requests.
const ClientPrefix = "chronik"

// IsClient reports whether a client with this software name (KIP-511) may use these requests.
func IsClient(softwareName string) bool { return strings.HasPrefix(softwareName, ClientPrefix) }

// IsKey reports whether the key belongs to this package.
func IsKey(key int16) bool { return key >= FirstKey && key <= LastKey }

// RequestForKey returns an empty request, or nil if the key does not belong to this package.
func RequestForKey(key int16) kmsg.Request {
	if !IsKey(key) {
		return nil
	}
	return apis[key-FirstKey].request()
}

// Name returns the name of a Chronik or Kafka API key, or "Unknown".
func Name(key int16) string {
	if !IsKey(key) {
		return kmsg.NameForKey(key)
	}
	return apis[key-FirstKey].name
}

// kind returns an empty message in the version of its counterpart.
func kind[T any, P interface {
	*T
	setDefaults()
	SetVersion(int16)
}](counterpart interface{ GetVersion() int16 }) P {
	m := P(new(T))
	m.setDefaults()
	m.SetVersion(counterpart.GetVersion())
	return m
}

// decode is the ReadFrom of a request or response.
func decode(b []byte, m interface {
	message
	Key() int16
	GetVersion() int16
}) error {
	what := " response"
	if _, ok := m.(kmsg.Request); ok {
		what = " request"
	}
	return readMessage(Name(m.Key())+what, b, m.GetVersion(), m)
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

// MaxVersion returns the latest supported version. Both structs of an API with later versions override it.
func (v *versioned) MaxVersion() int16 { return 0 }

// setDefaults is overridden by a message whose fields are not all zero when it is empty.
func (v *versioned) setDefaults() {}
