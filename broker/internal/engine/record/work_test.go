package record

import (
	"encoding/hex"
	"reflect"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
)

func TestRecordsOfWorkQueuesKeepTheirBytes(t *testing.T) {
	for want, rec := range map[string]Record{
		"29 07 02 03 ac02 04 ffffffffffffffff7f":         &SetAside{7, []queue.Aside{{ID: 3, Due: 300}, {ID: 4, Due: queue.Forever}}},
		"2b 07 09 0161 01 0173":                          &GroupState{7, queue.GroupState{Name: "a", Data: []byte("s"), At: 9}},
		"2b 07 09 00 01 00":                              &GroupState{7, queue.GroupState{Data: []byte{}, At: 9}},
		"2b 07 09 0161 00":                               &GroupState{7, queue.GroupState{Name: "a", At: 9}},
		"2c 07 03 01000000000000000000000000000000 ac02": &Seen{7, 3, IDHash{1}, 300},
		"2d 07 ac02":                                     &ForgetSeen{7, 300},
	} {
		if got := hex.EncodeToString(Append(nil, rec)); got != strings.ReplaceAll(want, " ", "") {
			t.Errorf("%+v is written as %s, want %s", rec, got, want)
		}
		var in Reader
		if err := in.Reset(Append(Begin(nil, 1), rec)); err != nil {
			t.Fatal(err)
		}
		if got, err := in.Next(); err != nil || !reflect.DeepEqual(got, rec) {
			t.Errorf("%+v is read as %+v, %v", rec, got, err)
		}
	}
}

func TestDocumentKeepsItsBytes(t *testing.T) {
	rec := &Document{Offset: 9, VirtualHost: "/", Key: "k", Expires: 300, Value: []byte("v")}
	written := Append(nil, rec)
	if got, err := ReadAt(9, written); hex.EncodeToString(written) != "2e012f016bac020176" || err != nil || !reflect.DeepEqual(got, rec) {
		t.Errorf("it is written as %x, and read as %+v, %v", written, got, err)
	}
}

func TestBuryKeepsItsBytes(t *testing.T) {
	written := AppendBury(nil, 7, queue.Forwarded, []queue.Item{{ID: 10}, {ID: 11}})
	want := &Bury{Reason: queue.Forwarded}
	want.Queue, want.Runs = 7, []Run{{First: 10, Last: 11}}
	if got, err := ReadAt(0, written); hex.EncodeToString(written) != "2a0407010a01" || err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v is written as %x, and read as %+v, %v", want, written, got, err)
	}
}
