package login_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/test/kit/process"
)

func TestCheckNamesSourceAndRule(t *testing.T) {
	p, s := startProvider(t), startWebService(t)
	b := start(t, p.source("idp")+"\n"+strings.Replace(s.source(60), "name: web", "name: web, listeners: [mqtt], grants: [{roles: [staff]}]", 1))
	b.OnOneNode("a user without a credential is looked for among the connections of one node")
	b.expectLogin("here", "right", success)
	s.broken.Store("/topic")
	for _, c := range []struct{ question, credential, want string }{
		{"any read q", p.token("ann", time.Hour, "read:*/q"), "yes: source 'idp' admits 'ann' without a role; a read scope of the token matches 'q'"},
		{"any read q", p.token("ann", time.Hour), "no permission there: source 'idp' admits 'ann' without a role"},
		{"any read q", p.token("ann", time.Hour, "read:q"), "\n  ignored scopes with an unknown action, tag or claim, or without the form VHOST/NAME"},
		{"bob read staff", "right", "yes: source 'web' admits 'web:bob' with the roles 'staff'; read of role 'staff' matches 'staff'"},
		{"bob read q", "right", "the source allows read for 'q'"},
		{"bob read q", "wrong", `no: user "bob": source "web": the service answers deny`},
		{"bob read q --listener amqp", "right", "no: "},
		{"bob read q --listener mqtts", "right", "neither the scheme nor the URL"},
		{"bob publish t", "right", "the service answers with status 500"},
		{"bob read q", "", "add the user's password or token"},
		{"web:here read secret", "", "source 'web': the service answers deny"},
	} {
		args := append([]string{"permissions", "check", "--url", "http://root:secret@" + b.Address("http")}, strings.Fields(c.question)...)
		if c.credential != "" {
			args = slices.Insert(args, 2, "--listener", "mqtt", "--credential-file", writeFile(t, "credential", c.credential+"\r\n"))
		}
		if out, _ := process.Command(args...).CombinedOutput(); !strings.Contains(string(out), c.want) {
			t.Errorf("%s: got %s, want %s", c.question, out, c.want)
		}
	}
	const question = `{"user": "bob", "password": "right", "action": "read", "target": "q"}`
	if status, _ := b.request(http.MethodPost, "/v1/authorize", bearer(p.token("eye", time.Hour, "tag:monitoring")), question); status != http.StatusForbidden {
		t.Errorf("without the tag administrator, a password is answered with %d", status)
	}
}
