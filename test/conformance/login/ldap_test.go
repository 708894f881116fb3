package login_test

import (
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/eclipse/paho.golang/paho"

	"github.com/turnstone-mq/turnstone/internal/testkit/certs"
	"github.com/turnstone-mq/turnstone/internal/testkit/closedport"
	"github.com/turnstone-mq/turnstone/test/kit/loopback"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

const slapd = "/usr/sbin/slapd"

// A directory is OpenLDAP with the account cn=broker, and these users, whose password is "right":
//
//	ann      in the group team, which is in the group engineering, which is in team
//	o'b,*(x) in the group engineering
//	bob      in no group
//	twin     twice
//	u0, u1…  in the group engineering
type directory struct {
	t             *testing.T
	authority     *authority
	config        string
	plain, secure string // URLs
	*loopback.Process
}

func startDirectory(t *testing.T, users int) *directory {
	if _, err := exec.LookPath(slapd); err != nil {
		t.Skip("needs Debian's package slapd")
	}
	free := process.FreeAddresses(t, "ldap", "ldaps")
	d := &directory{t: t, authority: newAuthority(t), plain: "ldap://" + free["ldap"], secure: "ldaps://" + free["ldaps"]}
	certFile, keyFile := certs.Write(t, d.authority.forLoopback(), t.TempDir(), "tls")
	memberOf := "overlay dynlist\ndynlist-attrset groupOfURLs memberURL member+memberOf@groupOfNames"
	if users > 0 { // the overlay reads all members of all groups for each search
		memberOf = ""
	}
	d.config = writeFile(t, "slapd.conf", fmt.Sprintf(`include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
include /etc/ldap/schema/dyngroup.schema
moduleload back_mdb
moduleload dynlist
allow bind_anon_dn
TLSCertificateFile %s
TLSCertificateKeyFile %s
database mdb
maxsize 268435456
suffix dc=example
directory %s
index objectClass,uid,mail,member,uniqueMember eq
access to attrs=userPassword by anonymous auth
access to * by users read
%s
`, certFile, keyFile, t.TempDir(), memberOf))

	var entries strings.Builder
	entries.WriteString("dn: dc=example\nobjectClass: domain\n\ndn: cn=broker,dc=example\nobjectClass: person\nsn: x\nuserPassword: broker's\n\n")
	for _, unit := range []string{"people", "groups"} {
		fmt.Fprintf(&entries, "dn: ou=%s,dc=example\nobjectClass: organizationalUnit\n\n", unit)
	}
	person := func(rdn, uid string) (dn string) {
		fmt.Fprintf(&entries, "dn: %s,ou=people,dc=example\nobjectClass: inetOrgPerson\nuid: %s\ncn: x\nsn: x\nmail: %[2]s@example.org\nuserPassword: right\n\n", rdn, uid)
		return rdn + ",ou=people,dc=example"
	}
	group := func(name string, members ...string) {
		fmt.Fprintf(&entries, "dn: cn=%s,ou=groups,dc=example\nobjectClass: groupOfNames\nmember: %s\n\n", name, strings.Join(members, "\nmember: "))
	}
	person("uid=bob", "bob")
	person("uid=twin", "twin")
	person("cn=x", "twin")
	engineers := []string{person(`uid=o'b\,*(x)`, "o'b,*(x)"), "cn=Team,ou=groups,dc=example"}
	for i := range users {
		engineers = append(engineers, person(fmt.Sprint("uid=u", i), fmt.Sprint("u", i)))
	}
	group("Team", person("uid=ann", "ann"), "cn=engineering,ou=groups,dc=example")
	group("engineering", engineers...)
	if out, err := exec.Command(slapd, "-T", "add", "-q", "-f", d.config, "-l", writeFile(t, "entries.ldif", entries.String())).CombinedOutput(); err != nil {
		t.Fatalf("load the directory: %v: %s", err, out)
	}
	d.begin()
	return d
}

func (d *directory) begin() {
	d.Process = process.Serve(d.t, exec.Command(slapd, "-d", "0", "-f", d.config, "-h", d.plain+" "+d.secure), strings.TrimPrefix(d.secure, "ldaps://"))
}

// source returns an entry of auth.sources that searches with the broker's account, over StartTLS, and whose first server is down.
func (d *directory) source(passwordFile string) string {
	return fmt.Sprintf(`
  - name: directory
    ldap:
      servers: ["ldap://%s", %q]
      startTLS: true
      tls: {caFile: %q}
      bindDN: cn=broker,dc=example
      bindPasswordFile: %q
      userBase: ou=people,dc=example
      userFilter: (|(uid=%%u)(mail=%%u))
      userAttribute: uid
      groupBase: ou=groups,dc=example
      groupFilter: (member=%%d)
      nestedGroups: true
    grants:
    - {match: {group: "CN=Engineering,ou=groups,*"}, roles: [staff]}
    - {match: {groupName: team}, tags: [management]}`, closedport.Address(), d.plain, d.authority.file, passwordFile)
}

func TestDirectoryWithSearch(t *testing.T) {
	d := startDirectory(t, 0)
	passwordFile := writeFile(t, "password", "outdated")
	b := start(t, d.source(passwordFile))
	b.expectLogin("ann", "right", unavailable)
	replaceFile(t, passwordFile, "\ufeffbroker's\r\n")
	for _, address := range b.NodeAddresses("http") {
		process.Patience.Until(t, "the new password is in force", func() bool {
			status, body := b.requestAt(address, http.MethodGet, "/api/whoami", basic("Ann@Example.org", "right"), "")
			return status == http.StatusOK && strings.Contains(body, `"ann"`)
		})
	}

	if ann, code := b.connect(&paho.Connect{CleanStart: true, Username: "ann", Password: []byte("right")}); code != success || b.subscribe(ann, "staff/#") != nil {
		t.Errorf("%#x, or no role by a nested group", code)
	}
	check(t, declare(process.Must(b.dial091("o'b,*(x)", "right")), "staff"))
	b.expectLogin("bob", "right", notAuthorized)
	for _, user := range []string{"twin", "nobody", "*", "a*", "ann)(uid=*", "x)(|(uid=ann", " ann", "ann\u00ad", "\uff41nn", `\61nn`} {
		b.expectLogin(user, "right", badPassword)
	}
	b.expectLogin("ann", "wrong", badPassword)
	b.expectLogin("ann", "", badPassword) // the server would take it for an anonymous bind

	b.OnOneNode("each node has its own cache")
	b.expectLogin("ann", "right", success)
	d.Kill()
	b.expectLogin("ann", "right", success)
	if status, body := b.request(http.MethodDelete, "/v1/login-cache", asRoot, ""); status != http.StatusOK {
		t.Fatalf("drop the cache: %d %s", status, body)
	}
	b.expectLogin("ann", "right", unavailable)
	d.begin()
	b.expectLogin("ANN", "right", success)
	d.Kill()
	d.begin()
	b.expectLogin("aNN", "right", success) // although the idle connection is gone
}

// TestPatternAndSearchFindTheSameAccount: the password of the account broker must not prove the entry that the filter finds.
func TestPatternAndSearchFindTheSameAccount(t *testing.T) {
	b := start(t, fmt.Sprintf(`
  - name: directory
    ldap: {servers: [%q], userDN: "cn=%%u,dc=example", userBase: "ou=people,dc=example", userFilter: "(|(uid=%%u)(uid=ann))"}
    grants: [{roles: [staff]}]`, startDirectory(t, 0).plain))
	b.expectLogin("broker", "broker's", badPassword)
}

func TestDirectoryWithPattern(t *testing.T) {
	d := startDirectory(t, 0)
	source := func(name, listener, caFile string) string {
		return fmt.Sprintf(`
  - name: %s
    listeners: [%s]
    ldap: {servers: [%q], tls: {caFile: %q}, userDN: "uid=%%u,ou=people,dc=example"}
    grants: [{match: {groupName: engineering}, roles: [staff]}]`, name, listener, d.secure, caFile)
	}
	b := start(t, source("directory", "mqtt", d.authority.file)+source("untrusted", "amqp", newAuthority(t).file))
	b.expectLogin("o'b,*(x)", "right", success)
	b.expectLogin("ann", "right", notAuthorized) // memberOf has no nested groups
	b.expectLogin("ann", "wrong", badPassword)
	b.expectLogin("ann,ou=people,dc=example", "right", badPassword)
	if _, err := b.dial091("o'b,*(x)", "right"); err == nil {
		t.Error("a server with an unknown certificate has admitted a user")
	}
}
