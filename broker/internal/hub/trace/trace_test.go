package trace

import (
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func TestATraceSelectsByAllItsFields(t *testing.T) {
	pump := message.Sender{ClientID: "pump", User: "plant", Address: "[::ffff:192.0.2.7]:1"}
	for _, c := range []struct {
		spec  object.TraceSpec
		topic string
		want  bool
	}{
		{object.TraceSpec{ClientID: "pump"}, "", true},
		{object.TraceSpec{ClientID: "pump", User: "other"}, "a", false},
		{object.TraceSpec{Network: "192.0.2.0/24"}, "a", true},
		{object.TraceSpec{Network: "192.0.2.8"}, "a", false},
		{object.TraceSpec{Topic: "a/+"}, "a/b", true},
		{object.TraceSpec{Topic: "a/b"}, "a/#", true},
		{object.TraceSpec{Topic: "#"}, "", false},
		{object.TraceSpec{Topic: "a/+", User: "other"}, "a/b", false},
	} {
		var s Set
		c.spec.Until = time.Now().Add(time.Hour)
		if s.Put("t", &c.spec); s.Select(c.topic, message.Sender{}, pump).Any() != c.want {
			t.Errorf("%+v selects %q: want %t", c.spec, c.topic, c.want)
		}
	}
}

func TestATraceRecordsForItsTimeAndKeepsItsRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		spec := object.TraceSpec{Topic: "a", From: time.Now().Add(90 * time.Second), Until: time.Now().Add(210 * time.Second), PayloadBytes: 1}
		s.Put("t", &spec)
		for minute := range 6 {
			s.Select("a", message.Sender{}).Add(object.TracePublished, message.Sender{}, "a", []byte(strconv.Itoa(minute)+" min"), "")
			time.Sleep(time.Minute)
		}
		if s.On() {
			t.Error("the set is on after its trace has ended")
		}
		s.Put("t", &spec)
		var got []string
		for _, r := range s.Read("t", 0).Records {
			got = append(got, string(r.Payload))
		}
		if !slices.Equal(got, []string{"2", "3"}) {
			t.Errorf("the trace has the minutes %v", got)
		}
		if s.Put("t", nil); len(s.Read("t", 0).Records) > 0 {
			t.Error("a deleted trace has records")
		}
	})
}

func TestALogKeepsItsNewestRecords(t *testing.T) {
	const added = 20_000
	var l log
	for n := range added {
		l.add(object.TraceRecord{Size: n})
	}
	next := uint64(added - object.MaxTraceBytes/recordBytes)
	for p := l.read(0); ; p = l.read(next) {
		if p.First != next || p.Records[0].Size != int(next) {
			t.Fatalf("a page begins with record %d as number %d, want %d", p.Records[0].Size, p.First, next)
		}
		if next += uint64(len(p.Records)); !p.More {
			break
		}
	}
	if next != added || len(l.read(next).Records) > 0 {
		t.Errorf("the pages end at %d of %d", next, added)
	}
}
