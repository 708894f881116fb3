package config

import (
	"strings"
	"testing"
)

func TestDialectAddsTheListenersOfActiveMQ(t *testing.T) {
	for before, added := range map[string]string{
		"amqp://:5672 http://:15672":    " openwire://:61616 stomp://:61613 stompws://:15674",
		"mqtt://[::1]:1883 ws://:15674": " openwire://[::1]:61616 stomp://[::1]:61613",
		"amqp://:5672 stomps://:61614":  "",
	} {
		c := Config{Listeners: strings.Fields(before), Dialect: DialectActiveMQ}
		if got := strings.Join(c.WithDialect().WithDialect().Listeners, " "); got != before+added {
			t.Errorf("%s became %s", before, got)
		}
	}
}

func TestActiveMQKeysAreValidated(t *testing.T) {
	for text, want := range map[string]string{
		"activemq: {virtualHosts: [/], virtualTopics: [{name: '>', prefix: 'Group.*.'}]}": "",
		"activemq: {virtualHosts: ['']}":                                 "a name is empty",
		"activemq: {virtualTopics: [{name: 'a.>.b', prefix: 'Group.'}]}": "virtualTopics[0].name",
		"activemq: {virtualTopics: [{name: a, prefix: 'Group.*'}]}":      "with its final dot",
	} {
		if _, err := Parse([]byte(text)); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
