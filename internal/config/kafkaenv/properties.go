package kafkaenv

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/textfile"
)

// startedFile is where the image's kafka-server-start puts the file and the overrides that it was given.
const startedFile = "/run/kafka/server.properties"

// configDirs are where Kafka's images look for server.properties. No installation of Kafka has the first.
var configDirs = []string{"/mnt/shared/config", "/bitnami/kafka/config", "/opt/bitnami/kafka/config", "/opt/kafka/config", "/kafka/config",
	"/bitnami/kafka/conf", "/opt/bitnami/kafka/conf"}

// imageMark is a file that only Chronik's image has. Elsewhere, the paths of Kafka's images may belong to an installed Kafka.
const imageMark = "usr/libexec/kafka-server-start"

func (c Container) inImage() bool {
	_, err := fs.Stat(c.Files, imageMark)
	return !errors.Is(err, fs.ErrNotExist)
}

// inFile separates the key from the file in the name of a setting that a file gives.
const inFile = " in /"

// maxFileBytes limits what is read of a file.
const maxFileBytes = 4 << 20

// alternatives pairs the settings that decide the same thing.
var alternatives = map[string]string{"node.id": "broker.id", "broker.id": "node.id", "log.dirs": "log.dir", "log.dir": "log.dirs"}

// protectedListener matches a listener or an entry of the protocol map with TLS or SASL, except the entries that are Kafka's defaults.
var (
	protectedListener = regexp.MustCompile(`(?i)(SSL|SASL_PLAINTEXT)://|:\s*(SSL|SASL_)`)
	defaultProtocols  = strings.NewReplacer("SASL_SSL:SASL_SSL", "", "SASL_PLAINTEXT:SASL_PLAINTEXT", "", "SSL:SSL", "")
)

func (c Container) readFile(path string) ([]byte, error) {
	f, err := c.Files.Open(path[1:])
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	text, err := io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	if len(text) > maxFileBytes {
		return nil, fmt.Errorf("the file is larger than %d MiB", maxFileBytes>>20)
	}
	return text, err
}

// readProperties adds the settings of a file to into, and reports whether the file exists.
func (t *translation) readProperties(path string, into map[string]variable) (bool, error) {
	c := t.container
	text, err := c.readFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	var values map[string]string
	if err == nil {
		text, err = textfile.Decode(text)
	}
	if err == nil {
		values, err = c.ParseProperties(text)
	}
	if err != nil {
		return true, fmt.Errorf("cannot read %s, which may hold security settings: %w; correct the file or its permissions, or remove the mount", path, err)
	}
	if len(values) == 0 && path != startedFile { // kafka-server-start warns of its file, whose name only it knows
		t.note("%s has no settings", path)
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		v := variable{name: key + inFile + path[1:], value: values[key]}
		if v.value == "" && key != "log.cleanup.policy" {
			continue
		}
		if err := add(into, key, v); err != nil {
			return true, err
		}
	}
	return true, nil
}

// properties adds the settings of files. The file of kafka-server-start takes precedence over variables, and they over mounted files.
// The images disagree on the latter, so a variable cannot replace a mounted security setting.
func (t *translation) properties() error {
	file := map[string]variable{}
	started, err := t.readProperties(startedFile, file)
	for i, dir := range configDirs {
		if i > 0 && !t.container.inImage() {
			if found := t.container.find(dir, "server.properties"); found != "" {
				t.note("ignored %s and any security settings in it: only Chronik's image reads it", found)
			}
		} else if err == nil && !started {
			_, err = t.readProperties(dir+"/server.properties", file)
		}
	}
	if err != nil {
		return err
	}
	protected := protectedListener.MatchString(file[config.Listeners].value + "," + file[config.AdvertisedListeners].value + "," +
		defaultProtocols.Replace(file[config.ListenerProtocols].value))
	upper, lower := t.settings, file
	if started {
		upper, lower = lower, upper
	}
	t.settings = maps.Clone(upper)
	for _, name := range slices.Sorted(maps.Keys(lower)) {
		v, winner := lower[name], upper[name].or(upper[alternatives[name]])
		switch {
		case !winner.set():
			t.settings[name] = v
		case winner.value == v.value:
		case !started && (protected && strings.Contains(name, "listener") || name != config.ListenerProtocols && securityWord.MatchString(name)):
			return v.refuse("%s gives this security setting another value; remove one of them", winner.printable())
		default:
			t.ignore(v, winner.printable()+" is set")
		}
	}
	return nil
}
