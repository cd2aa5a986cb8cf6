//go:build kafka

package mirror

import (
	"archive/tar"
	"compress/gzip"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/chronik-io/chronik/internal/security/certs"
	"github.com/chronik-io/chronik/internal/testkit/realkafka"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

const wrongPassword = "wrong-Hd47xp2Lc"

// secured is a source that needs TLS and a login, and a cluster that is to copy it.
type secured struct {
	*testing.T
	k         *realkafka.Cluster
	old, next *side  // old is reached without a login, as a super user
	dir       string // of the login files
	authority string // the directory of the source's certificates
	stranger  string // that of another authority
}

func startSecured(t *testing.T, protocol, properties string) *secured {
	s := &secured{T: t, dir: t.TempDir(), authority: t.TempDir(), stranger: t.TempDir()}
	s.next = startChronik(t, 3, withACLs+fmt.Sprintf("mirrors_dir = %q\n", s.dir))
	for _, dir := range []string{s.authority, s.stranger} {
		_, err1 := certs.CreateAuthority(dir, time.Now())
		_, err2 := certs.CreateNode(dir, 1, []string{"127.0.0.1"}, 2, time.Now())
		_, err3 := certs.CreateClient(dir, "mirror", 2, time.Now())
		s.next.must(errors.Join(err1, err2, err3))
	}
	s.k = realkafka.Start(t, realkafka.Options{Authorizer: true, Secured: protocol, Properties: trust(s.authority) + s.keyPair(s.authority, "node1") + properties})
	s.old = connect(t, s.k.Addresses())
	s.old.fillTransactions("orders")
	s.old.commit("billing", "orders", 0, 2)
	s.old.grant(allow("User:shop", kadm.OpWrite).Topics("orders"))
	return s
}

func (s *secured) file(path ...string) string {
	s.Helper()
	data, err := os.ReadFile(filepath.Join(path...))
	s.next.must(err)
	return string(data)
}

func trust(dir string) string {
	return "ssl.truststore.type=PEM\nssl.truststore.location=" + filepath.Join(dir, "ca.crt") + "\n"
}

// keyPair returns the properties that contain a certificate and its key.
func (s *secured) keyPair(dir, name string) string {
	line := func(suffix string) string { return strings.ReplaceAll(s.file(dir, name+suffix), "\n", `\n`) }
	return "ssl.keystore.type=PEM\nssl.keystore.certificate.chain=" + line(".crt") + "\nssl.keystore.key=" + line(".key") + "\n"
}

func scramLogin(user, password string) string {
	return "security.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-512\n" +
		fmt.Sprintf("sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username=%q password=%q;\n", user, password)
}

// login replaces the login file of a name, and returns its path. A later line replaces the address.
func (s *secured) login(name, properties string) string {
	s.Helper()
	path := filepath.Join(s.dir, name+".properties")
	s.next.must(os.WriteFile(path+".new", []byte("bootstrap.servers="+s.k.Brokers[0].Secured+"\n"+properties), 0o600))
	s.next.must(os.Rename(path+".new", path))
	return path
}

// accepted waits until a login passes the check. A broker that has just started may be too slow for its first TLS handshake.
func (s *secured) accepted(properties string) {
	s.Helper()
	s.login("old", properties)
	s.next.eventually("the check", func() error {
		o := s.next.start("mirror create --name old --dry-run")()
		return errors.Join(differ(o.code, 0), contains(o.text(), "1 topic"))
	})
}

// refused checks that `create` fails with a login, says why, and changes nothing. It returns the output.
func (s *secured) refused(properties string, phrases ...string) string {
	s.Helper()
	oldUnchanged, nextUnchanged := s.old.watch(), s.next.watch()
	s.login("old", properties)
	out := s.next.exits(1, "mirror create --name old", append(phrases, "nothing has changed")...)
	mirrors, err := s.next.mirrors()
	s.next.check("mirrors", errors.Join(err, differ(len(mirrors), 0)))
	oldUnchanged()
	nextUnchanged()
	return out
}

// rights returns the fewest ACLs with which a mirror works, each under the words that name it when it is missing.
func rights(principal string) map[string]*kadm.ACLBuilder {
	return map[string]*kadm.ACLBuilder{
		"Read on topic":            allow(principal, kadm.OpRead).Topics("*"),
		"DescribeConfigs on topic": allow(principal, kadm.OpDescribeConfigs).Topics("*"),
		"Describe on group":        allow(principal, kadm.OpDescribe).Groups("*"),
		"Describe on the cluster":  allow(principal, kadm.OpDescribe).Clusters(),
	}
}

// copies creates the mirror, and waits until it has copied everything.
func (s *secured) copies(properties string) (path string) {
	s.Helper()
	path = s.login("old", properties)
	if out := s.next.ctl("mirror create --name old", "1 topic", "1 group"); strings.Contains(out, "▲") {
		s.Error("the rights do not suffice for the check")
	}
	s.next.awaitCopy(s.old, "orders")
	s.next.awaitOffsets(s.old, "billing")
	s.next.awaitACLs(s.old)
	s.next.ctl("mirror verify --source-config "+path, "Equal")
	return path
}

// checkSecrets searches all that the nodes store, log and tell, and the output of commands (X16).
func (s *secured) checkSecrets(output string, secrets ...string) {
	s.Helper()
	bundle := filepath.Join(s.TempDir(), "bundle.tar.gz")
	texts := map[string]string{"the output of commands": output}
	for _, line := range []string{"mirror status -o json", "status -o json", "metadata dump -o json", "metadata tail --from 0 --diff -o json",
		"metadata history mirror/old --from 0", "doctor --bundle " + bundle} {
		texts[line] = s.next.start(line)().text()
	}
	for _, line := range []string{"mirror status -o json", "metadata dump -o json", "metadata tail --from 0 --diff -o json", "metadata history mirror/old --from 0"} {
		s.next.check(line+" shows the mirror", contains(texts[line], s.k.Brokers[0].Secured))
	}
	unpacked, err := gzip.NewReader(strings.NewReader(s.file(bundle)))
	s.next.must(err)
	for files := tar.NewReader(unpacked); ; {
		header, err := files.Next()
		if err == io.EOF {
			break
		}
		s.next.must(err)
		data, err := io.ReadAll(files)
		s.next.must(err)
		texts["the bundle's "+header.Name] = string(data)
	}
	search := func(where, text string) {
		for i, secret := range secrets {
			if strings.Contains(text, secret) {
				s.Errorf("secret %d is in %s", i, where)
			}
		}
	}
	for where, text := range texts {
		search(where, text)
	}
	for _, n := range s.next.nodes {
		_, metrics, err := n.Get("/metrics")
		s.next.must(errors.Join(err, contains(metrics, "chronik_")))
		search("the metrics", metrics)
		n.Kill() // so that no file goes away
		search("a node's log", n.Log())
		s.next.must(filepath.WalkDir(n.Dir, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.Type().IsRegular() {
				search(path, s.file(path))
			}
			return err
		}))
	}
}

