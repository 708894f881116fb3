package auth

import "testing"

// TestImportedHashes verifies hashes in the forms of RabbitMQ's definitions and of mosquitto_passwd.
func TestImportedHashes(t *testing.T) {
	for name, hash := range map[string]string{
		"RabbitMQ, MD5":      "$rabbit-md5$kI3GCjp/4GmDJUepnA1+aCzaba4=",
		"RabbitMQ, SHA-256":  "$rabbit-sha256$kI3GCqG+cq65rBQ9tiUUCREygKhmilKrZEWKSz+H0FJ1fk4/",
		"RabbitMQ, SHA-512":  "$rabbit-sha512$kI3GCsQumTxCJVLTejkIVfRZuZl3yfDkqms0Jb0+jaFpFJlTEHTb/NPoMa7RZHea1PGLSu+kWnrWrtxxy0HSg2V/daY=",
		"Mosquitto, SHA-512": "$mosquitto$6$yuZETi3Yac25r8Vj$tZ9WHAdYfxFQl5UYafBCyBF65Q8Emlta0pXDEoN0VvF9ccOYbL1gehH7vJ819/2mIzovXbHbL6+WrALZa0bVTA==",
		"Mosquitto, PBKDF2":  "$mosquitto$7$101$9QJUD2T1mWeDi6vS$yvdWnRCVSsOE7T+KsPRr4CJ6IwtE8iP1cMUCe7yBw+P95uDc2ydyU58ew2goFRBK3/fnSwwLtXIp7CndWXIcdQ==",
	} {
		if !Verify(hash, "secret") {
			t.Errorf("%s: the right password is refused", name)
		}
		if Verify(hash, "Secret") || Verify(hash, "") || Verify(hash, "secret\x00") {
			t.Errorf("%s: a wrong password is accepted", name)
		}
	}
}

// TestNoLoginWithoutAPassword: RabbitMQ refuses the empty password, also of a user whose hash is of it.
func TestNoLoginWithoutAPassword(t *testing.T) {
	if Verify("$rabbit-sha256$c2FsdGNHmtaaCQslgnfsj7pvmUGaL/skiYFRBlfJRMzRFI6X", "") {
		t.Error("the empty password is right")
	}
}

func TestDamagedHashes(t *testing.T) {
	for _, hash := range []string{
		"$rabbit-md5$", "$rabbit-sha256$kI3GCg==", "$rabbit-sha256$!", "$mosquitto$", "$mosquitto$6$$", "$mosquitto$6$YQ==$YQ==", "$mosquitto$7$0$YQ==$YQ==",
		"$mosquitto$7$999999999999$9QJUD2T1mWeDi6vS$yvdWnRCVSsOE7T+KsPRr4CJ6IwtE8iP1cMUCe7yBw+P95uDc2ydyU58ew2goFRBK3/fnSwwLtXIp7CndWXIcdQ==", "$mosquitto$8$YQ==$YQ==",
	} {
		if Verify(hash, "") || Verify(hash, "a") {
			t.Errorf("%s is a hash of any password", hash)
		}
	}
}
