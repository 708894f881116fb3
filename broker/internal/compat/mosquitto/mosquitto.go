// Package mosquitto reads the configuration of a Mosquitto with its password and ACL files, as mosquitto.conf(5) describes
// them, and converts it to the configuration of this broker and the objects of its users and bridges. Options without a counterpart are
// reported with the consequence; where that is a restriction, nothing is allowed in its place. docs/migrate/mosquitto.md
// has the table.
package mosquitto

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/foreign"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Imported is the result of reading a configuration.
type Imported struct {
	// Config has the keys that the configuration sets; the others are zero and mean their defaults.
	Config config.Config
	// Objects are users, their permissions, topic policies and links, in the order in which they can be applied.
	Objects []object.Object
	// Dynamic are the objects in the file of dynamic security. Clients change them, so they must be imported only once.
	Dynamic []object.Object
	foreign.Report
	// Unapplied are the options among the skipped ones that restrict access, with a remedy. No broker starts from such a file.
	Unapplied []client.Skipped
}

// Import reads a configuration and the files that it names. An error is that of a file that cannot be read, or of an invalid ACL file.
func Import(path string) (*Imported, error) {
	if _, err := os.Stat(path); err != nil {
		return nil, err
	}
	lines, err := readDirectives(path)
	if err != nil {
		return nil, err
	}
	i := &importer{path: path, listeners: []*listener{{}}, users: make(map[string]*user), certificates: make(map[string]config.ListenerCertificate)}
	for _, d := range lines {
		i.directive(d)
	}
	if err := i.dynamicSecurity(); err != nil {
		return nil, err
	}
	i.listen()
	if err := i.useCiphers(); err != nil {
		return nil, err
	}
	if err := i.access(); err != nil {
		return nil, err
	}
	i.links()
	i.out.Unapplied = append(i.out.Unapplied, i.unapplied()...)
	return &i.out, foreign.Check(path, i.out.Config)
}

// importer makes objects and a configuration of directives.
type importer struct {
	path string
	out  Imported

	certificates map[string]config.ListenerCertificate // by scheme

	listeners []*listener // the first is the default one, which is there only if options or the lack of others ask for it
	open      []*listener // those that admit clients without a name, if others do not
	bridges   []*bridge

	anonymous                      *bool // nil unless it is set
	passwordFiles, accessFiles     []directive
	clientIDPrefixes               []directive
	lostRestriction                string // an option that restricts clients and is not imported; empty for none
	lostTopicRules                 string // such an option that may restrict topics
	filePlugin                     bool   // the last plug-in reads a password or ACL file
	securityPlugin                 bool   // the last plug-in is dynamic security
	securityPlugins, securityFiles []directive
	perListener                    bool // per_listener_settings
	nameIsClientID                 bool // use_username_as_clientid
	queuesQoS0                     bool // queue_qos0_messages
	retain                         bool // is not available
	users                          map[string]*user
	anonymousRules, patternRules   []rule
}

// name returns the configuration's name for reports that concern no single line of it.
func (i *importer) name() string { return filepath.Base(i.path) }

// refuse reports an option that restricts access and has no counterpart.
func (i *importer) refuse(d directive, remedy string) {
	i.out.Skip(d.place(), "%s", remedy)
	i.out.Unapplied = append(i.out.Unapplied, client.Skipped{What: d.place(), Why: remedy})
}

// unapplied returns the options that restrict access in Mosquitto and have no counterpart, each with a remedy.
func (i *importer) unapplied() (out []client.Skipped) {
	add := func(applies bool, option, remedy string) {
		if applies {
			out = append(out, client.Skipped{What: i.name() + " " + option, Why: remedy})
		}
	}
	add(i.lostRestriction != "", i.lostRestriction, "use one password_file, one acl_file and one cafile for all listeners, with TLS in the broker itself")
	add(i.nameIsClientID, "use_username_as_clientid", "remove it, and write %u in place of %c in the acl_file")
	// An open listener without a file restricts no one, so the file of the other listeners takes no restriction away.
	uneven := func(files []directive, lacks func(*listener) bool) bool {
		return len(files) > 0 && (len(files)+count(i.open, lacks) < len(i.listeners) || differ(files))
	}
	passwords := uneven(i.passwordFiles, func(l *listener) bool { return !l.hasPasswords })
	rules := uneven(i.accessFiles, func(l *listener) bool { return !l.hasRules })
	add(i.perListener && (passwords || rules), "per_listener_settings", "give all listeners the same password_file and acl_file")
	return out
}

// WithoutValue returns the place and the option that an item of a report names, without the value, which may be a password.
func WithoutValue(what string) string {
	words := strings.Fields(what)
	return strings.Join(words[:min(len(words), 2)], " ")
}
