package message

import "testing"

func TestAStampKeepsItsSender(t *testing.T) {
	for _, want := range []Sender{{}, {ClientID: "c"}, {ClientID: "c", Address: "[::1]:9", Credential: "id", User: "with\x00zero", Time: 1 << 41}} {
		if m := (Message{Publisher: want.Stamp()}); m.Sender() != want || m.ClientID() != want.ClientID {
			t.Errorf("%+v has become %+v", want, m.Sender())
		}
	}
	if got := (&Message{Publisher: "plain"}).Sender(); got != (Sender{ClientID: "plain"}) {
		t.Errorf("a client id has become %+v", got)
	}
}
