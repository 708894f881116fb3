package mosquitto

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/foreign"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// user is one of the password files, of the ACL files, or both.
type user struct {
	at       string
	hash     string // as it is stored here; empty without a password
	rules    []rule
	password bool // a file has the user's password, right or wrong
}

// anonymousUser is the user whose rights clients without a name have.
const anonymousUser = "anonymous"

// exchange is the expression of the exchange through which MQTT publishes and subscribes.
const exchange = `^amq\.topic$`

// access creates the users with their rights.
func (i *importer) access() error {
	if err := i.readFiles(i.passwordFiles, i.passwords); err != nil {
		return err
	}
	if err := i.readFiles(i.accessFiles, i.rules); err != nil {
		return err
	}
	i.admitAnonymous()
	for _, name := range slices.Sorted(maps.Keys(i.users)) {
		i.add(object.KindUser, "", name, i.userSpec(name))
	}
	i.permissions()
	i.roles()
	i.bearerRole()
	i.topicPolicy()
	return nil
}

// readFiles passes the lines of each file that some options name to a function.
func (i *importer) readFiles(options []directive, read func(lines iter.Seq2[string, string]) error) error {
	for _, d := range options {
		path, err := foreign.Locate(i.path, d.value)
		if err != nil {
			return fmt.Errorf("%s: %w", d, err)
		}
		lines, err := readLines(path)
		if err != nil {
			return fmt.Errorf("%s: %w", d, err)
		}
		if err := read(lines); err != nil {
			return err
		}
	}
	return nil
}

func (i *importer) add(kind object.Kind, vhost, name string, spec any) {
	o, err := object.New(kind, vhost, name, spec)
	if err != nil {
		panic("mosquitto: a spec is not plain data: " + err.Error())
	}
	i.out.Objects = append(i.out.Objects, o)
}

// admitAnonymous decides about clients without a name. Without the option they are admitted only if no listener is named.
func (i *importer) admitAnonymous() {
	named := i.listeners[0].at != "" || i.listeners[0].used
	admitted := *cmp.Or(i.anonymous, new(!named))
	open := slices.DeleteFunc(slices.Clone(i.listeners), func(l *listener) bool { return !l.admitsAnonymous(admitted, i.perListener && named) })
	switch admitted = len(open) > 0; {
	case !admitted:
	case len(open) < len(i.listeners) && differ(i.accessFiles):
		i.out.Skip("allow_anonymous", "clients without a user name are refused, since they would get the rights of other listeners: use one acl_file")
		admitted = false
	case i.users[anonymousUser] != nil:
		i.out.Skip("allow_anonymous", "clients without a user name are refused, since they would have the rights of user %q: rename that user", anonymousUser)
		admitted = false
	}
	if !admitted {
		i.out.Config.Auth.Anonymous = "never"
		if i.anonymous == nil && len(i.passwordFiles)+len(i.securityPlugins) == 0 {
			i.out.Translate(i.name(), "it does not say allow_anonymous, so that clients without a user name are refused, as by Mosquitto 2; Mosquitto 1 admitted them")
		}
		return
	}
	if i.restrictsTopics() || len(i.clientIDPrefixes) > 0 {
		i.userOf(anonymousUser, "").rules = i.anonymousRules
	}
	if len(open) < len(i.listeners) {
		i.admitAnonymousOn(open)
		return
	}
	i.out.Config.Auth.Anonymous = "always"
	if len(i.passwordFiles) == 0 && !i.out.Config.MQTT.DynamicSecurity {
		i.out.Config.Auth.UnknownUsers = config.UnknownUsersAnonymous
		if len(i.accessFiles) > 0 {
			i.out.Translate("allow_anonymous", "without a password_file, a client with the name of no user has the rights of one without a name, and %%u does not stand for its name")
		}
	}
}

// admitAnonymousOn admits clients without a name on some listeners, and on no other.
func (i *importer) admitAnonymousOn(open []*listener) {
	c, source := &i.out.Config, config.LoginSource{Name: anonymousUser, Anonymous: &struct{}{}}
	c.Auth.Anonymous, i.open = "never", open
	for _, l := range open {
		if slices.Contains(c.Listeners, l.url()) {
			source.Listeners = append(source.Listeners, l.url())
		}
	}
	if len(source.Listeners) == 0 { // it would mean all
		return
	}
	c.Auth.Sources = append(c.Auth.Sources, source)
	i.out.Translate("allow_anonymous", "on %s, a client that sends a user name needs that user's password", strings.Join(source.Listeners, " and "))
	hasRules := func(l *listener) bool { return l.hasRules }
	rulesAreElsewhere := i.perListener && count(open, hasRules) == 0 && count(i.listeners, hasRules) == len(i.accessFiles)
	if rulesAreElsewhere && len(i.accessFiles) > 0 && i.lostTopicRules == "" {
		i.userOf(anonymousUser, "").rules = []rule{{filter: "#", read: true, write: true}, {filter: "$SYS/#", read: true}}
	}
}

