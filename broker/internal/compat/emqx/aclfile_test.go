package emqx

import (
	"fmt"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/object"
)

func TestACLFilesKeepTheirOrder(t *testing.T) {
	const usual = `%% comment
		{allow, {username, {re, "^ann$"}}, subscribe, ["$SYS/#"]}.
		{allow, {ipaddr, "127.0.0.1"}, all, ["$SYS/#", "#"]}.
		{deny, all, subscribe, ["$SYS/#", {eq, "#"}]}.
		{allow, all}.`
	for text, want := range map[string]string{
		usual: "allow subscribe $SYS/#;deny subscribe $SYS/#;deny subscribe eq #;allow all #;",
		`{deny, all, all, ["a/#"]}. {allow, {user, "ann"}, all, [{eq, "a/+"}, "b/${clientid}"]}.`: "deny all a/#;allow all b/${clientid};",
		`{deny, {ipaddr, "127.0.0.1"}, all, ["#"]}.`:                                              "rule 1: Turnstone does not support this condition",
		`{allow, all, {publish, [{qos, 1}]}, ["#"]}.`:                                             "some QoS",
		`{deny, all, all, ["${zone}"]}.`:                                                          "the placeholders are",
		`{deny, {user, "ann"}, all, ["${clientid}/#", {eq, "a/+"}]}.`:                             "deny all ${clientid}/#;deny subscribe eq a/+;",
		`{deny, all}. {allow, {user, "ann"}, all, [{eq, "$a/+"}]}.`:                               "deny all #;",
		`{deny, {user, "ann"}, all, ["a"]}. {allow, {security_profile, legacy}}.`:                 "deny all a;",
		`{deny, all}`: `line 1: want "."`,
	} {
		byUser, err := readACLFile(text)
		got := fmt.Sprint(err)
		topics, _ := translateRules(byUser["ann"])
		if err == nil {
			got = ""
			for _, a := range showAccessRules(object.RoleSpec{Topics: topics}) {
				got += a.Permission + " " + a.Action + " " + a.Topic + ";"
			}
		}
		if got != want && (err == nil || !strings.Contains(got, want)) {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestDenialOfAllCoversSystemTopics(t *testing.T) {
	byUser, err := readACLFile(`{deny, {user, "ann"}, all, all}. {deny, all}.`)
	topics, _ := translateRules(byUser["ann"])
	if err != nil || len(topics) != 2 || topics[0].Match != object.MatchCovering || topics[1].Match != object.MatchCovering {
		t.Errorf("the rules are %v, and the error is %v", topics, err)
	}
}
