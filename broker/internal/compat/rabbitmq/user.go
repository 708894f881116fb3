package rabbitmq

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A definedUser is a user of the definitions.
type definedUser struct {
	name string
	spec object.UserSpec
}

// loadDefinitions names the definitions, and reads their users.
func (i *importer) loadDefinitions() {
	if s := i.settings.take("definitions.import_backend"); s != nil && !strings.Contains(s.value, "local") {
		i.refuse(s, "definitions, which may have permissions, are not downloaded: mount the file, and name it as definitions.local.path")
	}
	s := i.settings.take("definitions.local.path", "load_definitions", "management.load_definitions")
	if s == nil || s.value == none {
		return
	}
	for _, key := range []string{"load_definitions", "management.load_definitions"} {
		if other := i.settings.take(key); other != nil && other.value != s.value {
			i.refuse(other, "%v names other definitions, and one file or directory is loaded: put both into a directory", s)
		}
	}
	path := s.value
	if beside := filepath.Join(i.Dir, filepath.Base(path)); i.Copied && !present(path) && present(beside) {
		path = beside
	}
	i.loads = s
	i.out.set("definitions", s.value)
	if i.Copied && !present(path) {
		i.out.Translate(s, "the file is not here: the broker needs it at its start")
		return
	}
	if err := i.readUsers(path); err != nil {
		i.fail(s, "%v", err)
	}
}

func (i *importer) readUsers(path string) error {
	paths, err := config.DefinitionFiles(path)
	if err != nil {
		return err
	}
	for _, path := range paths {
		file, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		imported, err := definitions.Import(file, "")
		if err != nil {
			return &os.PathError{Op: "read", Path: path, Err: err}
		}
		for _, o := range imported.Objects {
			if spec, err := object.Decode[object.UserSpec](o); o.Kind == object.KindUser && err == nil {
				i.defined = append(i.defined, definedUser{o.Name, spec})
			}
		}
	}
	return nil
}

// firstUser determines the user of a new data directory.
func (i *importer) firstUser() {
	name, password, host := i.settings.take("default_user"), i.settings.take("default_pass"), i.settings.take("default_vhost")
	for _, s := range i.settings.takeAll("default_permissions") {
		if strings.Trim(s.value, "^$") != ".*" {
			i.refuse(s, "the first user has all permissions: remove the setting, and put the user with its permissions into definitions")
		}
	}
	if strings.HasPrefix(password.text(), "encrypted:") {
		i.fail(password, "encrypted values cannot be read: name a file with the password in RABBITMQ_DEFAULT_PASS_FILE, and remove the setting")
	}
	u, tags := i.First, i.firstTags()
	inFile := name != nil || password != nil
	unnamed := u.Name+u.Password+u.PasswordFile == "" && !inFile
	if unnamed && (i.loads != nil || !i.Guest && host == nil && len(u.VirtualHosts) == 0) {
		if host != nil {
			i.out.Skip(host, "there is no first user, whose virtual host it would be: put it into the definitions")
		}
		return
	}
	u.Name, u.Tags = cmp.Or(u.Name, name.text(), auth.GuestName), tags
	if u.PasswordFile == "" {
		u.Password = cmp.Or(u.Password, password.text())
	}
	if u.Password+u.PasswordFile == "" && (inFile || i.Guest) {
		u.Password = auth.GuestName
	}
	if len(u.VirtualHosts) == 0 && host != nil {
		u.VirtualHosts = []string{host.value}
	}
	// RabbitMQ creates no first user beside definitions. The variables are this broker's too, so a password of their own counts.
	own := i.First.PasswordFile != "" || i.First.Password != "" && !auth.IsDefaultPassword(u.Name, u.Password)
	if len(i.defined) > 0 && !own {
		i.out.Translate(i.loads, "the definitions have users, so the first user %q is not created, as in RabbitMQ", u.Name)
		return
	}
	i.out.First, i.out.Unnamed = u, unnamed && i.Guest
}

// firstTags returns the tags of the first user.
func (i *importer) firstTags() (tags []string) {
	found := i.settings.takeAll("default_user_tags")
	if len(found) == 0 {
		return []string{catalog.TagAdministrator}
	}
	for _, s := range found {
		switch tag, named := strings.CutPrefix(s.key, "default_user_tags."); {
		case !named || !i.truth(s, false):
		case slices.Contains(object.Tags, tag):
			tags = append(tags, tag)
		default:
			i.out.Skip(s, "the tag grants nothing here")
		}
	}
	return tags
}

// loopbackUsers decides from where well-known passwords are accepted. RabbitMQ confines users to loopback by their names, this
// broker by their passwords, so a user can be confined only if its password is well known.
func (i *importer) loopbackUsers() {
	const key = "auth.defaultPasswords"
	found := i.settings.takeAll("loopback_users")
	free, confines := false, false // guest is not confined; some user is
	for _, s := range found {
		switch name, named := strings.CutPrefix(s.key, "loopback_users."); {
		case !named && s.value != none:
			i.fail(s, "want none, or a user behind the key, as in loopback_users.guest")
		case !named || !i.truth(s, true):
			free = true
		case !i.confinable(name):
			i.refuse(s, "only users with a well-known password, such as guest of guest, are confined to loopback: remove the setting or the user")
		default:
			confines = true
		}
	}
	if len(found) == 0 && !i.freesGuest && !i.confinable(auth.GuestName) {
		i.out.Skip("loopback_users", "RabbitMQ confines guest to loopback by default. Here guest has a password of its own, and can log in from anywhere")
	}
	first := i.out.First
	public := auth.IsDefaultPassword(first.Name, first.Password)
	administrator := slices.Contains(first.Tags, catalog.TagAdministrator) && first.Name != "" ||
		slices.ContainsFunc(i.defined, func(u definedUser) bool { return slices.Contains(u.spec.Tags, catalog.TagAdministrator) })
	switch {
	case confines && (!public || found.find("loopback_users."+first.Name).text() == "true"):
		i.out.set(key, config.DefaultPasswordsLoopback)
	case free && !confines && administrator: // without one, the broker's own guest could come from anywhere
		i.out.set(key, config.DefaultPasswordsAlways)
	case !free && (i.freesGuest || i.Guest && public && first.Name == auth.GuestName && i.First.Password != ""):
		i.out.set(key, config.DefaultPasswordsNetwork)
	case public && (free || first.Name != auth.GuestName || i.First.Password != ""):
		i.out.set(key, config.DefaultPasswordsBootstrap)
	case free:
		i.out.Skip(found[0], "the configuration has no administrator, so well-known passwords are accepted from loopback only")
	}
}

// confinable reports whether a user will be unable to log in from other machines with its password.
func (i *importer) confinable(name string) bool {
	known := name == auth.GuestName // a user that nothing creates may be added later, with any password
	if u := i.out.First; u.Name == name {
		if known = auth.IsDefaultPassword(name, u.Password); !known {
			return false
		}
	}
	for _, u := range i.defined {
		if u.name != name {
			continue
		}
		if known = auth.IsDefaultPassword(name, u.spec.Password) || auth.IsDefaultPassword(name, name) && auth.Verify(u.spec.PasswordHash, name); !known {
			return false
		}
	}
	return known
}
