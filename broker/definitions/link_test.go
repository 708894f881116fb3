package definitions

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/golden"
	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

// TestLinkOf translates each line of a file that begins with a component, in the virtual host v, and writes the result below it.
func TestLinkOf(t *testing.T) {
	const path = "testdata/links.txt"
	file := testfile.Read(t, path)
	var out bytes.Buffer
	for line := range strings.Lines(string(file)) {
		component, value, _ := strings.Cut(line, " ")
		if component == "" {
			continue
		}
		out.WriteString(line)
		spec, warnings, err := LinkOf(component, "v", []byte(value))
		if strings.Contains(fmt.Sprint(warnings, err), "s3cret") {
			t.Errorf("a password is in %v %v", warnings, err)
		}
		if err != nil {
			fmt.Fprintf(&out, "  refused: %v\n", err)
			continue
		}
		text, _ := json.Marshal(spec)
		fmt.Fprintf(&out, "  %s\n", text)
		for _, w := range warnings {
			fmt.Fprintf(&out, "  warning: %s\n", w)
		}
		if back, exact := ParameterOf("v", spec); !exact {
			t.Errorf("%s comes back as %v", text, back)
		}
	}
	golden.Equal(t, path, out.Bytes())
}

func FuzzLinkOf(f *testing.F) {
	f.Add(`{"src-uri": ["amqps://a:b@c/d?heartbeat=1"], "src-queue": "q", "dest-uri": "amqp://", "src-delete-after": 1}`)
	f.Add(`{"uri": "amqp://a", "expires": 1}`)
	f.Fuzz(func(_ *testing.T, value string) {
		for _, component := range []string{Shovel, Upstream} {
			if spec, _, err := LinkOf(component, "v", []byte(value)); err == nil {
				ParameterOf("v", spec)
			}
		}
	})
}

const (
	aShovel    = `{"component": "shovel", "vhost": "v", "name": "s", "value": {"src-uri": "amqp:///v", "src-queue": "q", "dest-uri": "amqp://u:s3cret@far"}}`
	anUpstream = `{"component": "federation-upstream", "vhost": "v", "name": "up", "value": {"uri": "amqp://far"}}`
	aSet       = `{"component": "federation-upstream-set", "vhost": "v", "name": "east", "value": [{"upstream": "up"}]}`
	aWebhook   = `{"vhost": "v", "name": "hook", "spec": {"user": "ann", "source": {"queue": "q"}, "target": {"urls": ["https://far"], "http": {"signingKey": "k3y"}}}}`
)

// importLinks imports a file into a catalogue, and returns the links and the report as text.
func importLinks(t *testing.T, state *catalog.State, file, vhost string) string {
	t.Helper()
	i := mustImport(t, []byte(file), vhost)
	i.Caller = "zoe"
	i.Keep(append([]object.Object{}, state.List("", "")...), func(string) bool { return false })
	report := mustApply(t, i, state)
	text := fmt.Sprintf("%v %v\n", report.Translated, report.Skipped)
	for _, o := range state.List("", "") {
		text += fmt.Sprintf("%s %s\n", o.Key, o.Spec)
	}
	return text
}

func TestLinksSurviveAnExport(t *testing.T) {
	first := catalog.New()
	importLinks(t, first, `{"vhosts": [{"name": "v"}], "parameters": [`+aSet+`,`+aShovel+`,`+anUpstream+`], "turnstone_links": [`+aWebhook+`]}`, "")
	for from, into := range map[string]string{"": "", "v": "copy"} {
		file := mustExport(t, first.List("", ""), from, "test")
		wantParts(t, string(file), `"shovel"`, `"federation-upstream-set"`, `"turnstone_links"`, "u:s3cret@far")
		second := catalog.New()
		importLinks(t, second, string(file), into)
		before, after := first.List("", object.KindLink), second.List("", object.KindLink)
		if len(before) != 3 || len(after) != 3 {
			t.Fatalf("%d links became %d", len(before), len(after))
		}
		for n := range before {
			if !bytes.Equal(before[n].Spec, after[n].Spec) {
				t.Errorf("%s became %s", before[n].Spec, after[n].Spec)
			}
		}
	}
}

func TestUsersOfLinks(t *testing.T) {
	administrator := func(name, read string) string {
		return fmt.Sprintf(`"users": [{"name": %q, "tags": ["administrator"]}], "permissions": [{"user": %[1]q, "vhost": "v", "configure": ".*", "write": ".*", "read": %q}],`, name, read)
	}
	for users, want := range map[string][]string{
		"":                         {`{"user":"guest"`},
		administrator("ann", ".*"): {`{"user":"ann"`, `acts as the administrator "ann"`},
		administrator("ann", ".*") + administrator("zoe", ".*"): {`{"user":"zoe"`},
		administrator("ann", "^a"):                              {`{"user":"turnstone-links"`, `User "turnstone-links" {}`, `Permission "turnstone-links" in vhost "v"`},
	} {
		wantParts(t, importLinks(t, catalog.New(), `{"vhosts": [{"name": "v"}], `+users+`"parameters": [`+aShovel+`]}`, ""), want...)
	}
}

func TestParametersMeetPresentLinks(t *testing.T) {
	state := catalog.New()
	load := func(parameters ...string) string {
		return importLinks(t, state, `{"vhosts": [{"name": "v"}], "parameters": [`+strings.Join(parameters, ",")+`]}`, "")
	}
	namesake := strings.Replace(aShovel, `"s"`, `"up"`, 1)
	wantParts(t, load(aSet), "there is no such upstream")
	wantParts(t, load(anUpstream, namesake), "the file has a federation-upstream of that name")
	wantParts(t, load(aSet), `"sets":["east"]`)
	wantParts(t, load(anUpstream), `"sets":["east"]`)
	wantParts(t, load(namesake), "that is no shovel", `"mode":"federate"`)
	wantParts(t, load(strings.Replace(aSet, `"up"`, `"up", "max-hops": 2`, 1)), `a set cannot override "max-hops"`)
}
