package foreign

import (
	"fmt"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/config"
)

func TestCipherString(t *testing.T) {
	for text, want := range map[string]string{
		"AES128-SHA256:DHE-RSA-AES256-GCM-SHA384:@STRENGTH": "[AES128-SHA256] [DHE-RSA-AES256-GCM-SHA384] <nil>",
		"ECDHE+AESGCM:!ECDSA:!aNULL:-AES128":                "[ECDHE-RSA-AES256-GCM-SHA384] [] <nil>",
		"!ECDHE:HIGH:!SHA:!AESGCM":                          "[AES128-SHA256] [] <nil>",
		"AES128-SHA257":                                     `"AES128-SHA257" is no cipher suite`,
		"HIGH:!AES129":                                      `"AES129" is no cipher suite`,
		"RC4-MD5":                                           "no cipher suite that the broker has",
		"DEFAULT:@SECLEVEL=3":                               "cannot be applied",
	} {
		suites, lacking, err := CipherString(text)
		if got := fmt.Sprint(suites, lacking, err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestListenersShareTheirCommonSuites(t *testing.T) {
	var c config.TLS
	for _, suites := range [][]string{{"AES128-SHA", "AES256-SHA"}, {"TLS_AES_256_GCM_SHA384"}, {"AES256-SHA", "AES128-SHA256"}} {
		if err := Restrict(&c, suites); err != nil {
			t.Fatal(err)
		}
	}
	if got := fmt.Sprint(c.CipherSuites); got != "[AES256-SHA TLS_AES_256_GCM_SHA384]" || Restrict(&c, []string{"AES128-SHA"}) == nil {
		t.Errorf("the suites are %s, and then %s", got, c.CipherSuites)
	}
}
