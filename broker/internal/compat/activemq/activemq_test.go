package activemq

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/turnstone-mq/turnstone/broker/internal/model/reserved"
	"github.com/turnstone-mq/turnstone/internal/testkit/golden"
)

func noEnvironment(string) (string, bool) { return "", false }

// TestImport compares the import of the configurations in testdata with texts beside them.
func TestImport(t *testing.T) {
	for _, path := range []string{"classic/activemq.xml", "jaas/activemq.xml", "artemis/broker.xml", "open/broker.xml"} {
		t.Run(filepath.Dir(path), func(t *testing.T) {
			got := describe(t, filepath.Join("testdata", path))
			if strings.Contains(got, "hidden") || strings.Contains(got, "secret") {
				t.Errorf("a password is in\n%s", got)
			}
			golden.Equal(t, filepath.Join("testdata", filepath.Dir(path), "imported.txt"), []byte(got))
		})
	}
}

var salted = regexp.MustCompile(`\$argon2id\$[^"]+`)

// describe returns the result of an import as text, in which WORD stands for the long expression of a first word that is not reserved.
func describe(t *testing.T, path string) string {
	t.Helper()
	i, err := Import(path, noEnvironment)
	if err != nil {
		return "error: " + err.Error()
	}
	text, err := i.Config.Render()
	if err != nil {
		t.Fatal(err)
	}
	out := string(text)
	for _, o := range i.Objects {
		out += fmt.Sprintf("%s %q %s\n", o.Kind, o.Name, o.Spec)
	}
	for _, s := range i.Translated {
		out += fmt.Sprintf("translated: %s: %s\n", s.What, s.Why)
	}
	for _, s := range i.Skipped {
		out += fmt.Sprintf("not imported: %s: %s\n", s.What, s.Why)
	}
	return strings.ReplaceAll(salted.ReplaceAllString(out, "HASH"), strings.ReplaceAll(wordExcept(reserved.Prefixes), `\`, `\\`), "WORD")
}

// importOf describes the import of a file a.xml with further files, which are pairs of a name and a text.
func importOf(t *testing.T, xml string, files ...string) string {
	t.Helper()
	dir := t.TempDir()
	for pair := range slices.Chunk(append(files, "a.xml", xml), 2) {
		if err := os.WriteFile(filepath.Join(dir, pair[0]), []byte(pair[1]), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return describe(t, filepath.Join(dir, "a.xml"))
}

func TestEncodings(t *testing.T) {
	const xml = "<broker>\n<plugins><jaasAuthenticationPlugin/></plugins>\n<destinations><queue physicalName='Köln'/></destinations><services/></broker>"
	const login = "activemq-domain {\n// one\nPropertiesLoginModule required;\n};"
	convert := func(change func(string) string, declaration string) string {
		return importOf(t, change(declaration+xml), "login.config", change(login), "users.properties", change("# one\njörg=\n"), "groups.properties", change("a=jörg\n"))
	}
	want := convert(strings.Clone, "")
	if !strings.Contains(want, `Queue "Köln"`) || !strings.Contains(want, `User "jörg"`) {
		t.Fatal(want)
	}
	const declared = `<?xml version="1.0" encoding="ISO-8859-1"?>`
	latin1 := func(s string) string { return strings.ReplaceAll(s, "ö", "\xf6") }
	for name, got := range map[string]string{
		"byte-order mark": convert(func(s string) string { return "\ufeff" + s }, ""),
		"CRLF":            convert(func(s string) string { return strings.ReplaceAll(s, "\n", "\r\n") }, ""),
		"CR":              convert(func(s string) string { return strings.ReplaceAll(s, "\n", "\r") }, ""),
		"ASCII":           importOf(t, `<?xml version="1.0" encoding="US-ASCII"?>`+xml, "login.config", login, "users.properties", "jörg=", "groups.properties", "a=jörg"),
		"Latin-1":         importOf(t, latin1(declared+xml), "login.config", login, "users.properties", "j\\u00f6rg=", "groups.properties", "a=jörg"),
		"UTF-16": convert(func(s string) string {
			b, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune("\ufeff"+s)))
			return string(b)
		}, `<?xml version="1.0" encoding="UTF-16"?>`),
	} {
		if got != want {
			t.Errorf("%s:\n%s\nwant\n%s", name, got, want)
		}
	}
	if got := convert(latin1, ""); !strings.Contains(got, "line 3: byte 0xF6 is not UTF-8") {
		t.Errorf("Latin-1 without a declaration: %s", got)
	}
	if got := convert(latin1, declared); !strings.Contains(got, "users.properties: line 2: byte 0xF6 is not UTF-8") {
		t.Errorf("properties in Latin-1: %s", got)
	}
}

func TestFilesThatCannotBeRead(t *testing.T) {
	for xml, want := range map[string]string{
		`<!DOCTYPE a [<!ENTITY e "text">]><broker>&e;</broker>`: "line 1: entities are not read",
		"<broker>\n<plugins>":               "cut off",
		strings.Repeat("<a>", 100):          "nested more than",
		strings.Repeat(" ", maxFileBytes+1): "at most 4 MiB",
		"<beans/>":                          "no element broker or core",
		"":                                  "one root element",
		`<core><xi:include href="a.xml"/></core>`: "includes itself",
	} {
		if got := importOf(t, xml); !strings.HasPrefix(got, "error: ") || !strings.Contains(got, want) {
			t.Errorf("%.60s: %s", xml, got)
		}
	}
}

func TestProperties(t *testing.T) {
	path := filepath.Join(t.TempDir(), "p")
	text := "! no\\\n a = 1 \nb:2\nc 3\nd\\=\\ e==4\nf=5\\\r\n  #6\\\\\ng=\\u00e4\\t😀\\q\nh\nb=7\ri=8\\"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	list, err := readProperties(path)
	var got []string
	for _, p := range list {
		got = append(got, p.key+"|"+p.value)
	}
	if want := []string{"a|1 ", "b|7", "c|3", "d= e|=4", `f|5#6\`, "g|ä\t😀q", "h|", "i|8"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("%q, %v; want %q", got, err, want)
	}
}

func TestPropertiesThatCannotBeRead(t *testing.T) {
	for text, want := range map[string]string{
		`a=\ud83d\ude00`: `beyond \uFFFF`, "a\\\n b=1": "key on one line", "\n" + `a=C:\users`: "four hexadecimal digits",
		"admin\n=s3cret\n": "a line has no key", "admin \\\r\n  = s3cret\r\n": "its = on one line",
	} {
		got := importOf(t, "<core/>", "login.config", "activemq { PropertiesLoginModule required; };", "users.properties", text)
		if !strings.HasPrefix(got, "error: ") || !strings.Contains(got, "users.properties") || !strings.Contains(got, want) || strings.Contains(got, "s3cret") {
			t.Errorf("%q: %s", text, got)
		}
	}
}

// TestUnknownRestrictions: where something may restrict clients in an unknown way, there are no rights and no anonymous clients.
func TestUnknownRestrictions(t *testing.T) {
	const users = `<simpleAuthenticationPlugin anonymousAccessAllowed="true"><users><authenticationUser username="a"/></users></simpleAuthenticationPlugin>`
	const off = "<security-enabled>false</security-enabled>"
	const login = "activemq { PropertiesLoginModule optional; LDAPLoginModule required; GuestLoginModule sufficient; };"
	for _, xml := range []string{
		`<broker><plugins><bean class="Filter"/></plugins></broker>`,
		`<broker plugins="#mine"/>`,
		`<broker><messageAuthorizationPolicy/></broker>`,
		`<broker><plugins><jaasCertificateAuthenticationPlugin/></plugins></broker>`,
		`<broker><plugins><authorizationPlugin><map><authorizationMap/></map></authorizationPlugin></plugins></broker>`,
		`<broker><plugins>` + users + `<authorizationPlugin><map><cachedLDAPAuthorizationMap/></map></authorizationPlugin></plugins></broker>`,
		`<broker><plugins>` + users + users + `</plugins></broker>`,
		`<broker><plugins><jaasAuthenticationPlugin configuration="activemq"/></plugins></broker>`,
		`<broker><plugins><jaasAuthenticationPlugin configuration="missing"/></plugins></broker>`,
		`<core>` + off + `<xi:include href="missing.xml"/></core>`,
		`<core>` + off + `<xi:include href="https://files.invalid/b.xml"/></core>`,
		`<core>` + off + `<broker-plugins><broker-plugin class-name="Filter"/></broker-plugins></core>`,
		`<configuration><jms/><core><security-settings><security-setting match="jms.queue.pay"/></security-settings></core></configuration>`,
		`<core><security-enabled>${SECURITY}</security-enabled></core>`,
	} {
		login := login
		if strings.HasPrefix(xml, "<configuration>") {
			login = "activemq { PropertiesLoginModule required; };"
		}
		got := importOf(t, xml, "login.config", login, "users.properties", "a=")
		if !strings.Contains(got, "anonymous: never") || strings.Contains(got, "Permission") || !strings.Contains(got, "not imported") {
			t.Errorf("%s:\n%s", xml, got)
		}
	}
}

func TestGuests(t *testing.T) {
	for modules, want := range map[string]string{
		"PropertiesLoginModule sufficient; GuestLoginModule sufficient;":                           "anonymous: always\n  unknownUsers: anonymous\n",
		"GuestLoginModule sufficient credentialsInvalidate=true; PropertiesLoginModule requisite;": "anonymous: always\ndialect",
		"GuestLoginModule optional; PropertiesLoginModule required;":                               "anonymous: never\ndialect",
		"PropertiesLoginModule required; GuestLoginModule sufficient;":                             "anonymous: never\ndialect",
	} {
		got := importOf(t, "<core/>", "login.config", "activemq {"+modules+"};", "users.properties", "a=")
		if !strings.Contains(got, want) || !strings.Contains(got, `Permission "a"`) {
			t.Errorf("%s\n%s", modules, got)
		}
	}
}

func TestMatchesWithoutCounterpart(t *testing.T) {
	const all = `<security-setting match="#"><permission type="send" roles="a"/></security-setting>`
	for match, want := range map[string]string{"pay.x*": `"pay/+"`, "pay.#.x": `"pay/#"`, "pay.${X}": `"pay/#"`, "pay.a+b": `"pay/+"`} {
		got := importOf(t, `<core><security-settings>`+all+`<security-setting match="`+match+`"/></security-settings></core>`)
		if !strings.Contains(got, `"topics":[{"filter":`+want+`,"publish":true,"deny":true}`) {
			t.Errorf("%s:\n%s", match, got)
		}
	}
}

func TestManyEntriesTakeSeveralRoles(t *testing.T) {
	var entries strings.Builder
	for n := range 400 {
		fmt.Fprintf(&entries, `<authorizationEntry queue="shop.orders.%d" read="a"/>`, n)
	}
	got := importOf(t, `<broker><plugins><simpleAuthenticationPlugin/><authorizationPlugin><map><authorizationMap><authorizationEntries>`+
		entries.String()+`</authorizationEntries></authorizationMap></map></authorizationPlugin></plugins></broker>`)
	if !strings.Contains(got, `Role "part 2 of group a"`) || strings.Count(got, "orders") != 400 || strings.Contains(got, "not imported") {
		t.Error(got)
	}
}

// TestExpressions compares the expressions of random rules with the first rule that matches.
func TestExpressions(t *testing.T) {
	const seed = 1
	random := rand.New(rand.NewPCG(seed, 0))
	words := func(least int, choices ...string) (list []string) {
		for range least + random.IntN(4) {
			list = append(list, choices[random.IntN(len(choices))])
		}
		return list
	}
	for range 1000 {
		var rules []rule
		for range random.IntN(6) {
			p := pattern{words(0, "a", "ab", "amq", "ö-]", anyWord, anyWord), random.IntN(2) == 0}
			p.isOpen = p.isOpen || len(p.words) == 0
			rules = append(rules, rule{p, random.IntN(3) > 0})
		}
		alternatives, _ := expressions(rules, reserved.Prefixes)
		expression := regexp.MustCompile(anchored(append(alternatives, "none")))
		for range 100 {
			name := strings.Join(words(1, "a", "ab", "abc", "am", "amq", "amqp", "ö-]", "ö", "temp-queue/1"), ".")
			n := slices.IndexFunc(rules, func(r rule) bool { return r.covers(literal(name)) })
			if want := n >= 0 && rules[n].allows && !reserved.Is(name+"."); expression.MatchString(name) != want {
				t.Fatalf("seed %d: %v for %s: want %t of %s", seed, rules, name, want, expression)
			}
		}
	}
}

func FuzzImport(f *testing.F) {
	for _, path := range []string{"classic/activemq.xml", "artemis/broker.xml", "artemis/security.xml"} {
		text, err := os.ReadFile(filepath.Join("testdata", path))
		if err != nil {
			f.Fatal(err)
		}
		if strings.Contains(path, "security") {
			text = []byte("<core>" + string(text) + "</core>")
		}
		// Without passwords, which take long to hash, and without the names of other files.
		f.Add(regexp.MustCompile(`password|xi:include|\.properties`).ReplaceAllString(string(text), "other"), "activemq { a.B required c=\"d\"; };")
	}
	f.Fuzz(func(t *testing.T, xml, other string) {
		if strings.Contains(xml, "include") || strings.Contains(xml, ".properties") || strings.Contains(other, "/") {
			t.Skip("it reads other files")
		}
		importOf(t, xml, "login.config", other) // it must not panic
	})
}
