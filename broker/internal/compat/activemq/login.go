package activemq

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
)

type user struct {
	at       any
	password string // in clear; empty if the user has a hash or cannot log in
	hash     string
	groups   []string
}

// addUser adds a user. It cannot log in unless its password is in clear or has the default hash of Artemis.
func (i *importer) addUser(at any, name, password string, groups []string) {
	u := &user{at: at, groups: groups}
	why := ""
	switch {
	case strings.HasPrefix(password, "ENC(") && strings.HasSuffix(password, ")"):
		var err error
		if u.hash, err = auth.ImportArtemisHash(password[len("ENC(") : len(password)-1]); err != nil {
			why = "the password is hashed or encrypted in a form that this broker cannot check"
		}
	case hasPlaceholder(password):
		why = "a placeholder in the password has no value"
	case password == "":
		why = "the password is empty"
	default:
		u.password = password
	}
	if i.users[name] = u; why != "" {
		i.out.Skip(at, "%s: user %q cannot log in; write the password in clear into a copy of the file, and import that", why, name)
	}
}

// A loginModule is an entry in a domain of JAAS.
type loginModule struct {
	class   string // without its package
	flag    string // required, requisite, sufficient or optional
	options map[string]string
}

func (m loginModule) isMandatory() bool { return m.flag != "sufficient" && m.flag != "optional" }

// option returns the option of Classic's or Artemis' module with that last word.
func (m loginModule) option(word string) string { return m.options["org.apache.activemq.jaas."+word] }

var loginToken = regexp.MustCompile(`(?s)//[^\n]*|/\*.*?\*/|"(?:\\.|[^"\\])*"|[{};=]|[^\s{};="]+`)

// parseDomain returns the modules of a domain in a login.config: DOMAIN { CLASS FLAG KEY=VALUE …; …; };
func parseDomain(text, domain string) (modules []loginModule, err error) {
	isComment := func(t string) bool { return strings.HasPrefix(t, "//") || strings.HasPrefix(t, "/*") }
	tokens := slices.DeleteFunc(loginToken.FindAllString(text, -1), isComment)
	unquote := func(t string) string { return strings.ReplaceAll(strings.Trim(t, `"`), `\\`, `\`) }
	for len(tokens) > 1 && (unquote(tokens[0]) != domain || tokens[1] != "{") {
		tokens = tokens[1:]
	}
	if len(tokens) < 2 {
		return nil, fmt.Errorf("login.config has no domain %q", domain)
	}
	for tokens = tokens[2:]; len(tokens) > 3 && tokens[0] != "}"; tokens = tokens[1:] {
		m := loginModule{tokens[0][strings.LastIndex(tokens[0], ".")+1:], strings.ToLower(tokens[1]), make(map[string]string)}
		for tokens = tokens[2:]; len(tokens) > 3 && tokens[1] == "="; tokens = tokens[3:] {
			m.options[tokens[0]] = unquote(tokens[2])
		}
		if modules = append(modules, m); tokens[0] != ";" {
			break
		}
	}
	if len(tokens) == 0 || tokens[0] != "}" {
		return nil, fmt.Errorf("the domain %q of login.config does not have the form CLASS FLAG KEY=VALUE;", domain)
	}
	return modules, nil
}

// jaas reads the users of a domain in the login.config beside the configuration.
func (i *importer) jaas(at any, domain string) error {
	path, err := locate(i.path, "login.config")
	if err != nil {
		i.out.Skip(at, "there are no users: %v, with the files that it names", err)
		return nil
	}
	text, err := readText(path)
	if err != nil {
		return err
	}
	modules, err := parseDomain(text, domain)
	if err != nil {
		i.out.Skip(at, "there are no users: %v", err)
	}
	modules = slices.DeleteFunc(modules, func(m loginModule) bool { return m.class == "AuditLoginModule" })
	hasUsers := false
	for n, m := range modules {
		at := "login.config " + m.class
		// A module admits clients by itself unless another one is mandatory. The success of a sufficient module skips the later ones.
		isBarred := slices.ContainsFunc(modules[:n], loginModule.isMandatory)
		switch {
		case m.class == "PropertiesLoginModule" && !hasUsers && !isBarred:
			if err := i.propertyUsers(at, m); err != nil {
				return err
			}
			hasUsers = true
		case m.class == "GuestLoginModule" && !isBarred && (m.flag == "sufficient" || !slices.ContainsFunc(modules[n+1:], loginModule.isMandatory)):
			i.guest = &user{at: at, groups: []string{cmp.Or(m.option("guest.group"), m.option("guest.role"), "guests")}}
			i.anyName = !strings.EqualFold(m.options["credentialsInvalidate"], "true")
			i.out.Translate(at, "guests have the rights of the user %s; a user with a wrong password is refused", anonymous)
			if i.anyName && n < len(modules)-1 {
				i.out.Skip(at, "it admits every client, so the later modules are left out: add their users with \"turnstone users add\"")
				return nil
			}
		case m.isMandatory():
			i.lock(at, "the module has no counterpart, but auth.sources has LDAP, tokens and certificates")
		default:
			i.out.Skip(at, "the module is left out, so its users cannot log in: add them, or use auth.sources for LDAP, tokens and certificates")
		}
	}
	return nil
}

// propertyUsers reads the files with USER=PASSWORD and GROUP=USER,USER.
func (i *importer) propertyUsers(at string, m loginModule) error {
	read := func(named string) ([]property, error) {
		if dir := m.options["baseDir"]; dir != "" {
			named = dir + "/" + named
		}
		return i.propertiesAt(at, i.expand(nil, named))
	}
	users, err := read(cmp.Or(m.option("properties.user"), "users.properties"))
	if err != nil {
		return err
	}
	for _, p := range users {
		i.addUser(p.at, p.key, p.value, nil)
	}
	groups, err := read(cmp.Or(m.option("properties.group"), m.option("properties.role"), "groups.properties"))
	for _, p := range groups {
		// ActiveMQ keeps the blanks around a name, and then finds no such user.
		for name := range strings.SplitSeq(p.value, ",") {
			if u := i.users[name]; u != nil && !strings.Contains(p.key, ",") {
				u.groups = append(u.groups, p.key)
			} else if name != "" {
				i.out.Skip(p.at, "%q is no user, so it is left out of %q: check its spelling and the blanks around it", name, p.key)
			}
		}
	}
	return err
}
