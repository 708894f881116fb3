// Package activemq reads the activemq.xml of ActiveMQ Classic or the broker.xml of Artemis with their files of users, and converts them
// to the configuration and the objects of this broker. The command "import activemq" calls it. docs/migrate/activemq.md has the
// tables.
//
// Two rules hold throughout. Every element and attribute that the conversion has not asked for is reported. A restriction that has no
// counterpart grants nothing.
package activemq

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/foreign"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Imported is the result of reading a configuration.
type Imported struct {
	// Config has the keys that the configuration sets; the others are zero and mean their defaults.
	Config config.Config
	// Objects are in the order in which they can be applied.
	Objects []object.Object
	// The report has no passwords.
	foreign.Report
}

// Import reads a configuration and the files that belong to it. Placeholders that no file defines are looked up in the environment.
func Import(path string, environment func(name string) (string, bool)) (*Imported, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	i := &importer{
		path: path, environment: environment, properties: make(map[string]string),
		added: make(map[object.Key]bool), users: make(map[string]*user), forwards: make(map[string]*forward),
	}
	i.out.Config.Dialect = config.DialectActiveMQ
	root, err := readXML(path)
	if err != nil {
		return nil, err
	}
	if err := i.include(root); err != nil {
		return nil, err
	}
	if core := root.find("core"); core != nil {
		err = i.artemis(root, core)
	} else if broker := root.find("broker"); broker != nil {
		err = i.classic(root, broker)
	} else {
		err = fmt.Errorf("%s has no element broker or core: name the activemq.xml of ActiveMQ Classic or the broker.xml of Artemis", path)
	}
	if err != nil {
		return nil, err
	}
	i.finishListeners()
	i.finishForwards()
	i.reportUnread(root)
	if len(i.errs) > 0 {
		return nil, errors.Join(i.errs...)
	}
	slices.SortFunc(i.out.Objects, func(a, b object.Object) int { return a.Compare(b.Key) })
	return &i.out, foreign.Check(path, i.out.Config)
}

// importer makes objects and a configuration of elements.
type importer struct {
	path        string
	environment func(string) (string, bool)
	properties  map[string]string // the values of placeholders
	includes    int               // files that XInclude has read

	out      Imported
	errs     []error // of the security settings that cannot be applied
	added    map[object.Key]bool
	forwards map[string]*forward // by the queue's name

	users    map[string]*user
	guest    *user // has the groups of clients without a name; nil if they are refused
	anyName  bool  // clients with an unknown name are guests too
	isLocked bool  // a restriction has no counterpart, so no one gets a right
}

// name returns the configuration's name for reports that concern no single line of it.
func (i *importer) name() string { return filepath.Base(i.path) }

// refuse reports a security setting that cannot be applied, which ends the import.
func (i *importer) refuse(e *element, name string, why any) {
	i.errs = append(i.errs, fmt.Errorf("%s %s restricts access and cannot be applied: %v", e.place(), name, why))
}

// drop reports an element with all that it contains.
func (i *importer) drop(e *element, format string, args ...any) {
	e.readAll()
	i.out.Skip(e, format, args...)
}

// lock reports something that may restrict clients in an unknown way.
func (i *importer) lock(at any, why string) {
	if e, is := at.(*element); is {
		e.readAll()
	}
	i.isLocked = true
	i.out.Skip(at, "%s. It may restrict clients, so no one gets any rights: set them yourself, or import a copy without it", why)
}

// add adds an object unless it exists, and reports whether it exists now. It reports an object that the broker would refuse.
func (i *importer) add(at any, kind object.Kind, name string, spec any) bool {
	vhost := ""
	if kind.InVirtualHost() {
		vhost = object.DefaultVirtualHost
	}
	o, err := object.New(kind, vhost, name, spec)
	if i.added[o.Key] {
		return true
	}
	if err == nil {
		_, err = catalog.Check(o)
	}
	if err == nil && hasPlaceholder(name) {
		err = errPlaceholder
	}
	if err != nil {
		i.out.Skip(at, "the %s is left out: %v", kind, err)
		return false
	}
	i.added[o.Key], i.out.Objects = true, append(i.out.Objects, o)
	return true
}
