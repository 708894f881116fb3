package message

import (
	"strconv"
	"strings"
)

// A Sender describes a message's publisher and its time. Most messages have only the client id. Messages for a rule or a trace have a stamp
// as their Publisher, which is the client id and then the other fields, each behind a zero byte. No client id has that byte.
type Sender struct {
	ClientID   string
	Address    string // host:port
	Credential string // the ID of a device's credential
	User       string
	Time       int64 // in milliseconds since 1970; zero if unknown
}

const stampSeparator = "\x00"

// Stamp returns the sender in the form of Message.Publisher.
func (s *Sender) Stamp() string {
	return strings.Join([]string{s.ClientID, strconv.FormatInt(s.Time, 36), s.Address, s.Credential, s.User}, stampSeparator)
}

// ClientID returns the MQTT client id of the message's publisher; empty for AMQP.
func (m *Message) ClientID() string {
	id, _, _ := strings.Cut(m.Publisher, stampSeparator)
	return id
}

// Sender returns what is known of the message's publisher.
func (m *Message) Sender() (s Sender) {
	var time string
	rest := m.Publisher
	for _, field := range [...]*string{&s.ClientID, &time, &s.Address, &s.Credential} {
		*field, rest, _ = strings.Cut(rest, stampSeparator)
	}
	if s.User = rest; time != "" {
		s.Time, _ = strconv.ParseInt(time, 36, 64) // zero for a damaged one
	}
	return s
}
