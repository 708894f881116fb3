package config

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestLoginSourcesAreValidated(t *testing.T) {
	const token, ldap = "token: {issuer: 'https://a', audiences: [b]", "ldap: {servers: ['ldap://a'], userBase: b"
	for source, want := range map[string]string{
		"name: a, " + token + "}, listeners: [mqtts, 'mqtt://127.0.0.1:1883']": "",
		"name: a, " + ldap + "}, grants: [{match: {group: g}, roles: [r]}]":    "",
		"name: A, internal: {}":                                                       "auth.sources[0].name: must have",
		"name: a, internal: {}}, {name: a, anonymous: {}":                             "auth.sources[1].name: an earlier source",
		"name: a, internal: {}}, {name: b, internal: {}":                              "is internal too",
		"name: a, internal: ":                                                         "write internal: {}",
		"name: a, internal: {}, anonymous: {}":                                        "exactly one of",
		"name: a, internal: {}, virtualHosts: [v]":                                    "permissions and roles decide",
		"name: a, anonymous: {}, grants: [{roles: [r]}]":                              "take no require",
		"name: a, anonymous: {}, listeners: ['mqtt://:1']":                            "neither a scheme",
		"name: a, certificate: {}, cacheSeconds: 5":                                   "sources that ask a server",
		"name: a, certificate: {name: cn}":                                            `"cn" is not subject`,
		"name: a, certificate: {}, require: {group: g}":                               `require: "group" is not one of`,
		"name: a, certificate: {}, grants: [{}]":                                      "neither roles nor tags",
		"name: a, certificate: {}, grants: [{tags: [admin]}]":                         `"admin" is not one of`,
		"name: a, certificate: {}, virtualHosts: [v], grants: [{tags: [monitoring]}]": "cannot give it",
		"name: a, certificate: {}, internalUsers: true, grants: [{roles: [r]}]":       "with internalUsers",
		"name: a, token: {issuer: 'https://a'}":                                       "token.audiences: must name",
		"name: a, token: {anyAudience: true}":                                         "the keys must come from",
		"name: a, token: {issuer: 'http://a', audiences: [b]}":                        "token.allowHTTP",
		"name: a, token: {issuer: joe, audiences: [b], keys: [{file: f}]}":            "",
		"name: a, " + token + ", keys: [{id: k}]}":                                    "either file or secretFile",
		"name: a, " + token + ", algorithms: [none]}":                                 `"none" is not one of`,
		"name: a, " + token + ", tls: {certFile: c}}":                                 "belong together",
		"name: a, " + token + ", secret: s}":                                          `unknown field "secret"`,
		"name: a, ldap: {servers: [a], userBase: b}":                                  "is not ldaps://HOST",
		"name: a, ldap: {servers: ['ldaps://a']}":                                     "ldap.userBase: set it",
		"name: a, " + ldap + ", startTLS: false, tls: {caFile: c}}":                   "would not use it",
		"name: a, " + ldap + ", bindDN: d}":                                           "belong together",
		"name: a, " + ldap + ", userFilter: (uid=x)}":                                 "must have %u",
		"name: a, " + ldap + ", nestedGroups: true}":                                  "ldap.groupBase",
	} {
		if _, err := Parse([]byte("auth: {sources: [{" + source + "}]}")); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", source, err, want)
		}
	}
}

func TestWebServicesAreValidated(t *testing.T) {
	const rabbit, emqx = "rabbitmq: {userURL: 'http://a'", "emqx: {authentication: {url: 'https://a/${clientid}'"
	for settings, want := range map[string]string{
		rabbit + "}":                       "",
		emqx + "}}":                        "",
		"":                                 "either rabbitmq or emqx",
		rabbit + ", topicURL: 'http://a'}": "set all of",
		emqx + ", body: {p: '%P'}}}":       "EMQX 4",
		emqx + "}}, headers: [{name: content-type, value: v}]":     "form: true",
		rabbit + ", method: PUT}":                                  "not post or get",
		rabbit + "}, tls: {caFile: c}":                             "write https",
		rabbit + "}, headers: [{name: a}]":                         "either value or valueFile",
		"rabbitmq: {userURL: 'http://u:p@a'}":                      "no user or password",
		emqx + ", body: {q: '${qos}'}}}":                           "${qos} is not one of",
		emqx + "}, authorization: {url: 'https://a/${password}'}}": "${password} is not one of",
		"emqx: {authentication: {url: 'https://${username}/'}}":    "must be a URL",
		"emqx: {authentication: {url: 'https://a/${password}'}}":   "must name the client",
	} {
		if _, err := Parse([]byte("auth: {sources: [{name: a, http: {" + settings + "}}]}")); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", settings, err, want)
		}
	}
}

func TestManualHasValidLoginSources(t *testing.T) {
	for _, name := range []string{"login-sources.md", "jwt.md"} {
		expectValidExamples(t, "../../docs/security/"+name)
	}
}

func expectValidExamples(t *testing.T, path string) {
	page, err := os.ReadFile(path)
	examples := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllSubmatch(page, -1)
	if err != nil || len(examples) == 0 {
		t.Fatalf("%d examples: %v", len(examples), err)
	}
	for _, example := range examples {
		c, err := Parse(example[1])
		if err != nil {
			t.Fatalf("%s: %v", example[1], err)
		}
		rendered, err := c.Overlay(nil)
		if live, restart := Changed(c, rendered); err != nil || len(live)+len(restart) > 0 {
			t.Errorf("%s changes when it is rendered: %v, %v", example[1], live, err)
		}
	}
}
