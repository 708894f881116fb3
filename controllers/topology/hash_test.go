package topology

import (
	"encoding/base64"
	"testing"
)

func TestBareHashesOfRabbitMQAreNamed(t *testing.T) {
	short, long := base64.StdEncoding.EncodeToString(make([]byte, 36)), base64.StdEncoding.EncodeToString(make([]byte, 68))
	for hash, want := range map[string]string{
		short: "$rabbit-sha256$" + short, long + "\n": "$rabbit-sha512$" + long, "$rabbit-sha512$" + long: "$rabbit-sha512$" + long, "": "", "text": "text",
	} {
		if got := namedHash(hash); got != want {
			t.Errorf("%q becomes %q, wanted %q", hash, got, want)
		}
	}
}
