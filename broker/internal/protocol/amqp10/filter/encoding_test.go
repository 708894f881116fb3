package filter

import (
	"bytes"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/address"
)

const ownConnection = 1<<40 | 7

// entry returns the entry of a source's filters with a value that is described by a symbol.
func entry(symbol string, value []byte) frame.Map {
	return append(frame.AppendSymbol(append(frame.AppendSymbol(nil, symbol), 0), symbol), value...)
}

func pair(key, value string) frame.Map {
	return frame.AppendString(frame.AppendSymbol(nil, key), value)
}

// examples has filters with the items of exampleItems that they match.
var examples = func() map[string]example {
	selector := func(text string) frame.Map { return entry(selectorSymbol, frame.AppendString(nil, text)) }
	noLocal := entry("apache.org:no-local-filter:list", frame.AppendMap(nil, nil))
	binding := entry("apache.org:legacy-amqp-topic-binding:string", frame.AppendString(nil, "a.*"))
	color := entry("amqp:application-properties-filter", frame.AppendMap(nil, pair("color", "&p:re")))
	subject := entry("amqp:properties-filter", frame.AppendMap(nil, pair("subject", "paint")))
	all := bytes.Join([][]byte{noLocal, binding, color, selector("color LIKE '%d'"), entry("unknown", frame.AppendBool(nil, true))}, nil)
	return map[string]example{
		"selector":               {selector("color = 'blue'"), address.Queue, "-x--"},
		"selector of the item":   {selector("JMSXDeliveryCount > 1"), address.Queue, "--x-"},
		"application properties": {color, address.Queue, "x-x-"},
		"properties":             {subject, address.Queue, "xx--"},
		"no-local":               {noLocal, address.Exchange, "-xxx"},
		"no-local on a queue":    {noLocal, address.Queue, "xxxx"},
		"all":                    {all, address.Exchange, "--x-"},
		"all on a queue":         {all, address.Queue, "x-x-"},
	}
}()

type example struct {
	filters frame.Map
	kind    address.Kind
	matches string
}

func (x example) compile(t testing.TB) *Set {
	inForce, fs, err := Compile(x.filters)
	if err != nil {
		t.Fatal(err)
	}
	fs.Restrict(&frame.Source{Filter: inForce}, x.kind, false, ownConnection)
	return fs
}

func exampleItems() []queue.Item {
	painted := func(subject, color string, origin uint64) *message.Message {
		sections := (&frame.Properties{Subject: []byte(subject)}).Append(nil)
		sections = frame.AppendMapSection(sections, frame.CodeApplicationProperties, frame.AppendString(frame.AppendString(nil, "color"), color))
		return &message.Message{Encoding: message.AMQP10, Properties: sections, Origin: origin}
	}
	return []queue.Item{
		{Message: painted("paint", "red", ownConnection)},
		{Message: painted("paint", "blue", 7)},
		{Message: painted("other", "red", 0), Count: 1},
		{Message: &message.Message{Encoding: message.MQTT, Key: "a/b"}},
	}
}

// matches has an x for each of exampleItems that a set matches.
func matches(fs *Set) (marks string) {
	for _, it := range exampleItems() {
		if matches, _ := fs.Matches(&it); matches {
			marks += "x"
		} else {
			marks += "-"
		}
	}
	return marks
}

func TestDecodedSetMatchesTheSameMessages(t *testing.T) {
	for name, x := range examples {
		own := x.compile(t)
		encoded := own.Append(nil)
		decoded, err := Decode(encoded)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		for n := range encoded {
			if _, err := Decode(encoded[:n]); err == nil {
				t.Errorf("%s: the first %d bytes were decoded", name, n)
			}
		}
		clear(encoded)
		if matches(own) != x.matches || matches(decoded) != x.matches {
			t.Errorf("%s: the set matches %s and its copy %s, want %s", name, matches(own), matches(decoded), x.matches)
		}
	}
}

func FuzzDecode(f *testing.F) {
	for _, x := range examples {
		f.Add(x.compile(f).Append(nil))
	}
	f.Fuzz(func(t *testing.T, src []byte) {
		fs, err := Decode(src)
		if err != nil {
			return
		}
		if again, err := Decode(fs.Append(nil)); err != nil || matches(again) != matches(fs) {
			t.Errorf("the set that was encoded again differs: %v", err)
		}
	})
}
