package mosquitto

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestCiphersApplyOrStop(t *testing.T) {
	const secure = "certfile c\nkeyfile k\n"
	for options, want := range map[string]string{
		"ciphers AES128-SHA256\nciphers_tls1.3 TLS_AES_256_GCM_SHA384:TLS_AES_128_CCM_SHA256": "[AES128-SHA256 TLS_AES_256_GCM_SHA384]",
		"ciphers AES128-SHA:AES256-SHA\nlistener 2\n" + secure + "ciphers AES256":             "[AES256-SHA]",
		"ciphers AES128-SHA\nlistener 2\n" + secure + "ciphers AES256":                        "another listener allows none",
		"ciphers AES128-SHA:!KRB5-DES-CBC3-SHA:!EXP-RC4-MD5:!EXP-EDH-RSA-DES-CBC-SHA":         "[AES128-SHA]",
		"ciphers_tls1.3 TLS_AES_512": `"TLS_AES_512" is no cipher suite`,
	} {
		path := filepath.Join(t.TempDir(), "mosquitto.conf")
		if err := os.WriteFile(path, []byte("listener 1\n"+secure+options), 0o600); err != nil {
			t.Fatal(err)
		}
		imported, err := Import(path)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(imported.Config.TLS.CipherSuites)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", options, got, want)
		}
	}
}
