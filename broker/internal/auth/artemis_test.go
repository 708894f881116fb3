package auth

import "testing"

func TestHashOfArtemis(t *testing.T) {
	const ofPassword = "4096:73616C74:4B007901B765489ABEAD49D926F721D065A429C1" // RFC 6070
	stored, err := ImportArtemisHash(ofPassword)
	if err != nil {
		t.Fatal(err)
	}
	for password, want := range map[string]bool{"password": true, "Password": false, "password\x00": false, "": false} {
		if got := Verify(stored, password); got != want {
			t.Errorf("Verify(%q) = %v, want %v", password, got, want)
		}
	}
	for _, hash := range []string{"", "-41e444c3ed07d6dd", "1024:00:00", "0" + ofPassword[4:], "9999999" + ofPassword[4:], ofPassword + "0"} {
		if _, err := ImportArtemisHash(hash); err == nil {
			t.Errorf("%q is accepted", hash)
		}
	}
}