func TestKafkaPasswords(t *testing.T) {
	t.Parallel()
	s := startSecured(t, "SASL_SSL", "sasl.enabled.mechanisms=SCRAM-SHA-512\nsuper.users=User:ANONYMOUS;User:admin\n"+
		"listener.name.secured.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;\n")
	old, next, good := s.old, s.next, trust(s.authority)+scramLogin("mirror", password)
	for _, user := range []string{"mirror", "shop", "admin"} {
		old.addUser(user)
	}
	needed := rights("User:mirror")
	for _, right := range needed {
		old.grant(right)
	}
	s.accepted(good)
	output := s.refused(trust(s.authority)+scramLogin("mirror", wrongPassword), "refused the login", "old.properties")
	output += s.refused(trust(s.stranger)+scramLogin("mirror", password), "authority")
	output += s.refused(strings.Replace(good, "SHA-512", "SHA-256", 1), "sasl.mechanism")
	output += s.refused(strings.Replace(good, "SASL_SSL", "SASL_PLAINTEXT", 1), "security.protocol")
	output += s.refused(trust(s.authority)+"security.protocol=SSL\n", "security.protocol")
	output += s.refused(good+"bootstrap.servers="+testcluster.FreeAddress(t)+"\n", "cannot connect")
	visible := allow("User:mirror", kadm.OpDescribe).Topics("*") // Read implies it; without both, the source hides its topics
	old.revoke(needed["Read on topic"])
	s.login("old", good)
	next.ctl("mirror create --name old --dry-run", "0 topics", "allow it Describe on topic")
	old.grant(needed["Read on topic"])
	old.grant(visible)
	for words, right := range needed {
		old.revoke(right)
		output += s.refused(good, words)
		old.grant(right)
	}
	old.revoke(visible)
	s.copies(good)

	// The same faults while the mirror runs. It continues when they end.
	old.grant(visible)
	for words, right := range needed {
		old.revoke(right)
		old.must(old.write(old.cl, "orders", 0, words))
		next.eventually("the status names "+words, func() error { return contains(next.start("mirror status")().text(), words) })
		old.grant(right)
		next.awaitCopy(old, "orders")
	}
	old.revoke(visible)
	s.login("old", trust(s.authority)+scramLogin("mirror", wrongPassword))
	next.shows(10, "refused the login")
	old.must(old.write(old.cl, "orders", 0, "later"))
	s.login("old", good)
	next.awaitCopy(old, "orders")
	next.awaitACLs(old)
	next.shows(0, "following")

	printed := next.ctl("mirror promote orders")
	authorities, _, err := certs.ReadAuthorities(filepath.Join(s.authority, "ca.crt"))
	old.must(err)
	forgotten := old.client(kgo.SeedBrokers(s.k.Brokers[0].Secured), kgo.DialTLSConfig(&tls.Config{RootCAs: authorities}),
		kgo.SASL(scram.Auth{User: "shop", Pass: password}.AsSha512Mechanism()))
	old.must(old.write(forgotten, "orders", 0, "forgotten"))
	old.lockOut(s.k, printed, "--command-config", s.login("admin", trust(s.authority)+scramLogin("admin", password)))
	old.eventually("the lockout", func() error {
		return differ[error](old.write(forgotten, "orders", 0, "denied"), kerr.TopicAuthorizationFailed)
	})
	next.shows(10, "orders")
	next.check("the lockout is copied", differ(strings.Contains(strings.Join(next.acls(), ""), "DENY"), false))
	s.checkSecrets(output+printed, password, wrongPassword)
}

