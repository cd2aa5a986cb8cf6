package cli

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Flags are the flags that all commands of all tools have.
type Flags struct {
	Bootstrap     []string
	Profile       string
	Config        string   // a node's config file, which contains its address
	CommandConfig string   // a Kafka client's properties file
	CA            string   // file of the authorities to trust
	Cert          string   // file of the client's certificate; the key is beside it
	Socket        string   // a node's admin socket
	User          string   // who logs in with a password
	Settings      []string // -X key=value
	Timeout       time.Duration
	Color         string
	Quiet         bool
	Verbose       bool
}

// register adds the flags to the root command.
func (f *Flags) register(root *cobra.Command) {
	fs := root.PersistentFlags()
	fs.StringSliceVarP(&f.Bootstrap, "bootstrap", "b", nil, "brokers to connect to first, `HOST:PORT,...` (default: the profile, CHRONIK_BOOTSTRAP, localhost:9092)")
	fs.StringVar(&f.Profile, "profile", "", "use this profile of profiles.toml")
	fs.StringVar(&f.Config, "config", "", "take the address from a node's config `file` (node1.toml)")
	fs.StringVar(&f.CommandConfig, "command-config", "", "take the address, TLS and login from a Kafka client's properties `file` (client.properties)")
	fs.StringVar(&f.CA, "ca", "", "connect with TLS, and trust the certificate authorities in this `file`")
	fs.StringVar(&f.Cert, "cert", "", "authenticate with the certificate in this `file` (anna.crt, with its key in anna.key)")
	fs.StringVar(&f.Socket, "socket", "", "connect to the admin socket of a node on this machine, `DATA_DIR/admin.sock`, where no login is needed")
	fs.StringVar(&f.User, "user", "", "log in as the user `NAME`; the password comes from CHRONIK_PASSWORD, -X sasl.password=file:PATH, or a prompt")
	fs.StringArrayVarP(&f.Settings, "X", "X", nil, "client setting `key=value`, in librdkafka's names (sasl.username=...)")
	fs.DurationVar(&f.Timeout, "timeout", 10*time.Second, "time limit for the cluster to answer")
	fs.StringVar(&f.Color, "color", "auto", "`when` to use colour: auto, always or never")
	fs.BoolVarP(&f.Quiet, "quiet", "q", false, "suppress hints and progress on standard error")
	fs.BoolVarP(&f.Verbose, "verbose", "v", false, "log actions to standard error")
}

// normalizeFlag accepts Kafka's names for some flags, and underscores for dashes.
func normalizeFlag(_ *pflag.FlagSet, name string) pflag.NormalizedName {
	name = strings.ReplaceAll(name, "_", "-")
	switch name {
	case "bootstrap-server", "bootstrap-servers", "brokers":
		name = "bootstrap"
	}
	return pflag.NormalizedName(name)
}

// FlagError replaces the parser's error for an invalid flag value with one that describes the expected value. It returns other errors
// unchanged.
func FlagError(err error) error {
	var invalid *pflag.InvalidValueError
	if !errors.As(err, &invalid) {
		return err
	}
	f := invalid.GetFlag()
	name := "--" + f.Name
	if f.Shorthand != "" && f.Shorthand != f.Name {
		name = "-" + f.Shorthand + ", " + name
	}
	what := ""
	var number *strconv.NumError
	switch kind := strings.TrimSuffix(f.Value.Type(), "Slice"); {
	case errors.As(err, &number) && errors.Is(number.Err, strconv.ErrRange):
		what = "is out of range"
	case strings.HasPrefix(kind, "int"), strings.HasPrefix(kind, "uint"):
		what = "is not a whole number"
	case strings.HasPrefix(kind, "float"):
		what = "is not a number"
	case kind == "bool":
		what = "is neither true nor false"
	case kind == "duration":
		what = "is not a duration: use a number with a unit, such as 500ms, 10s or 2m"
	default:
		return err
	}
	return fmt.Errorf("%s: %q %s", name, invalid.GetValue(), what)
}
