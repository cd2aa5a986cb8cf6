package kafkaenv

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/config/rendezvous"
)

// ErrRefused is returned for a variable that Chronik can neither honour nor safely ignore.
var ErrRefused = errors.New("cannot be honoured")

// Origins of values that no variable gives.
const (
	imageDefault = "default of Kafka's images"
	freePort     = "default, moved to a free port"
)

// maxNamesInNote limits the variables that one note lists. Kubernetes sets seven or more for each Service.
const maxNamesInNote = 20

// translation is the state of one call of Translate.
type translation struct {
	container Container
	dir       string // the data directory
	own       *config.Config
	hostname  string
	settings  map[string]variable // by Kafka's name; a step removes those that it handles
	ignored   map[string][]string // variables, by the reason
	out       config.Fallback

	nodeID      int32
	nodeIDFrom  variable
	voters      []voter
	votersFrom  variable
	described   bool // the variables name listeners or voters
	from        listenerVariables
	protocols   map[string]config.Protocol // of listeners, by name
	clients     []listener                 // empty if Chronik's own settings give the listeners
	controllers []listener
	interBroker listener
}

// Container is what a process finds around it.
type Container struct {
	Environ         []string // each NAME=value
	Hostname        string   // advertised for listeners without a host
	Files           fs.FS    // the root directory
	Writable        func(dir string) bool
	ParseProperties func(text []byte) (map[string]string, error)
	Broker          *rendezvous.Broker // receives what a node needs to meet others in ZooKeeper; may be nil
}

// Translate returns the settings that the variables, files and volumes of a container stand for. own holds what Chronik's own sources
// have set.
func Translate(c Container, own *config.Config) (*config.Fallback, error) {
	t := &translation{container: c, own: own, hostname: c.Hostname, settings: map[string]variable{}, ignored: map[string][]string{},
		out: config.Fallback{Values: map[string]config.FallbackValue{}}}
	if err := t.read(c.Environ); err != nil {
		return nil, err
	}
	for _, step := range []func() error{
		t.properties, t.dataDir, t.otherImages,
		t.readVoters, t.identity, t.roles, t.certificates, t.readListeners, t.quorumServers, t.betweenNodes, t.zooKeeper, t.nodePorts,
		t.clientListeners, t.plaintextAllowed, t.mechanisms, t.authorizer, t.replication, t.remaining,
	} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	for _, why := range slices.Sorted(maps.Keys(t.ignored)) {
		names := t.ignored[why]
		slices.Sort(names)
		if more := len(names) - maxNamesInNote; more > 0 {
			names = append(names[:maxNamesInNote], fmt.Sprintf("and %d more", more))
		}
		t.note("ignored %s: %s", strings.Join(names, ", "), why)
	}
	return &t.out, nil
}

// take removes a setting from those that remain, and returns its variable. That is empty if the setting was not given.
func (t *translation) take(setting string) variable {
	v := t.settings[setting]
	delete(t.settings, setting)
	return v
}

// given reports whether one of Chronik's own sources has set one of the keys.
func (t *translation) given(keys ...string) bool {
	return slices.ContainsFunc(keys, func(key string) bool { return t.own.Source(key).Kind != config.FromDefault })
}

// overridden reports whether one of the keys is given, and notes that v is then ignored.
func (t *translation) overridden(v variable, keys ...string) bool {
	for _, key := range keys {
		if t.given(key) {
			t.ignore(v, fmt.Sprintf("%s is set (%s)", strings.TrimPrefix(key, kafkaKey), t.own.Source(key)))
			return true
		}
	}
	return false
}

// kafkaKey starts the keys of Kafka's settings in Chronik's configuration.
const kafkaKey = "kafka."

// set gives a key a value, unless it has one from Chronik's own sources.
func (t *translation) set(key, text, origin string) {
	if !t.given(key) {
		t.out.Values[key] = config.FallbackValue{Text: text, Origin: origin}
	}
}

// ignore notes that a variable has no effect, if it is set.
func (t *translation) ignore(v variable, why string) {
	if v.set() && !slices.Contains(t.ignored[why], v.printable()) {
		t.ignored[why] = append(t.ignored[why], v.printable())
	}
}

func (t *translation) note(format string, args ...any) {
	t.out.Notes = append(t.out.Notes, fmt.Sprintf(format, args...))
}
