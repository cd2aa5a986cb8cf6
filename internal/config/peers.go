package config

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
)

// peersKey is the name of the list of peers, for Source.
const peersKey = "peers"

// maxPeers bounds the founders of a cluster. They are its voters; observers can join later.
const maxPeers = 5

// maxMembers bounds [[peers]] if cluster_id is set. The node then founds nothing, and the list only gives addresses.
const maxMembers = 256

// loadPeers reads CHRONIK_PEERS if it is set, else [[peers]].
func (c *Config) loadPeers(doc *document) (err error) {
	text := os.Getenv(envName(peersKey))
	if text == "" {
		c.Peers, err = peersOfFile(doc)
		return err
	}
	c.sources[peersKey] = Source{Kind: FromEnv, Name: envName(peersKey)}
	if c.Peers, err = parsePeers(text); err != nil {
		return c.where(peersKey, err)
	}
	return nil
}

// peersOfFile reads [[peers]], up to one more than are allowed.
func peersOfFile(doc *document) ([]Peer, error) {
	var peers []Peer
	for i := range maxMembers + 1 {
		prefix := fmt.Sprintf("peers[%d].", i)
		var p Peer
		found := false
		for _, name := range peerKeys {
			v, ok := doc.values[prefix+name]
			if !ok {
				continue
			}
			found = true
			if err := p.set(name, v); err != nil {
				return nil, doc.errorf(doc.line(prefix+name), "peers.%s: %w", name, err)
			}
		}
		if !found {
			break
		}
		peers = append(peers, p)
	}
	return peers, nil
}

// parsePeers reads a list such as 1@host1,2@[fd00::2],3@host3/kafka=19092/wal=other:19291.
func parsePeers(text string) ([]Peer, error) {
	var peers []Peer
	for _, item := range SplitList(text) {
		if item == "" {
			continue
		}
		p, err := parsePeer(item)
		if err != nil {
			return nil, fmt.Errorf("peer %q: %w", item, err)
		}
		peers = append(peers, p)
	}
	if len(peers) == 0 { // the node would found a cluster of its own
		return nil, fmt.Errorf("%w: %q names no peer; write 1@host1,2@host2,3@host3", ErrInvalidValue, text)
	}
	return peers, nil
}

func parsePeer(text string) (Peer, error) {
	parts := strings.Split(text, "/")
	id, host, _ := strings.Cut(parts[0], "@")
	host, ok := plainHost(host)
	if !ok {
		return Peer{}, fmt.Errorf("%w: write ID@HOST, or with other ports ID@HOST/kafka=PORT/wal=PORT/raft=PORT, and commas between peers", ErrInvalidValue)
	}
	var p Peer
	if err := p.set("id", id); err != nil {
		return Peer{}, err
	}
	if err := p.set("host", host); err != nil {
		return Peer{}, err
	}
	unset := []string{"kafka", "wal", "raft"}
	for _, part := range parts[1:] {
		name, address, _ := strings.Cut(part, "=")
		i := slices.Index(unset, name)
		if i < 0 {
			return Peer{}, fmt.Errorf("%w: %q: kafka=, wal= and raft= may each follow once, with a port or host:port", ErrInvalidValue, part)
		}
		unset = slices.Delete(unset, i, i+1)
		if !strings.Contains(address, ":") {
			address = net.JoinHostPort(host, address)
		}
		if err := p.set(name, address); err != nil {
			return Peer{}, err
		}
	}
	return p, nil
}

// plainHost returns a name or an IP address without brackets. An IPv6 address needs them, so that a port cannot pass for its last group.
func plainHost(text string) (string, bool) {
	if len(text) > 2 && text[0] == '[' && text[len(text)-1] == ']' {
		host := text[1 : len(text)-1]
		_, err := netip.ParseAddr(host)
		return host, err == nil
	}
	const allowed = "abcdefghijklmnopqrstuvwxyz0123456789.-_"
	return text, text != "" && strings.Trim(strings.ToLower(text), allowed) == ""
}

func (p *Peer) set(name string, v any) error {
	if name == "id" {
		id, err := convertID(v)
		p.ID = id
		return err
	}
	s, err := convert(v, "")
	if err != nil {
		return err
	}
	switch name {
	case "host":
		at := func(address string) string {
			_, port, _ := net.SplitHostPort(address) // a constant
			return net.JoinHostPort(s.(string), port)
		}
		p.Addresses = Addresses{Kafka: at(DefaultKafkaAddress), WAL: at(DefaultWALAddress), Raft: at(DefaultRaftAddress)}
	case "kafka":
		p.Kafka = s.(string)
	case "wal":
		p.WAL = s.(string)
	default:
		p.Raft = s.(string)
	}
	return nil
}

// wherePeer adds the origin of the i-th peer to an error.
func (c *Config) wherePeer(doc *document, i int, err error) error {
	if c.Source(peersKey).Kind != FromDefault {
		return c.where(peersKey, err)
	}
	return doc.errorf(doc.line(fmt.Sprintf("peers[%d].id", i)), "%w", err)
}

func (c *Config) checkPeers(doc *document) error {
	if len(c.Peers) > maxMembers {
		return c.wherePeer(doc, 0, fmt.Errorf("%w: more than %d peers", ErrInvalidValue, maxMembers))
	}
	if len(c.Peers) > maxPeers && c.ClusterID == "" {
		return c.wherePeer(doc, 0, fmt.Errorf("%w: more than %d peers; to list later members too, set cluster_id", ErrInvalidValue, maxPeers))
	}
	seen := map[string]string{}
	for i, p := range c.Peers {
		refuse := func(format string, args ...any) error { return c.wherePeer(doc, i, fmt.Errorf(format, args...)) }
		for _, a := range []struct{ name, value string }{{"kafka", p.Kafka}, {"wal", p.WAL}, {"raft", p.Raft}} {
			if err := checkAddress(a.value, false); err != nil {
				return refuse("peer %d: %s: %w", p.ID, a.name, err)
			}
			if who, ok := seen[a.value]; ok {
				return refuse("%w: peer %d: %s is the address %s of %s", ErrContradiction, p.ID, a.value, a.name, who)
			}
			seen[a.value] = fmt.Sprintf("peer %d", p.ID)
		}
		id := "id " + strconv.Itoa(int(p.ID))
		if _, ok := seen[id]; ok {
			return refuse("%w: two peers have %s", ErrContradiction, id)
		}
		seen[id] = id
	}
	return nil
}
