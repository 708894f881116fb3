package endpoint

import "bytes"

// The first bytes of protocols that clients speak to the port of another one.
var foreign = []struct {
	name   string
	begins []string
}{
	{"TLS", []string{"\x16\x03"}}, // a record with a handshake, of any version
	{"AMQP", []string{"AMQP"}},
	{"HTTP", []string{"GET ", "HEAD ", "POST ", "PUT ", "DELETE ", "OPTIONS ", "PRI "}},
	{"the PROXY protocol", []string{"PROXY ", "\r\n\r\n\x00\r\nQUIT\n"}},
}

// Foreign names the protocol that a connection's first bytes belong to, so that the log distinguishes a client with the
// wrong port from a faulty one. It is empty when they identify none, as those of MQTT, which are few.
func Foreign(first []byte) string {
	for _, f := range foreign {
		for _, b := range f.begins {
			if bytes.HasPrefix(first, []byte(b)) {
				return f.name
			}
		}
	}
	return ""
}
