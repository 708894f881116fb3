package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestKeysWithoutEffectAreErrors(t *testing.T) {
	const source = "auth: {sources: [{name: idp, token: {issuer: 'https://idp.test', audiences: [broker]}}], "
	for text, want := range map[string]string{
		"audit: {stdout: true, categories: [changes]}":                      "<nil>",
		"audit: {stdout: true, directory: d}":                               "not both",
		"audit: {stdout: true, oldFiles: 2}":                                "need audit.directory",
		"audit: {directory: d, categories: [all]}":                          "is not one of",
		"audit: {unknownNames: true}":                                       "category refusals",
		"auth: {flapping: {banSeconds: 5}}":                                 "needs maxDisconnects",
		"auth: {pageLogin: {clientID: page}}":                               "is no entry",
		source + "pageLogin: {source: idp, clientID: page}}":                "<nil>",
		source + "pageLogin: {source: idp, clientID: page, idToken: true}}": "token.audiences",
	} {
		c, err := Default().Overlay([]byte(text)) // as the operator applies configuration.additional
		if err != nil || !strings.Contains(fmt.Sprint(c.Validate()), want) {
			t.Errorf("%s: %v, %v", text, err, c.Validate())
		}
	}
}
