package devicepolicy

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

func allow(resources ...string) Statement { return Statement{Actions: Actions, Resources: resources} }

func deny(resources ...string) Statement {
	return Statement{Deny: true, Actions: Actions, Resources: resources}
}

func rightsOf(t *testing.T, l Login, statements ...Statement) *Rights {
	t.Helper()
	if err := Check(statements); err != nil {
		t.Fatal(err)
	}
	return Compile(Bind(statements, &l))
}

func TestAClientIDCannotWidenAPolicy(t *testing.T) {
	for id, want := range map[string]bool{"pump": true, "*": true, "?": true, `\c`: true, "${device}": false, "+": false, "#": false, "a/b": false, "$aws": false} {
		r := rightsOf(t, Login{ClientID: id}, allow("${client}/*"))
		if got := r.Allows(Subscribe, id+"/state", id); got != want || r.Allows(Subscribe, "x/state", id) {
			t.Errorf("client %q may have its own topic: %t, want %t; another's: %t", id, got, want, r.Allows(Subscribe, "x/state", id))
		}
		if rightsOf(t, Login{ClientID: id}, allow("*"), deny("${client}/secret")).Allows(Publish, id+"/secret", id) {
			t.Errorf("client %q escapes a denial", id)
		}
	}
}

func TestVariables(t *testing.T) {
	subject := pkix.Name{Names: []pkix.AttributeTypeAndValue{{Type: []int{2, 5, 4, 3}, Value: "n*"}}}
	l := Login{ClientID: "c", Device: "d", DeviceType: "t", Attributes: map[string]string{"site": "a/b", "any": "#"}, Certificate: &x509.Certificate{Subject: subject}}
	r := rightsOf(t, l, allow("${device}/${device.type}", "${device.attributes.site}", "${device.attributes.any}", "x${device.attributes.none}", "${certificate.subject.commonName}", "${$}${*}"))
	for topic, want := range map[string]bool{"d/t": true, "a/b": true, "#": false, "x": false, "n*": true, "nn": false, "$*": true, "$x": false} {
		if got := r.Allows(Publish, topic, "c"); got != want {
			t.Errorf("%q is allowed: %t", topic, got)
		}
	}
}

func TestDevicesOfAFleetHaveEqualGrants(t *testing.T) {
	grants := func(name string) []byte {
		return Bind([]Statement{allow("things/${device}/${client}")}, &Login{ClientID: name, Device: name})[0].Append(nil)
	}
	if !slices.Equal(grants("a"), grants("b")) {
		t.Errorf("%s differs from %s", grants("a"), grants("b"))
	}
}

func TestConditions(t *testing.T) {
	l := Login{ClientID: "pump-1", Peer: netip.MustParseAddr("10.1.2.3")}
	for _, c := range []struct {
		Condition
		holds bool
	}{
		{Condition{Variable: VariableAddress, Operator: InNetwork, Values: []string{"192.0.2.1", "10.0.0.0/8"}}, true},
		{Condition{Variable: VariableAddress, Operator: InNetwork, Values: []string{"10.0.0.0/8"}, Not: true}, false},
		{Condition{Variable: VariableAttached, Operator: Equals, Values: []string{"true"}}, false},
		{Condition{Variable: VariableClient, Operator: IsLike, Values: []string{"pump-?"}}, true},
		{Condition{Variable: VariableClient, Operator: Equals, Values: []string{"pump-?"}}, false},
		{Condition{Variable: VariableClient, Operator: EqualsIgnoreCase, Values: []string{"PUMP-1"}}, true},
		{Condition{Variable: VariableClient, Operator: Equals, Values: []string{"pump-1${device}"}}, false},
		{Condition{Variable: VariableDevice, Operator: Equals, Values: []string{"x"}, Not: true}, false},
		{Condition{Variable: VariableDevice, Operator: Exists, IfAbsent: true, Not: true}, true},
	} {
		s := allow("*")
		if s.Conditions = []Condition{c.Condition}; rightsOf(t, l, s).Allows(Connect, "x", l.ClientID) != c.holds {
			t.Errorf("%+v holds: %t", c.Condition, !c.holds)
		}
	}
}

func TestWhatIsUnknownIsRefused(t *testing.T) {
	with := func(c Condition) Statement {
		return Statement{Actions: Actions, Resources: []string{"*"}, Conditions: []Condition{c}}
	}
	for _, s := range []Statement{
		{Actions: []Action{"fly"}, Resources: []string{"*"}}, allow(), allow("${weather}"), allow("${certificate.subject.age}"),
		with(Condition{Variable: "weather", Operator: Exists}), with(Condition{Variable: VariableClient, Operator: "rhymes", Values: []string{"x"}}),
		with(Condition{Variable: VariableAddress, Operator: InNetwork, Values: []string{"home"}}), with(Condition{Variable: VariableClient, Operator: Equals}),
	} {
		if Check([]Statement{s}) == nil {
			t.Errorf("%+v is accepted", s)
		}
	}
}

func TestReceivesAll(t *testing.T) {
	r := rightsOf(t, Login{ClientID: "c"}, allow("own/${client}/*", "all*", "one/?"), deny("all/secret/*"))
	for filter, want := range map[string]bool{
		"own/c/+/x": true, "own/c/x/#": true, "own/c/#": false, "own/+/x": false, "all/public/#": true, "all/#": false, "all/+/x": false,
		"one/+": false, "one/a": true, "#": false,
	} {
		if got := r.ReceivesAll(filter, "c"); got != want {
			t.Errorf("all of %q is received: %t", filter, got)
		}
	}
}

func FuzzLike(f *testing.F) {
	for _, c := range [][2]string{{"a*b?c*", "axbbäc"}, {"*", ""}, {"*a", "aa"}, {"a*", "b"}, {`\c`, `\c`}, {"**?", "ä"}, {"", "a"}, {"*ab*ab", "abab"}} {
		f.Add(c[0], c[1])
	}
	f.Fuzz(func(t *testing.T, pattern, subject string) {
		wildcards := strings.NewReplacer(`\\`, `\\`, `\*`, ".*", `\?`, ".")
		want, err := regexp.MatchString("(?s)^"+wildcards.Replace(regexp.QuoteMeta(pattern))+"$", subject)
		if got := Like(pattern, subject); err == nil && utf8.ValidString(subject) && got != want {
			t.Errorf("%q is like %q: %t", subject, pattern, got)
		}
	})
}