func TestKafkaCertificates(t *testing.T) {
	t.Parallel()
	s := startSecured(t, "SSL", "ssl.client.auth=required\n")
	old, next, protocol := s.old, s.next, "security.protocol=SSL\n"+trust(s.authority)
	for _, right := range rights("User:CN=mirror") {
		old.grant(right)
	}
	s.accepted(protocol + s.keyPair(s.authority, "mirror"))
	output := s.refused(protocol, "certificate")
	output += s.refused(protocol+s.keyPair(s.stranger, "mirror"), "trusts")
	s.copies(protocol + s.keyPair(s.authority, "mirror"))

	// Another cluster takes the address. It accepts the login, and has more records under the same name, other offsets, and other ACLs.
	nextUnchanged := next.watch()
	restore := s.k.Brokers[0].Replace()
	other := connect(t, old.seeds)
	other.createReady("orders", 3, "retention.ms=1000000")
	other.createReady("other", 1)
	other.must(other.writeBatch("orders", -1, -1, time.Now(), strings.Split("abcdefghijklmnop", "")...))
	other.commit("billing", "orders", 0, 1)
	for _, right := range rights("User:CN=mirror") {
		other.grant(right)
	}
	otherUnchanged := other.watch()
	next.shows(10, "another cluster")
	output += next.exits(1, "mirror promote --all") // it takes many rounds to give up
	nextUnchanged()
	otherUnchanged()

	restore()
	old = connect(t, old.seeds)
	old.must(old.write(old.cl, "orders", 0, "later"))
	next.ctl("mirror resume --all")
	next.awaitCopy(old, "orders")
	next.ctl("mirror promote --all")
	s.checkSecrets(output, strings.Split(s.file(s.authority, "mirror.key"), "\n")[2], strings.Split(s.file(s.stranger, "mirror.key"), "\n")[2])
}