func count(listeners []*listener, holds func(*listener) bool) (n int) {
	for _, l := range listeners {
		if holds(l) {
			n++
		}
	}
	return n
}

// differ reports whether options name different files.
func differ(files []directive) bool {
	return slices.ContainsFunc(files, func(d directive) bool { return d.value != files[0].value })
}

func (i *importer) userOf(name, at string) *user {
	i.users[name] = cmp.Or(i.users[name], &user{at: at})
	return i.users[name]
}

func (i *importer) userSpec(name string) object.UserSpec {
	u := i.users[name]
	spec := object.UserSpec{PasswordHash: u.hash, NoPassword: u.hash == ""}
	if !u.password && name != anonymousUser && !i.out.Config.TLS.RequireClientCert {
		i.out.Skip(u.at, "user %q has rights and no password: set one, or the user cannot log in", name)
	}
	for _, d := range i.clientIDPrefixes {
		spec.ClientIDs = append(spec.ClientIDs, d.value+"*")
	}
	return spec
}

// restrictsTopics reports whether Mosquitto may deny topics to a client that has logged in.
func (i *importer) restrictsTopics() bool { return len(i.accessFiles) > 0 || i.lostTopicRules != "" }

// permissions allow all topics unless Mosquitto restricts them. Then roles decide, and users without any get an empty permission,
// with which they can connect.
func (i *importer) permissions() {
	if len(i.accessFiles) == 0 && i.lostTopicRules != "" && len(i.users) > 0 {
		i.out.Skip(i.lostTopicRules, "it may restrict topics, so no topic is allowed: write an acl_file, or remove the option, and import again")
	}
	for _, name := range slices.Sorted(maps.Keys(i.users)) {
		switch {
		case !i.restrictsTopics():
			i.add(object.KindPermission, object.DefaultVirtualHost, name, object.PermissionSpec{Write: exchange, Read: exchange})
		case len(i.users[name].rules)+len(i.patternRules) == 0:
			i.add(object.KindPermission, object.DefaultVirtualHost, name, object.PermissionSpec{})
		}
	}
}

// The priorities of roles: as in Mosquitto, the rules of a user decide before the patterns, which are of all.
const (
	patternPriority = iota
	userPriority
)

// roles creates a role from the rules of each user, and one from the patterns.
func (i *importer) roles() {
	for _, name := range slices.Sorted(maps.Keys(i.users)) {
		rules := i.users[name].rules
		switch {
		case len(rules) == 0:
		case strings.Contains(name, "*"):
			i.out.Skip(i.users[name].at, "user %q gets no rights, for * stands for any text in the users of a role: choose another name", name)
		default:
			i.add(object.KindRole, object.DefaultVirtualHost, "user "+name, object.RoleSpec{Users: []string{name}, Priority: userPriority, Topics: topicsOf(rules)})
		}
	}
	if len(i.patternRules) > 0 {
		i.add(object.KindRole, object.DefaultVirtualHost, "patterns", object.RoleSpec{Users: []string{"*"}, Priority: patternPriority, Topics: topicsOf(i.patternRules)})
	}
	if len(i.accessFiles) > 0 {
		// Mosquitto grants every subscription, and filters out messages that the client may not read; it acknowledges
		// messages that the client may not publish, and drops them.
		i.out.Config.MQTT.Subscribe, i.out.Config.MQTT.Publish = config.SubscribeFilter, config.PublishDrop
	}
}

// bearerRole admits devices that no file names to the virtual host, unless the role of the patterns does.
func (i *importer) bearerRole() {
	if i.out.Config.Auth.CertificateUsers != config.CertificateUsersAny || len(i.patternRules) > 0 {
		return
	}
	spec := object.RoleSpec{Users: []string{"*"}, Read: "^$"} // no name is empty: they can connect and nothing else
	if len(i.accessFiles) == 0 {
		spec.Write, spec.Read = exchange, exchange
		i.out.Translate("use_identity_as_username", "without an acl_file, the role \"certificates\" allows all topics to every device and user, also to later ones: narrow it before you restrict a user")
	}
	i.add(object.KindRole, object.DefaultVirtualHost, "certificates", spec)
}

