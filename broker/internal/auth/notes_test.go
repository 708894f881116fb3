package auth

import (
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/config"
)

func (w *world) expectNotes(c Credentials, want ...string) {
	w.t.Helper()
	c.Notes = new(Notes)
	if result := w.from(c); !slices.Equal(c.Notes.Lines, want) {
		w.t.Errorf("%s, with the notes %q; want %q", result, c.Notes.Lines, want)
	}
}

func TestNotesShowWhatASourceSees(t *testing.T) {
	inBubble(t, func(w *world) {
		attributes := map[string][]string{"groups": {"/shop"}}
		claims := tokens{"t": {User: "bob", Attribute: func(name string) []string { return attributes[name] }, Scopes: []Scope{scope(ActionRead, "a", "b", "*")}}}
		grants := []config.Grant{{Match: config.Match{"groups": "shop"}}, {Match: config.Match{"group": "*"}}, {Roles: []string{"staff", "stuff"}}}
		w.chain(link{config.LoginSource{Name: "idp", Grants: grants}, claims})
		w.expectNotes(as("", "t"), `source 'idp' sees no group`, `source 'idp' sees groups: "/shop"`,
			`ignored scopes, since they are for other vhosts: "a"`, `granted roles that do not exist in vhost '/': "stuff"`)

		w.chain(link{config.LoginSource{Name: "dir", LDAP: &config.LDAPSource{}, Require: config.Match{"group": "*"}}, claims})
		w.expectNotes(as("", "t"), `source 'dir' sees no group: the user's entry has no readable memberOf, and ldap.groupBase is not set`)
	})
}

func TestNotesNeedANewAnswerOfADirectory(t *testing.T) {
	inBubble(t, func(w *world) {
		p := &people{}
		w.chain(link{config.LoginSource{Name: "dir", Grants: []config.Grant{{Match: config.Match{"group": "all"}, Roles: []string{"staff"}}}}, p})
		w.expectFrom(as("bob", "right"), "dir/bob")
		w.expectNotes(as("bob", "right"), `source 'dir' sees group: "all", "bob"`)
		if w.expectFrom(as("bob", "right"), "dir/bob"); p.asked.Load() != 2 {
			t.Errorf("the directory was asked %d times", p.asked.Load())
		}
		p.prefix = "a"
		w.expectNotes(as("bob", "right"), `source 'dir' admits the user only by a cached answer; now it says: no such entry`)
	})
}

func TestNotesAreBounded(t *testing.T) {
	var n Notes
	n.List("groups", slices.Repeat([]string{strings.Repeat("x", 1000)}, 2000))
	if line := n.Lines[0]; len(line) > 5000 || !strings.HasSuffix(line, `x"... and 1980 more`) {
		t.Errorf("%d bytes: %s", len(line), line)
	}
}
