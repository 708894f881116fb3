package command

import (
	"bytes"
	"errors"
	"reflect"
	"testing"
	"unicode/utf8"
)

type fields interface {
	Decode([]byte, Version) error
	Append([]byte, Version) []byte
}

// empty returns a value for the fields of a type; nil if it has none.
func empty(t Type) fields {
	if t.IsMessage() {
		return &Message{Type: t}
	}
	return map[Type]fields{
		TypeConnectionInfo: new(ConnectionInfo), TypeRemoveInfo: new(RemoveInfo), TypeDestinationInfo: new(DestinationInfo),
		TypeTransactionInfo: new(TransactionInfo), TypeResponse: new(Response), TypeExceptionResponse: new(Response),
		TypeConsumerInfo: new(ConsumerInfo), TypeConsumerControl: new(ConsumerControl), TypeMessagePull: new(MessagePull),
		TypeMessageAck: new(MessageAck), TypeRemoveSubscriptionInfo: new(RemoveSubscriptionInfo), TypeProducerInfo: new(ProducerInfo),
		TypeMessageDispatch: new(Dispatch),
	}[t]
}

func samples() []fields {
	b := func(s string) []byte { return []byte(s) }
	connection, queue := ID{Type: TypeConnectionID, Connection: b("ID:c")}, Destination{TypeQueue, b("q")}
	consumer, producer := ID{TypeConsumerID, b("ID:c"), 1, 2}, ID{TypeProducerID, b("ID:c"), 3, 4}
	id, local := MessageID{Producer: producer, Sequence: 5, BrokerSequence: 6}, TransactionID{TypeLocalTransactionID, 7}
	m := Message{
		Type: TypeTextMessage, Destination: queue, Transaction: local, OriginalDestination: Destination{TypeTopic, b("t")}, ID: id, Group: b("g"),
		GroupSequence: -1, CorrelationID: b(""), Persistent: true, Expiration: 8, Priority: 9, ReplyTo: Destination{TypeTemporaryQueue, b("r")},
		Timestamp: 10, Subject: b("s"), Content: b("content"), Properties: b("p"), Compressed: true, Redeliveries: 11, UserID: b("u"),
		Advisory: &DestinationInfo{Destination: queue, Remove: true},
	}
	return []fields{
		&ConnectionInfo{connection, b("client"), b("secret"), b("user"), true, true}, &RemoveInfo{consumer, -1}, &DestinationInfo{connection, queue, true},
		&TransactionInfo{local, Commit}, &TransactionInfo{TransactionID{Type: TypeXATransactionID}, Begin}, &Response{Command: 1},
		&Response{2, Exception{b("class"), b("text")}}, &ConsumerInfo{consumer, true, queue, 1000, b("a = 1"), b("name"), true, true, true, true, 3},
		&ConsumerControl{true, consumer, 1}, &MessagePull{consumer, -1}, &MessageAck{local, consumer, Poison, id, id, 2, Exception{}},
		&RemoveSubscriptionInfo{b("name")}, &ProducerInfo{producer, queue, 1024}, &m, &Dispatch{Consumer: consumer, Message: m}, &Dispatch{Consumer: consumer},
	}
}

func decode(frame []byte, v Version) (fields, error) {
	c, n, err := Read(frame, len(frame))
	f := empty(c.Type)
	if err != nil || n == 0 || f == nil {
		return nil, errors.Join(err, errors.New("no command with fields"))
	}
	return f, f.Decode(c.Fields, v)
}

func TestCommandsOfAllVersions(t *testing.T) {
	for v := OldestVersion; v <= NewestVersion; v++ {
		for _, want := range samples() {
			if got, err := decode(want.Append(nil, v), v); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("version %d: got %+v, %v; want %+v", v, got, err, want)
			}
		}
	}
}

func TestReadBelievesNoSize(t *testing.T) {
	if _, _, err := Read([]byte{0xff, 0xff, 0xff, 0xff}, 1<<20); !errors.Is(err, ErrTooLarge) {
		t.Errorf("got %v for a frame of 4 GiB", err)
	}
	r := NewValues([]byte{0x7f, 0xff, 0xff, 0xff})
	if n := r.Count(); n != 0 || !errors.Is(r.Err(), ErrMalformed) {
		t.Errorf("got %d entries, %v, in no bytes", n, r.Err())
	}
}

func TestMessageIDAsText(t *testing.T) {
	for text, native := range map[string]bool{"ID:h-1-2-3:1:2:3:4": true, "ID::0:0:0": true, "ID:h:1:2": false, "h:1:2:3": false, "ID:h:01:2:3": false, "ID:h:1:-2:3": false, "": false} {
		id, ok := ParseMessageID([]byte(text))
		if ok != native || ok && string(id.AppendText(nil)) != text {
			t.Errorf("%q: got %q, %v", text, id.AppendText(nil), ok)
		}
	}
}

func TestModifiedUTF8(t *testing.T) {
	const plain, modified = "a\x00é€😀", "a\xc0\x80é€\xed\xa0\xbd\xed\xb8\x80"
	if got := Modified([]byte(plain + "\xff")); string(got) != modified+"?" {
		t.Errorf("Modified: got %q", got)
	}
	if got := UTF8([]byte(modified + "😀\xed\xa0\xbd\xff")); string(got) != plain+"😀\ufffd?" {
		t.Errorf("UTF8: got %q", got)
	}
}

// FuzzDecode checks that a command which can be read is the same after it is written again.
func FuzzDecode(f *testing.F) {
	for _, s := range samples() {
		f.Add(s.Append(nil, NewestVersion), uint8(NewestVersion))
	}
	f.Add((&WireFormatInfo{Version: NewestVersion}).Append(nil), uint8(0))
	f.Fuzz(func(t *testing.T, frame []byte, version uint8) {
		v := min(max(Version(version), OldestVersion), NewestVersion)
		if c, n, _ := Read(frame, len(frame)); n > 0 {
			new(WireFormatInfo).Decode(c.Fields, v) //nolint:errcheck // it must only return
		}
		first, err := decode(frame, v)
		if err != nil {
			return
		}
		once := first.Append(nil, v)
		if second, err := decode(once, v); err != nil || !bytes.Equal(second.Append(nil, v), once) {
			t.Fatalf("%+v became %+v, %v", first, second, err)
		}
	})
}

// FuzzText checks that any bytes become valid strings in both directions, and that valid ones come back.
func FuzzText(f *testing.F) {
	f.Add([]byte("a\x00😀\xed\xa0\xbd\xc0\x80"))
	f.Fuzz(func(t *testing.T, text []byte) {
		plain := UTF8(text)
		if !utf8.Valid(plain) || len(plain) > len(text) || !bytes.Equal(UTF8(Modified(plain)), plain) {
			t.Fatalf("%q became %q and then %q", text, plain, UTF8(Modified(plain)))
		}
	})
}