// topicsOf returns the rules of a role. Denials come first, wherever they stand in the file.
func topicsOf(rules []rule) []object.RoleRule {
	var denials, others []object.RoleRule
	for _, r := range rules {
		if r.read || r.write {
			others = append(others, object.RoleRule{Filter: r.filter, Publish: r.write, Subscribe: r.read})
		} else {
			denials = append(denials, object.RoleRule{Filter: r.filter, Publish: true, Subscribe: true, Deny: true})
		}
	}
	return append(denials, others...)
}

// topicPolicy limits all topics where the configuration limits a listener or the broker.
func (i *importer) topicPolicy() {
	maxQoS := i.maxQoS()
	if !i.retain && maxQoS == nil {
		return
	}
	spec := object.TopicPolicySpec{Filter: "#", MaxQoS: maxQoS}
	if i.retain {
		spec.RetainAllowed = new(false)
	}
	i.add(object.KindTopicPolicy, object.DefaultVirtualHost, "mosquitto", spec)
}

// passwords reads NAME:HASH. Hashes are $6$… and $7$…, and in later versions $argon2id$….
func (i *importer) passwords(lines iter.Seq2[string, string]) error {
	for at, line := range lines {
		name, hash, ok := strings.Cut(line, ":")
		name, hash = strings.TrimSpace(name), strings.TrimSpace(hash)
		if !ok || name == "" {
			i.out.Skip(at, "want NAME:HASH")
			continue
		}
		u := i.userOf(name, at)
		if u.password {
			i.out.Translate(at, "user %q is listed again: the last password is used", name)
		}
		u.password, u.hash = true, ""
		switch {
		case strings.HasPrefix(hash, object.HashArgon2id), strings.HasPrefix(hash, "$6$"), strings.HasPrefix(hash, "$7$"):
			var err error
			if u.hash, err = auth.ImportMosquittoHash(hash); err != nil {
				i.out.Skip(at, "the hash is cut off or damaged: user %q has no password until you set one", name)
			}
		case strings.HasPrefix(hash, "$"):
			i.out.Skip(at, "the hash is of a kind that is not known: user %q has no password until you set one", name)
		default:
			i.out.Skip(at, "the password is not hashed: user %q has none until you run mosquitto_passwd -U on the file and import it again, or set one", name)
		}
	}
	return nil
}

// rule allows topics, or denies them if neither read nor write is set.
type rule struct {
	filter      string
	read, write bool
}

// rules reads the lines "user NAME", "topic [ACCESS] FILTER" and "pattern [ACCESS] FILTER". Those about topics before the first user are of
// clients without a name, patterns are of all. An invalid line is an error, as in Mosquitto: without it, a denial would be missing, or a
// user would get the rules of the next one.
func (i *importer) rules(lines iter.Seq2[string, string]) error {
	present := &i.anonymousRules
	for at, line := range lines {
		word, rest := cutWord(line)
		if rest == "" || word != "user" && word != "topic" && word != "pattern" {
			return fmt.Errorf("%s %s: want user NAME, topic FILTER or pattern FILTER", at, line)
		}
		if word == "user" {
			present = &i.userOf(rest, at).rules
			continue
		}
		if i.nameIsClientID { // here a client chooses its id, which must not choose its rights
			rest = strings.ReplaceAll(rest, "%c", "%u")
		}
		switch r, err := newRule(rest); {
		case err != nil:
			return fmt.Errorf("%s %s: %w", at, line, err)
		case word == "pattern":
			i.patternRules = append(i.patternRules, r)
		case strings.Contains(r.filter, "%u") || strings.Contains(r.filter, "%c"):
			i.out.Skip(at+" "+line, "%%u and %%c stand for names here, and for themselves behind topic: write pattern, or another topic")
		default:
			*present = append(*present, r)
		}
	}
	return nil
}

// cutWord returns the text before the first space or tab, and the rest without blanks around it.
func cutWord(text string) (word, rest string) {
	n := strings.IndexAny(text, " \t")
	if n < 0 {
		return text, ""
	}
	return text[:n], strings.TrimSpace(text[n:])
}

func newRule(text string) (rule, error) {
	access, filter := cutWord(text)
	if filter == "" {
		access, filter = "readwrite", text
	}
	r := rule{filter: filter, read: access == "read" || access == "readwrite", write: access == "write" || access == "readwrite"}
	if !r.read && !r.write && access != "deny" {
		return r, fmt.Errorf("access is read, write, readwrite or deny, not %s", access)
	}
	return r, topic.CheckFilter(filter, 0)
}
