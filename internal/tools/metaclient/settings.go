package metaclient

import (
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/security/clientlogin"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// PasswordVariable is the environment variable with the password of sasl.username, if sasl.password is not set.
const PasswordVariable = "CHRONIK_PASSWORD"

const registryURL = "schema.registry.url"

// settingDocs describes the keys of -X, which have librdkafka's names and meanings, or Java's where librdkafka has none.
var settingDocs = map[string]string{
	"client.id":                             "the client id that brokers see",
	"security.protocol":                     "plaintext, ssl, sasl_plaintext or sasl_ssl",
	"sasl.mechanism":                        "SCRAM-SHA-512, SCRAM-SHA-256, PLAIN, OAUTHBEARER or AWS_MSK_IAM; default: the first that the broker supports, without PLAIN unless there is TLS",
	"sasl.username":                         "",
	"sasl.password":                         "the password, or file:PATH; default: " + PasswordVariable,
	"sasl.oauthbearer.client.id":            "the id with which a token is requested",
	"sasl.oauthbearer.client.secret":        "its secret, or file:PATH",
	"sasl.oauthbearer.scope":                "the scope of the requested token",
	"sasl.oauthbearer.token.endpoint.url":   "where a token is requested",
	"sasl.oauthbearer.extensions":           "NAME=VALUE,... to send with the token",
	"sasl.aws.profile":                      "the AWS profile; default: AWS's credential chain",
	"sasl.aws.sts.region":                   "the region in which roles are assumed",
	"sasl.aws.role.arn":                     "a role to assume",
	"sasl.aws.role.session.name":            "the name of its session",
	"sasl.aws.role.external.id":             "the external id that it requires",
	"sasl.aws.role.access.key.id":           "the key with which it is assumed; default: AWS's credential chain",
	"sasl.aws.role.secret.access.key":       "that key's secret, or file:PATH",
	"sasl.aws.role.session.token":           "that key's session token, or file:PATH",
	providerCA:                              "PEM file of the authorities to trust for the provider of tokens; default: those of the system",
	"ssl.ca.location":                       "PEM file of the authorities to trust",
	"ssl.certificate.location":              "PEM file of the client's certificate",
	"ssl.key.location":                      "PEM file of the client's key",
	"ssl.ca.pem":                            "the authorities to trust, as PEM text",
	"ssl.certificate.pem":                   "the client's certificate, as PEM text",
	"ssl.key.pem":                           "the client's key, as PEM text",
	"ssl.key.password":                      "the password of an encrypted key, or file:PATH",
	"ssl.truststore.location":               "JKS, PKCS12 or PEM file of the authorities to trust",
	"ssl.truststore.password":               "its password, or file:PATH",
	"ssl.keystore.location":                 "JKS, PKCS12 or PEM file of the client's key and certificate",
	"ssl.keystore.password":                 "its password, or file:PATH",
	"ssl.enabled.protocols":                 "TLSv1.2, TLSv1.3 or both",
	"ssl.endpoint.identification.algorithm": "none accepts a trusted certificate for any host name",
	"enable.ssl.certificate.verification":   "false trusts any broker",
	registryURL:                             "the schema registry of consume --decode, produce --schema and chronik-top",
	"schema.registry.username":              "its user",
	"schema.registry.password":              "that user's password, or file:PATH; default: CHRONIK_REGISTRY_PASSWORD",
	"schema.registry.ca.location":           "PEM file of the authorities to trust for it",
	"request.timeout.ms":                    "how long a broker may wait for its replicas before it answers a producer",
	"socket.timeout.ms":                     "how long to wait for a response, beyond the time that the request grants the broker",
	"socket.connection.setup.timeout.ms":    "how long one dial may take",
	"metadata.max.age.ms":                   "how often metadata is read again",
}

func checkSettings(settings map[string]string) error {
	known := slices.Sorted(maps.Keys(settingDocs))
	for _, k := range slices.Sorted(maps.Keys(settings)) {
		if _, ok := settingDocs[k]; ok {
			continue
		}
		e := cli.Usagef("-X %s: unknown setting", k)
		if s := cli.Nearest(k, known); s != "" {
			return e.WithNext("-X %s=VALUE", s)
		}
		return e.WithNext("known settings: %s", strings.Join(known, ", "))
	}
	if strings.ContainsAny(settings[registryURL], "@?") { // it is shown
		return cli.Usagef("the URL of a saved registry must have no login or query").WithNext("-X schema.registry.username=NAME -X schema.registry.password=file:PATH")
	}
	_, err := settingOptions(settings)
	return err
}

// settingOptions converts settings to client options.
func settingOptions(s map[string]string) ([]kgo.Opt, error) {
	var opts []kgo.Opt
	if v := s["client.id"]; v != "" {
		opts = append(opts, kgo.ClientID(v))
	}
	for _, d := range []struct {
		key string
		opt func(time.Duration) kgo.Opt
	}{
		{"request.timeout.ms", func(d time.Duration) kgo.Opt { return kgo.ProduceRequestTimeout(d) }},
		{"socket.timeout.ms", kgo.RequestTimeoutOverhead},
		{"socket.connection.setup.timeout.ms", func(d time.Duration) kgo.Opt { return kgo.DialTimeout(d) }},
		{"metadata.max.age.ms", func(d time.Duration) kgo.Opt { return kgo.MetadataMaxAge(d) }},
	} {
		if v, ok := s[d.key]; ok {
			ms, err := strconv.Atoi(v)
			if err != nil || ms <= 0 || ms > 24*3600*1000 {
				return nil, cli.Usagef("-X %s=%s: must be a positive number of milliseconds", d.key, v)
			}
			opts = append(opts, d.opt(time.Duration(ms)*time.Millisecond))
		}
	}
	protocol := clientlogin.Protocol(s)
	switch protocol {
	case "plaintext", "ssl", "sasl_plaintext", "sasl_ssl":
	default:
		return nil, cli.Usagef("-X security.protocol=%s: must be plaintext, ssl, sasl_plaintext or sasl_ssl", protocol)
	}
	cfg, err := clientlogin.TLS(s)
	if err != nil {
		return nil, cli.Usagef("%v", err)
	}
	if cfg != nil {
		opts = append(opts, kgo.DialTLSConfig(cfg))
	}
	switch m, err := clientlogin.Mechanisms(s, explainToken); {
	case errors.As(err, new(clientlogin.SettingError)):
		return nil, cli.Usagef("-X %v", err)
	case err != nil:
		return nil, cli.Usagef("%v", err)
	case m != nil:
		opts = append(opts, kgo.SASL(m...))
	}
	return opts, nil
}

// Protocol returns the security protocol in Kafka's spelling, such as SASL_SSL.
func (t Target) Protocol() string { return strings.ToUpper(clientlogin.Protocol(t.Settings)) }
