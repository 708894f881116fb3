package object

import (
	"reflect"
	"strings"
	"testing"
)

func linkOf(t *testing.T, spec string) LinkSpec {
	t.Helper()
	s, err := Decode[LinkSpec](Object{Spec: []byte(`{"user": "u", ` + spec + `}`)})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestLinksAreChecked(t *testing.T) {
	const queue, remote = `"source": {"queue": "q"}, `, `"urls": ["amqp://h"], `
	for spec, want := range map[string]string{
		queue + `"target": {` + remote + `"queue": "q"}`:                                      "",
		`"topics": [{"filter": "#", "direction": "both"}], "target": {"urls": ["wss://h/m"]}`: "",
		`"mode": "federate", "source": {"urls": ["amqps://h/v"]}`:                             "",
		queue + `"target": {"queue": "q"}`:                                                    "same queue",
		queue + `"target": {"urls": ["amqp://u:hunter2@h"]}`:                                  "write username and password",
		queue + `"target": {"urls": ["amqp://u:hunter2#@h"]}`:                                 "special characters escaped",
		queue + `"target": {"urls": ["amqp://h", "mqtt://h"]}`:                                "scheme mqtt is not for",
		queue + `"target": {"urls": ["mqtt://h"], "queue": "q"}`:                              "target.queue has no effect",
		queue + `"target": {` + remote + `"tls": {"insecure": true}}`:                         "write amqps",
		queue + `"target": {"urls": ["amqps://h"], "tls": {"ca": "/etc/ca.pem"}}`:             "not the name of a file",
		queue + `"target": {"urls": ["amqp://u:12/hunter2@h"]}`:                               "behind its host",
		queue + `"maxAttempts": 3`:                                                            "needs deadLetterQueue",
		queue + `"set": {"properties": {"priority": 300}}`:                                    "priority",
		`"source": {` + remote + `"queue": "q"}, "selector": "a = 1"`:                         "selector cannot",
		`"source": {"urls": ["https://h"]}`:                                                   "only be a target",
		`"target": {"queue": "q"}`:                                                            "exactly one",
	} {
		s := linkOf(t, spec)
		if err := s.Check(); (err == nil) != (want == "") || err != nil && (!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2")) {
			t.Errorf("%s: got %v, want %q", spec, err, want)
		}
	}
}

func TestSecretsOfLinksStayWithTheirPeer(t *testing.T) {
	const spec = `"source": {"queue": "q"}, "target": {"urls": ["https://h"], "password": "hunter2", "http": {"signingKey": "hunter2", "secrets": {"a": "hunter2"}}}`
	stored := linkOf(t, spec)
	o, _ := New(KindLink, "/", "l", stored)
	if o.Spec, _ = o.Canonical(); strings.Contains(string(o.Spec), "hunter2") {
		t.Fatalf("the canonical form is %s", o.Spec)
	}
	for name, change := range map[string]func(*LinkSpec){
		"":     func(s *LinkSpec) { s.Paused = true },
		"url":  func(s *LinkSpec) { s.Target.URLs = []string{"https://other"} },
		"user": func(s *LinkSpec) { s.User = "other" },
		"tls":  func(s *LinkSpec) { s.Target.TLS.Insecure = true },
	} {
		shown, _ := Decode[LinkSpec](o)
		change(&shown)
		if err := shown.RestoreSecrets(stored); (err == nil) != (name == "") || err == nil && shown.Target.HTTP.Secrets["a"] != "hunter2" {
			t.Errorf("change of %q: %v, %v", name, err, shown.Target.Secrets())
		}
	}
}

func TestSetURLsMovesTheLogin(t *testing.T) {
	var e LinkEnd
	if err := e.SetURLs("https://a%40b:p%2Fw@h/x@y/${topic}", "https://other"); err != nil || e.Username != "a@b" || e.Password != "p/w" || e.URLs[0] != "https://h/x@y/${topic}" {
		t.Errorf("got %+v, %v", e, err)
	}
	if err := e.SetURLs("amqp://a:1@h", "amqp://a:2@i"); err == nil {
		t.Error("two passwords are accepted")
	}
}

func TestHiddenURLsAndHeadersStayWithTheirService(t *testing.T) {
	stored := linkOf(t, `"target": {"urls": ["https://h/a?b"], "username": "token", "http": {"headers": {"X-Key": "k", "Content-Type": "text/plain"}}}`)
	for url, isKept := range map[string]bool{"https://h/********": true, "https://h/a?b": true, "https://i/********": false, "https://h/c": false, "https://h/********/c": false} {
		shown := stored
		shown.HideSecrets()
		if e := shown.Target; e.URLs[0] != "https://h/********" || e.Username != HiddenSecret || e.HTTP.Headers["X-Key"] != HiddenSecret {
			t.Fatalf("the end is shown as %+v", e)
		}
		shown.Target.URLs[0] = url
		if err := shown.RestoreSecrets(stored); (err == nil) != isKept || isKept && !reflect.DeepEqual(shown, stored) {
			t.Errorf("%s: got %+v, %v", url, shown.Target, err)
		}
	}
}

func TestWebhooksOfOneHostKeepTheirOwnSecrets(t *testing.T) {
	hook := func(name, path string) RuleAction {
		return RuleAction{Name: name, Webhook: &RuleWebhook{URL: "https://h/" + path}}
	}
	const hidden = HiddenSecret
	for _, c := range []struct{ stored, wanted, result []RuleAction }{
		{[]RuleAction{hook("", "a"), hook("", "b")}, []RuleAction{hook("", hidden), hook("", hidden)}, []RuleAction{hook("", "a"), hook("", "b")}},
		{[]RuleAction{hook("a", "a"), hook("b", "b")}, []RuleAction{hook("b", hidden), hook("a", hidden)}, []RuleAction{hook("b", "b"), hook("a", "a")}},
		{[]RuleAction{hook("a", "a"), hook("b", "b")}, []RuleAction{hook("b", hidden)}, []RuleAction{hook("b", "b")}},
		{[]RuleAction{hook("a", "a")}, []RuleAction{hook("", "new"), hook("renamed", hidden)}, []RuleAction{hook("", "new"), hook("renamed", "a")}},
		{[]RuleAction{hook("", "a"), hook("", "b")}, []RuleAction{hook("", hidden)}, nil},
	} {
		s := RuleSpec{Actions: c.wanted}
		if err := s.RestoreSecrets(RuleSpec{Actions: c.stored}); (err != nil) != (c.result == nil) || err == nil && !reflect.DeepEqual(s.Actions, c.result) {
			got, _ := New(KindRule, "/", "r", s)
			t.Errorf("got %s, %v", got.Spec, err)
		}
	}
}
