package atom

import (
	"bytes"
	"log/slog"
	"os"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/turnstone-mq/turnstone/broker/internal/protocol/namespace"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/must"
)

// sample returns the file in testdata after some replacements.
func sample(oldnew ...string) string {
	return strings.NewReplacer(oldnew...).Replace(string(must.Get(os.ReadFile("testdata/Config.json"))))
}

func parse(text string) (*Config, *bytes.Buffer, error) {
	log := new(bytes.Buffer)
	c, err := ParseConfig("Config.json", []byte(text), slog.New(slog.NewTextHandler(log, nil)))
	return c, log, err
}

func TestConfigAsPeopleSaveIt(t *testing.T) {
	definitions := func(text string) (all []namespace.Definition) {
		c, log, err := parse(text)
		if err != nil || log.Len() > 0 {
			t.Fatal(err, log)
		}
		for _, e := range c.entities {
			all = append(all, e.Definition)
		}
		return all
	}
	wide := []byte("\xff\xfe")
	for _, unit := range utf16.Encode([]rune(sample())) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	for name, text := range map[string]string{
		"BOM and CRLF":    "\ufeff" + sample("\n", "\r\n"),
		"UTF-16":          string(wide),
		"comments":        sample(`"Queues"`, `/* "a", // */ "Queues"`) + "// end",
		"trailing commas": sample("3}", "3,}", "true}}\n", "true},}, // last\n"),
		"case":            sample(`"Name"`, `"name"`, "LockDuration", "lockduration", "UserConfig", "USERCONFIG", `"Sql"`, `"SQL"`),
		"texts and nulls": sample("true", `"True"`, `Count": 3`, `Count": "3"`, `"all"`, `"all", "Rules": null, "Properties": null`),
	} {
		if !reflect.DeepEqual(definitions(text), definitions(sample())) {
			t.Errorf("%s: %+v", name, definitions(text))
		}
	}
}

func TestConfigErrors(t *testing.T) {
	for _, c := range [][3]string{
		{`"jobs",`, `"jobs"`, "Config.json:9:27: invalid character"},
		{"PT30S", "30", `Config.json:9:43: queue "jobs": LockDuration must be a duration`},
		{"PT30S", "PT1H", `Config.json:9:11: queue "jobs": LockDuration must be positive`},
		{`"jobs"`, `"SHOP"`, "Config.json:12:11: topic \"Shop\": another entity has this name"},
		{`"Name": "all"`, "", "Config.json:16:15: the subscription has no Name"},
		{`"Sql"`, `"Regex"`, "Config.json:21:50: subscription \"Shop/Subscriptions/some\": the FilterType"},
		{"url LIKE", "url LIKE LIKE", "Config.json:21:19:"},
		{`"web"`, `"RED"`, "another rule"},
		{`"MaxDeliveryCount": 3`, `"MaxDeliveryCount": 3, "maxDeliveryCount": 4`, "twice"},
		{`"Subscriptions": [`, `"Subscriptions": [1,`, "must be an object"},
		{"ü", "\xfc", "Config.json:20:113: byte 0xFC is not UTF-8"},
		{"// A", "/* A", "Config.json:2:5: the file was cut off"},
		{"UserConfig", "Config", "no UserConfig.Namespaces"},
		{`"Namespaces": [`, `"Namespaces": [{},`, "only one namespace"},
	} {
		if _, _, err := parse(sample(c[0], c[1])); err == nil || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("%s: %v", c[1], err)
		}
	}
}

func TestConfigAtEveryStart(t *testing.T) {
	b := start(t)
	apply := func(oldnew ...string) string {
		t.Helper()
		c, log, err := parse(sample(oldnew...))
		if err == nil {
			err = c.Apply(t.Context(), b.ns)
		}
		if err != nil {
			return err.Error()
		}
		return log.String()
	}
	const rules = "GET /shop/Subscriptions/some/Rules"
	apply()
	b.stored(object.KindQueue, "intake", `"x-forward-routing-key":"Shop/$Inbox"`, `"x-delivery-limit":2`)
	b.expect(rules, "", 200, ">grün<", `"d6p1:int"`, "'http://%,}'", "SET a = 1", "!$Default")
	jobs, revision := b.ns.Host.Queues.Lookup("jobs"), b.ns.Hub.Catalog().Revision()
	if apply(); b.ns.Hub.Catalog().Revision() != revision {
		t.Error("the same file changes the catalogue")
	}

	b.expect("PUT /shop/Subscriptions/some/Rules/added", body("Rule"), 201)
	b.expect("UPDATE /jobs", body("Queue", "UserMetadata", "kept", "AuthorizationRules", keyWith("Send")), 200)
	log := apply("PT30S", "PT40S", `"RequiresSession": true`, `"LockDurration": 1`, `"web"`, `"net"`, "grün", "blau", "PT20S", "PT21S")
	b.contains("log", log, "key=LockDurration", "RequiresSession")
	b.expect("GET /jobs", "", 200, ">PT40S<", "<RequiresSession>true", ">kept<", testKey)
	b.expect(rules, "", 200, ">blau<", ">net<", ">added<", "!>web<", "!$Default")
	b.stored(object.KindQueue, "Shop/$Inbox", "21000")
	if b.ns.Host.Queues.Lookup("jobs") != jobs {
		t.Error("the queue was created again")
	}
	apply(`"Rules"`, `"NoRules"`)
	b.expect(rules, "", 200, ">added<", "$Default", "!>red<")
	b.contains("error", apply(`"ForwardTo": "Shop"`, `"ForwardTo": "shops"`), `Config.json:8:11: queue "intake": ForwardTo: there is no queue or topic 'shops'`)
}

func FuzzParseConfig(f *testing.F) {
	f.Add(sample())
	f.Fuzz(func(t *testing.T, text string) {
		if _, _, err := parse(text); err != nil && !strings.HasPrefix(err.Error(), "Config.json:") {
			t.Errorf("the error has no place: %v", err)
		}
	})
}
