package template

import (
	"encoding/json"
	"net/url"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func fill(text string, syntax Syntax, topic, payload string) (string, error) {
	t, err := Parse(text, syntax, map[string]string{"s": "T0/B 1"})
	if err != nil {
		return "", err
	}
	m := &message.Message{Encoding: message.MQTT, Key: topic, QoS: 1, Publisher: "c1"}
	out, err := t.Append(nil, &Input{Message: m, Payload: []byte(payload), Time: 5, Header: func(*message.Message, string) []byte { return nil }}, 500)
	return string(out), err
}

func TestValuesAreEscapedForTheirPlace(t *testing.T) {
	for _, c := range []struct {
		syntax              Syntax
		text, payload, want string // an error begins with "!"
	}{
		{Text, "$$ $${topic} $x ${topic.2} ${topic.9}${routingKey} ${clientId} ${payloadBase64}", "x", "$ ${topic} $x b a.b c1 eA=="},
		{URL, "https://h/é ${topic}/${secret.s}?q=${payload}", "&a=#", "https://h/%C3%A9%20a%2Fb/T0/B%201?q=%26a%3D%23"},
		{URL, "https://h/a/${payload}", "..", "!segment"},
		{URL, "https://h/a/.${payload}", ".", "!segment"},
		{URL, "https://h/a/${payload}", "x/../../y", "!segment"},
		{URL, "https://h/a/${payload}/b", "", "!no value"},
		{URL, "https://h${topic}/", "", "!path and the query"},
		{URL, "https://h:${qos}/", "", "!path and the query"},
		{Header, "v ${payload}", "a\r\nB: c", "v a  B: c"},
		{Header, "a\nb", "", "!line breaks"},
		{Form, "a=${payload}", "1&b=2 ", "a=1%26b%3D2%20"},
		{XML, "<a>${payload}</a>", "<&", "<a>&#x3C;&#x26;</a>"},
		{JSON, `{"a":"\"${payload}","b":${payload}}`, "\",\n\xff", `{"a":"\"\",\u000A�","b":"\",\u000A�"}`},
		{JSON, `[${payload},${qos},${timestamp},${topic},${header.x}]`, `{"a":1}`, `[{"a":1},1,5,"a/b",null]`},
		{JSON, `[${payload.a.1.b},"${payload.a.1.b}",${payload.a.0},${payload.x.y}]`, `{"x":1, "a":[ 1e3,{"b": "\""}]}`, `["\"","\"",1e3,null]`},
		{JSON, `"\${payload}"`, "", "!not JSON"},
		{JSON, `{${topic}:1}`, "", "!not JSON"},
		{Topic, "${topic}/x/${payload}", "1/2", "a/b/x/1/2"},
		{Topic, "$aws/${payload}/x", "$1", "$aws/$1/x"},
		{Topic, "$$aws/${payload}", "1", "$aws/1"},
		{Topic, "x/${payload}/y", "1/2", "!slash"},
		{Topic, "x/${payload}${qos}", "1/2", "!slash"},
		{Topic, "x/${payload}", "+", "!without +"},
		{Topic, "x/${payload}", "a#", "!without +"},
		{Topic, "x/${payload}", "a\x00", "!without +"},
		{Topic, "x/${payload}", "\xff", "!UTF-8"},
		{Topic, "${payload}/x", "$SYS", "!begin with $"},
		{Topic, "${header.x}${payload}", "$SYS/x", "!begin with $"},
		{Topic, "${payload}$SYS", "", "!begin with $"},
		{Topic, "${payload}", "", "!empty"},
		{Topic, "a/+/${payload}", "x", "!without +"},
		{Topic, "", "", "!not empty"},
		{Text, "${payload}${payload}", strings.Repeat("x", 251), "!more than 500"},
		{Text, "${topic", "", "!closing brace"},
		{Text, "${topic.0}", "", "!from 1"},
		{Text, "${secret.x}", "", "!not among"},
		{Text, "ab${nothing}", "", "!byte 3 is unknown"},
	} {
		got, err := fill(c.text, c.syntax, "a/b", c.payload)
		if want, fails := strings.CutPrefix(c.want, "!"); fails != (err != nil) || fails && !strings.Contains(err.Error(), want) || !fails && got != want {
			t.Errorf("%s: got %s, %v; want %s", c.text, got, err, c.want)
		}
	}
}

func TestSyntaxOfPayloads(t *testing.T) {
	for text, want := range map[string]Syntax{
		`{"a": ${x}, "b": "${y}!"}`: JSON, ` [${.}]`: JSON, `{}`: JSON, `{"a": "${get({"}": 1}, '}')}"}`: JSON,
		`${.}`: Text, `"${x}"`: Text, `{a: ${x}}`: Text, `[${x}] and more`: Text, `{"a": ${x`: Text, ``: Text,
	} {
		if got := SyntaxOf(text); got != want {
			t.Errorf("%s has the syntax %d, want %d", text, got, want)
		}
	}
}

func TestWebhookSettingsAreChecked(t *testing.T) {
	type names = map[string]string
	for want, settings := range map[string]object.LinkWebhook{
		"not the name":  {Headers: names{"a b": ""}},
		"itself":        {Headers: names{"HOST": ""}},
		"twice":         {Headers: names{"a": "", "A": ""}},
		"http.secrets":  {Secrets: names{"a}": ""}},
		"Base64":        {SigningKey: "whsec_!"},
		"JSON unless":   {Body: "a ${topic}"},
		"JSON array":    {BatchSize: 2, Headers: names{"content-type": "text/plain"}},
		"must not have": {Body: "1", Headers: names{"Content-Type": "${header.t}"}},
	} {
		if _, err := ParseWebhook(&object.LinkEnd{HTTP: settings}, Parse); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// A message changes no structure of the text that a template has.
func FuzzTextStaysText(f *testing.F) {
	f.Add(`{"a":"\\${topic}","b":[${payload},${payload.a.0}]}`, `"\`, `{"a":["\u0000"]}`)
	f.Add("/a/${topic}/%41${topic.1}?b=${payload}&c", "?/#", "&\r\n")
	f.Fuzz(func(t *testing.T, text, topic, payload string) {
		if got, err := fill(text, JSON, topic, payload); err == nil && !json.Valid([]byte(got)) {
			t.Errorf("%q is not JSON", got)
		}
		if got, err := fill(text, Header, topic, payload); err == nil && strings.ContainsFunc(got, isControl) {
			t.Errorf("%q is not a header", got)
		}
		got, err := fill("https://h/"+text, URL, topic, payload)
		harmless, errHarmless := fill("https://h/"+text, URL, "x", "x")
		if err != nil || errHarmless != nil {
			return
		}
		u, err := url.Parse(got)
		if err != nil || u.Host != "h" || u.Fragment != "" {
			t.Fatalf("%q: %v", got, err)
		}
		for _, sign := range "/?&=" {
			if strings.Count(u.RequestURI(), string(sign)) != strings.Count(harmless, string(sign))-strings.Count("https://h", string(sign)) {
				t.Errorf("%q has another structure than %q", u.RequestURI(), harmless)
			}
		}
	})
}
