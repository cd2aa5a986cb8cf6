package kafkaenv

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-io/chronik/internal/config"
)

const prefix = "KAFKA_"

// variable is an environment variable, or a setting in a file. The zero value is one that is not set.
type variable struct {
	name, value string
	source      string // replaces the name in origins, for a value from Chronik's own sources
}

func (v variable) set() bool { return v.name != "" }

// printable returns the name for messages.
func (v variable) printable() string {
	quoted := strconv.QuoteToASCII(v.name)
	return quoted[1 : len(quoted)-1]
}

// origin returns the source of a value that follows from the variable, or from its absence.
func (v variable) origin() string {
	if !v.set() {
		return imageDefault
	}
	if strings.Contains(v.name, inFile) {
		return v.printable()
	}
	return cmp.Or(v.source, "environment "+v.printable())
}

func (v variable) wrap(err error) error { return fmt.Errorf("%s: %w", v.origin(), err) }

func (v variable) invalid(format string, args ...any) error {
	return v.wrap(fmt.Errorf("%w: %s", config.ErrInvalidValue, fmt.Sprintf(format, args...)))
}

func (v variable) refuse(format string, args ...any) error {
	return v.wrap(fmt.Errorf("%w: %s", ErrRefused, fmt.Sprintf(format, args...)))
}

// or returns v if it is set, else other.
func (v variable) or(other variable) variable {
	if v.set() {
		return v
	}
	return other
}

// separators are those of both images. A longer run of underscores matches first.
var separators = strings.NewReplacer("___", "-", "__", "_", "_", ".")

// settingName returns the setting of a variable, such as num.partitions for KAFKA_NUM_PARTITIONS.
func settingName(name string) string {
	return separators.Replace(strings.ToLower(strings.TrimPrefix(name, prefix)))
}

// noSettings are the variables that look like settings and are none.
var noSettings = []struct {
	pattern *regexp.Regexp
	why     string
}{
	{regexp.MustCompile(`^KAFKA_(\w*OPTS|JMX\w*|VERSION|HOME|DEBUG)$`), "Chronik does not run in a JVM; its metrics are on the http port"},
	{regexp.MustCompile(`^KAFKA_(TOOLS_)?LOG4J`), "log_level and log_format configure the log"},
}

// javaSecurity matches the options of the JVM that configure logins or TLS.
var javaSecurity = regexp.MustCompile(`java\.security\.(auth\.login\.config|properties|krb5\.conf)|javax\.net\.ssl\.|jdk\.tls\.`)

// logLevels maps the levels of Log4j to Chronik's.
var logLevels = map[string]string{"ALL": "debug", "TRACE": "debug", "DEBUG": "debug", "INFO": "info", "WARN": "warn", "ERROR": "error", "FATAL": "error", "OFF": "error"}

// read sorts the variables into settings and others. An empty variable counts as unset, but an empty cleanup policy keeps all records.
func (t *translation) read(environ []string) error {
	for _, entry := range slices.Sorted(slices.Values(environ)) {
		name, value, _ := strings.Cut(entry, "=")
		v := variable{name: name, value: strings.TrimSpace(value)}
		var err error
		switch {
		case v.value == "" && name != "KAFKA_LOG_CLEANUP_POLICY" && name != "KAFKA_CFG_LOG_CLEANUP_POLICY":
		case name == "CLUSTER_ID":
			err = t.clusterID(v)
		case strings.HasPrefix(name, prefix):
			err = t.readVariable(v)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (t *translation) readVariable(v variable) error {
	if option := javaSecurity.FindString(v.value); option != "" && v.name == "KAFKA_OPTS" {
		return v.refuse("it sets %s, and Java's security files and options are not read; remove the option, create users with chronikctl user create, and %s",
			strings.TrimSuffix(option, "."), setCertificate)
	}
	if level := logLevels[strings.ToUpper(v.value)]; level != "" && v.name == "KAFKA_LOG4J_ROOT_LOGLEVEL" {
		if !t.overridden(v, "log_level") {
			t.set("log_level", level, v.origin())
		}
		return nil
	}
	if config.IsServiceVariable(v.name, v.value) {
		t.ignore(v, "Kubernetes sets such variables for Services")
		return nil
	}
	for _, other := range noSettings {
		if other.pattern.MatchString(v.name) {
			t.ignore(v, other.why)
			return nil
		}
	}
	return add(t.settings, settingName(strings.Replace(v.name, bitnamiPrefix, prefix, 1)), v)
}

// add records the variable of a setting, unless another spelling gives another value.
func add(settings map[string]variable, name string, v variable) error {
	if other := settings[name]; other.set() && other.value != v.value {
		return v.invalid("%s sets the same setting to another value; remove one of them", other.printable())
	}
	settings[name] = v
	return nil
}
