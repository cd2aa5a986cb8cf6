package rendezvous

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
)

// File holds a node's Founders as JSON, in its data directory.
const File = "zookeeper-founders.json"

// Member is a broker.
type Member struct {
	ID       int32  `json:"id"`
	Address  string `json:"address"`           // host:port of the listener for other brokers
	Hostname string `json:"hostname"`          // of its container
	Run      string `json:"run"`               // differs at each start
	Cluster  string `json:"cluster,omitempty"` // Founders.String, in the entry of a broker that has founders
}

// Founders are 1, 3 or 5 members, in the order of their ids.
type Founders []Member

// Hosts returns the names by which the founders reach each other. Containers that advertise the machine on which they run publish only
// the ports for clients, so their own names are used.
func (f Founders) Hosts() []string {
	var advertised, own []string
	for _, m := range f {
		host, _, _ := net.SplitHostPort(m.Address) // a bad address gives "", which is refused as a voter
		advertised, own = append(advertised, host), append(own, m.Hostname)
	}
	distinct := func(names []string) bool { return len(slices.Compact(slices.Sorted(slices.Values(names)))) == len(f) }
	if !distinct(advertised) && distinct(own) {
		return own
	}
	return advertised
}

// String returns what founders must agree on. A single one may change its address.
func (f Founders) String() string {
	if len(f) == 1 {
		return fmt.Sprintf("[%d]", f[0].ID)
	}
	names := f.Hosts()
	for i, m := range f {
		names[i] = fmt.Sprintf("%d@%s", m.ID, names[i])
	}
	return fmt.Sprintf("%+q", names)
}

func (f Founders) index(id int32) int {
	return slices.IndexFunc(f, func(m Member) bool { return m.ID == id })
}

func (f Founders) complete() bool { return len(f) == 1 || len(f) == 3 || len(f) == 5 }

// Encode returns the content of File.
func (f Founders) Encode() []byte { return encode(f) }

func encode(v any) []byte {
	data, _ := json.Marshal(v) // strings and numbers cannot fail
	return data
}

// ReadFounders returns the founders that a data directory holds, or nil.
func ReadFounders(dataDir string) (Founders, error) {
	path := filepath.Join(dataDir, File)
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("read the founders: %w", err)
	}
	var f Founders
	if json.Unmarshal(data, &f) != nil || !f.complete() {
		return nil, fmt.Errorf("%s is damaged: copy it from another broker", path)
	}
	return f, nil
}
