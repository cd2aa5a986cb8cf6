package ctl

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// newSecurityShell returns a shell for a cluster that stores changes of security. files are the settings of the nodes, by id.
func newSecurityShell(t *testing.T, files map[string]map[string]string) shell {
	t.Helper()
	var mu sync.Mutex // guards stored
	stored := map[string]string{}
	cl, sh := newChronikShell(t, func(req kmsg.Request) kmsg.Response {
		if ch, ok := req.(*chronikapi.ChangeSecurityRequest); ok {
			mu.Lock()
			defer mu.Unlock()
			maps.Copy(stored, map[string]map[string]string{
				"enabled":  {config.AuthorizerClass: config.StandardAuthorizer, config.AuthorizerAudit: "false"},
				"disabled": {config.AuthorizerClass: ""},
			}[ch.Mode])
			users := append(config.SplitPrincipals(stored[config.SuperUsers]), ch.Add...)
			stored[config.SuperUsers] = strings.Join(slices.DeleteFunc(users, func(p string) bool { return slices.Contains(ch.Remove, p) }), ";")
		}
		return req.ResponseKind()
	}, kfake.NumBrokers(3))
	cl.ControlKey(int16(kmsg.DescribeConfigs), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		mu.Lock()
		defer mu.Unlock()
		asked := req.(*kmsg.DescribeConfigsRequest).Resources[0]
		r := kmsg.DescribeConfigsResponseResource{ResourceType: asked.ResourceType, ResourceName: asked.ResourceName}
		for _, name := range []string{config.AuthorizerClass, config.AuthorizerAudit, config.SuperUsers, config.AllowWithoutACL} {
			c := kmsg.DescribeConfigsResponseResourceConfig{Name: name}
			sources := []kmsg.ConfigSource{kmsg.ConfigSourceDynamicDefaultBrokerConfig, kmsg.ConfigSourceStaticBrokerConfig}
			for i, layer := range []map[string]string{stored, files[asked.ResourceName]} {
				if v, ok := layer[name]; ok {
					c.ConfigSynonyms = append(c.ConfigSynonyms, kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{Name: name, Value: &v, Source: sources[i]})
					c.Value, c.Source = c.ConfigSynonyms[0].Value, c.ConfigSynonyms[0].Source
				}
			}
			r.Configs = append(r.Configs, c)
		}
		resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
		resp.Resources = append(resp.Resources, r)
		return resp, nil, true
	})
	return sh
}

// The commands show and check what each node applies, including the settings in its own file.
func TestSecurityOfAllNodes(t *testing.T) {
	sh := newSecurityShell(t, map[string]map[string]string{
		"1": {config.AuthorizerClass: config.StandardAuthorizer},
		"2": {config.SuperUsers: "User:ben", config.AllowWithoutACL: "true"},
	})
	for _, step := range []struct {
		line string
		code int
		want string
	}{
		{"status", 0, "node 1: enabled, unlike other nodes"},
		{"status -o name", 0, "disabled"},
		{"add-superuser anna ben", 0, "super users: anna, ben"},
		{"enable", 0, "node 2: resources without ACLs are open to everyone"},
		{"remove-superuser ben", cli.ExitFailed, "ben stays a super user on node 2"},
		{"remove-superuser carl", 0, "carl was not a super user"},
		{"disable --yes", 0, "node 1: the cluster overrides its authorizer.class.name"},
	} {
		if r := sh.run(t, strings.Fields("cluster security "+step.line)...); r.code != step.code || !strings.Contains(r.out+r.err, step.want) {
			t.Errorf("%s: %+v", step.line, r)
		}
	}
}

// A broker that takes one credential of a user per request gets both, too.
func TestPasswordsAreSetForBothMechanisms(t *testing.T) {
	_, sh := newShell(t, kfake.EnableSASL(), kfake.Superuser("SCRAM-SHA-256", "admin", "secret"))
	login := "--user admin -X sasl.password=secret -X sasl.mechanism=SCRAM-SHA-256 "
	sh.in = "new\n"
	if r := sh.run(t, strings.Fields(login+"user create anna --password-file -")...); r.code != 0 {
		t.Fatalf("%+v", r)
	}
	if r := sh.run(t, strings.Fields(login+"user list")...); strings.Count(r.out, "SCRAM-SHA-256") != 2 || strings.Count(r.out, "SCRAM-SHA-512") != 1 {
		t.Errorf("%+v", r)
	}
}

func TestACLHostsMustBeAddresses(t *testing.T) {
	_, sh := newShell(t)
	for _, line := range []string{"acl create anna read t --deny --host localhost", "acl create anna read t --host 10.0.0.0/8", "acl check anna read t --host [::1]"} {
		if r := sh.run(t, strings.Fields(line)...); r.code != cli.ExitUsage || !strings.Contains(r.err, "not an IP address") {
			t.Errorf("%s: %+v", line, r)
		}
	}
}
