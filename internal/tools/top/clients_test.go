package top

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func TestClientsScreen(t *testing.T) {
	m := testModel(80, 24)
	m.snap.Replay, m.clients.wanted = false, make(watches, 1)
	press(m, "3", "u")
	ofTopic := <-m.clients.wanted
	if ofTopic.topic != m.topicList.current().Name {
		t.Fatalf("u watches %+v", ofTopic)
	}
	press(m, "7")
	list := &metaclient.ClientList{Missing: []string{"node 3 is missing: it is down"}, Clients: []clientRow{
		{User: "anna", ClientID: "web\x1b[2J", Address: "10.0.0.1", Software: "kcat 1.7", In: 5 << 20, Requests: 120, Throttled: 0.5, Weight: 2,
			Topics: []metaclient.TopicRates{{Name: "orders"}}, Quota: []string{"user/anna", "client/web\x1b[2J"}},
		{User: "ben", Others: true, Address: "10.0.0.2", Requests: 50, Connections: 50, Weight: 1, Quota: []string{"user/ben"}}}}
	if m.Update(clientsMsg{watch: ofTopic, list: list}); m.clients.size() != 0 {
		t.Error("the answer for another screen is shown")
	}
	m.Update(clientsMsg{watch: <-m.clients.wanted, list: list})
	golden(t, "clients-live-80x24", press(m, "!").render())
	if command := press(m, "down").commandLine(); !strings.Contains(command, "quota set ip/10.0.0.2 connection_creation_rate=") {
		t.Errorf("for short connections: %s", command)
	}
	if typed(press(m, "/"), "topic:^orders$"); m.clients.size() != 1 {
		t.Errorf("the filter selects %d clients", m.clients.size())
	}
	if press(m, "1"); <-m.clients.wanted != (watch{}) {
		t.Error("clients are read while they are not on the screen")
	}
}
