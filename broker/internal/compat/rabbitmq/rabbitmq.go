// Package rabbitmq reads the configuration of a RabbitMQ node, from its files and variables, and converts it to keys of this
// broker's configuration. Each setting is applied or reported; one that restricts access and cannot be applied is an error.
// Reports and errors name settings by place and key, never by value, which may be a password. The command line calls the package,
// and docs/migrate/rabbitmq.md has the table.
package rabbitmq

import (
	"errors"
	"fmt"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/foreign"
)

// A Source is where a node's configuration comes from.
type Source struct {
	// Dir has the files that no variable names, as /etc/rabbitmq does. If it is empty, only named files are read.
	Dir string
	// Variables are the environment.
	Variables map[string]string
	// Listeners are in force unless the configuration has others of their scheme, or disables their plug-in.
	Listeners []string
	// First is the first user as far as variables describe it. They have precedence over the files.
	First config.BootstrapUser
	// Guest asks for RabbitMQ's first user, guest, if nothing names another one and no definitions are loaded.
	Guest bool
	// Copied means that the files come from another machine or container: the definitions that they name may lie beside
	// them, or be missing.
	Copied bool
}

// Imported is the result of reading a configuration.
type Imported struct {
	// Files are the files that were read.
	Files []string
	// First is the user to create in a new data directory. Without a name there is none; without a password, the broker is to
	// generate it.
	First config.BootstrapUser
	// Unnamed means that First is the guest that Source.Guest asks for, and that neither a file nor a variable names it.
	Unnamed bool
	foreign.Report

	keys    map[string]any // a tree, as in the broker's file
	sources []config.LoginSource
}

// Import reads a configuration. The error names every setting that is invalid, or that restricts access and cannot be applied.
func Import(s Source) (*Imported, error) {
	i := &importer{Source: s, out: Imported{keys: make(map[string]any)}}
	if err := i.read(); err != nil {
		return nil, err
	}
	for _, step := range []func(){i.checkPlugins, i.listen, i.loadDefinitions, i.firstUser, i.loopbackUsers, i.logins, i.limits, i.log, i.rest} {
		step()
	}
	if len(i.errs) > 0 {
		return nil, errors.Join(i.errs...)
	}
	return &i.out, nil
}

// Render returns the keys that the configuration sets, as a file of the broker. A first user with a password file is among them.
func (m *Imported) Render() ([]byte, error) {
	if m.First.PasswordFile != "" {
		m.set("auth.bootstrapUsers", []config.BootstrapUser{m.First})
	}
	if len(m.sources) > 0 {
		m.set("auth.sources", m.sources)
	}
	return yaml.Marshal(m.keys)
}

// Over returns a configuration with the imported keys over it.
func (m *Imported) Over(c config.Config) (config.Config, error) {
	text, err := m.Render()
	if err != nil {
		return c, err
	}
	if c, err = c.Overlay(text); err == nil && m.First.Password != "" {
		c.Auth.BootstrapUsers = []config.BootstrapUser{m.First}
	}
	if len(m.sources) > 0 {
		c.Auth.Sources = m.sources // with the passwords that the text lacks
	}
	return c, err
}

// set gives a value to a key of the broker, such as amqp.heartbeatSeconds. A config.Config could not tell zero from unset.
func (m *Imported) set(key string, value any) {
	section, name, nested := strings.Cut(key, ".")
	if !nested {
		m.keys[key] = value
		return
	}
	if m.keys[section] == nil {
		m.keys[section] = make(map[string]any)
	}
	m.keys[section].(map[string]any)[name] = value
}

// importer converts settings. Each step takes the settings that it knows, and rest reports the others.
type importer struct {
	Source
	out  Imported
	errs []error

	unread   map[string]string // the variables that no step has read
	settings settings
	plugins  []string // with those that they depend on
	listed   string   // the place of the list of plug-ins; empty without one

	freesGuest bool          // the image's own file does, which no other setting has to agree with
	verifies   bool          // a listener asks clients for certificates
	loads      *setting      // that names definitions; nil without any
	defined    []definedUser // the users of the definitions
}

// fail reports an invalid setting.
func (i *importer) fail(what any, format string, args ...any) {
	i.errs = append(i.errs, fmt.Errorf("%v: %s", what, fmt.Sprintf(format, args...)))
}

// refuse reports a restriction that cannot be applied. The text ends with the remedy.
func (i *importer) refuse(what any, format string, args ...any) {
	i.errs = append(i.errs, fmt.Errorf("%v restricts access and cannot be applied: %s", what, fmt.Sprintf(format, args...)))
}
