package atom

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/namespace"
	"github.com/turnstone-mq/turnstone/internal/textfile"
)

// A Config is the Config.json of Microsoft's emulator.
type Config struct {
	file     string
	text     []byte
	logger   *slog.Logger
	entities []configured // each topic before its subscriptions
	paths    map[string]bool

	unchanged  map[string]bool // by path; see Select
	unfinished []string
}

// A configured entity has the settings of its properties, and otherwise the defaults.
type configured struct {
	namespace.Definition
	at *node
}

// ParseConfig checks the text of a file. Errors begin with the file's name, a line and a column. Unknown keys are logged.
func ParseConfig(file string, text []byte, logger *slog.Logger) (*Config, error) {
	text, err := textfile.JSON(text)
	if e, ok := errors.AsType[*textfile.LineError](err); ok {
		return nil, fmt.Errorf("%s:%d:%d: %w", file, e.Line, e.Column, e.Err)
	} else if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	c := &Config{file: file, text: text, logger: logger, paths: make(map[string]bool)}
	root, err := decodeJSON(c.text)
	if err == nil {
		err = c.addNamespace(root)
	}
	if err != nil {
		return nil, c.locate(root, err)
	}
	return c, nil
}

// locate adds a place to an error: its own if it has one.
func (c *Config) locate(n *node, err error) error {
	if e, ok := errors.AsType[nodeError](err); ok {
		n = e.at
	}
	return fmt.Errorf("%s: %w", c.place(n), err)
}

func (c *Config) place(n *node) string {
	line, column := textfile.Position(c.text, min(n.offset, len(c.text)))
	return fmt.Sprintf("%s:%d:%d", c.file, line, column)
}

// object checks that a node, unless it is nil, is an object with each key once. It logs the keys that are not among the known ones.
func (c *Config) object(n *node, known ...string) error {
	if n != nil && n.typ != objectType {
		return nodeError{n, fmt.Errorf("%s must be an object", cmp.Or(n.name, "this value"))}
	}
	seen := make(map[string]bool)
	for _, entry := range n.all() {
		key := strings.ToLower(entry.name)
		if !slices.ContainsFunc(known, func(name string) bool { return strings.EqualFold(name, key) }) {
			c.logger.Warn("key of the emulator's configuration has no effect", "at", c.place(entry), "key", entry.name)
		} else if seen[key] {
			return nodeError{entry, fmt.Errorf("%s is there twice", entry.name)}
		}
		seen[key] = true
	}
	return nil
}

// each calls a function for the elements of an array, which may be nil.
func each(array *node, visit func(*node) error) error {
	if array != nil && array.typ != arrayType {
		return nodeError{array, fmt.Errorf("%s must be an array", array.name)}
	}
	for _, n := range array.all() {
		if err := visit(n); err != nil {
			return err
		}
	}
	return nil
}

func (c *Config) addNamespace(root *node) error {
	user := root.child("UserConfig")
	namespaces := user.child("Namespaces")
	switch err := cmp.Or(c.object(root, "UserConfig", "$schema"), c.object(user, "Namespaces", "Logging")); {
	case err != nil:
		return err
	case namespaces == nil:
		return errors.New("the file has no UserConfig.Namespaces")
	case len(namespaces.children) > 1 && namespaces.typ == arrayType:
		return nodeError{namespaces.children[1], errors.New("there must be only one namespace, as in the emulator")}
	}
	return each(namespaces, func(n *node) error {
		return cmp.Or(c.object(n, "Name", "Queues", "Topics"),
			each(n.child("Queues"), func(queue *node) error { return c.add(namespace.Queue, "", queue) }),
			each(n.child("Topics"), func(topic *node) error { return c.add(namespace.Topic, "", topic) }))
	})
}

// add adds an entity with its subscriptions or rules.
func (c *Config) add(kind namespace.Kind, topic string, n *node) error {
	parts := map[namespace.Kind]string{namespace.Topic: "Subscriptions", namespace.Subscription: "Rules"}[kind]
	e := configured{namespace.Definition{Kind: kind, Path: n.textOf("Name"), Settings: namespace.Defaults()}, n}
	if err := cmp.Or(c.object(n, "Name", "Properties", parts), c.object(n.child("Properties"), elements[kind]...)); err != nil {
		return err
	} else if e.Path == "" {
		return nodeError{n, fmt.Errorf("the %s has no Name", strings.ToLower(kind.String()))}
	}
	if kind == namespace.Subscription {
		e.Path = namespace.SubscriptionPath(topic, e.Path)
	}
	err := cmp.Or(namespace.CheckPath(kind, e.Path), decodeSettings(n.child("Properties"), kind, &e.Settings), e.Check(kind))
	if err == nil && c.paths[strings.ToLower(e.Path)] {
		err = errors.New("another entity has this name; case does not count")
	}
	if err == nil && kind == namespace.Subscription {
		err = each(n.child(parts), func(rule *node) error { return c.addRule(&e, rule) })
	}
	if err != nil {
		return e.failure(err)
	}
	c.entities, c.paths[strings.ToLower(e.Path)] = append(c.entities, e), true
	if kind != namespace.Topic {
		return nil
	}
	return each(n.child(parts), func(subscription *node) error { return c.add(namespace.Subscription, e.Path, subscription) })
}

// failure returns an error with the name of the entity, and with its place unless the error has one.
func (e *configured) failure(err error) error {
	at := e.at
	if inner, ok := errors.AsType[nodeError](err); ok {
		at = inner.at
	}
	return nodeError{at, fmt.Errorf("%s %q: %w", strings.ToLower(e.Kind.String()), e.Path, err)}
}

func (c *Config) addRule(e *configured, n *node) error {
	p := n.child("Properties")
	sql, correlation, action := p.child("SqlFilter"), p.child("CorrelationFilter"), p.child("Action")
	err := cmp.Or(c.object(n, "Name", "Properties"), c.object(p, "FilterType", "SqlFilter", "CorrelationFilter", "Action"),
		c.object(sql, "SqlExpression"), c.object(action, "SqlExpression"), c.object(correlation, append(slices.Clone(correlated), "Properties")...))
	if err != nil {
		return err
	}
	r := namespace.Rule{Name: n.textOf("Name"), Action: action.textOf("SqlExpression")}
	switch typ := strings.TrimSuffix(strings.ToLower(p.textOf("FilterType")), "filter"); {
	case typ == "sql", typ == "" && sql != nil && correlation == nil:
		r.SQL = sql.textOf("SqlExpression")
	case typ == "correlation", typ == "" && sql == nil && correlation != nil:
		if r.Equals, err = decodeCorrelation(correlation, correlation.child("Properties").all()); err != nil {
			return err
		}
	default:
		return nodeError{cmp.Or(p.child("FilterType"), n), errors.New("the FilterType of a rule must be Sql or Correlation")}
	}
	if err := r.Check(); err != nil {
		return nodeError{n, err}
	}
	if hasName(e.ConfiguredRules, r.Name) {
		return nodeError{n, fmt.Errorf("another rule has the name %q", r.Name)}
	}
	e.Rules, e.ConfiguredRules = append(e.Rules, r), append(e.ConfiguredRules, r.Name)
	return nil
}

func hasName(names []string, name string) bool {
	return slices.ContainsFunc(names, func(o string) bool { return strings.EqualFold(o, name) })
}

// Apply creates the missing entities, and updates those that differ. It deletes no entity. Several nodes may call it at once, and each may
// call it again after a failure.
func (c *Config) Apply(ctx context.Context, ns namespace.Namespace) error {
	// All entities exist before the first one forwards.
	for _, step := range []func(context.Context, namespace.Namespace, configured) error{c.create, c.update} {
		for _, e := range c.entities {
			if c.unchanged[e.Path] {
				continue
			}
			if err := step(ctx, ns, e); errors.Is(err, namespace.ErrOwned) {
				c.unfinished = append(c.unfinished, e.Path)
				c.logger.Warn("entity of the emulator's configuration stays as it is", "at", c.place(e.at), "error", err)
			} else if err != nil {
				return c.locate(e.at, e.failure(err))
			}
		}
	}
	c.logger.Info("the emulator's configuration is in force", "file", c.file, "entities", len(c.entities))
	return nil
}

// Texts returns a text for each entity, by its path, that changes when the file changes the entity.
func (c *Config) Texts() (map[string][]byte, error) {
	texts := make(map[string][]byte)
	for _, e := range c.entities {
		text, err := json.Marshal([]any{e.Kind, e.Settings, e.Rules})
		if err != nil {
			return nil, c.locate(e.at, err)
		}
		texts[e.Path] = text
	}
	return texts, nil
}

// Select limits Apply to the entities that have changed, and to those that need each other: a topic and its subscriptions, and an
// entity and the targets that it forwards to. Entities that delete themselves always apply.
func (c *Config) Select(hasChanged func(path string) bool) {
	c.unchanged, c.unfinished = make(map[string]bool), nil
	var topic string // the last entity that is no subscription
	for _, e := range c.entities {
		isSubscription := topic != "" && strings.HasPrefix(e.Path, topic+"/")
		c.unchanged[e.Path] = !hasChanged(e.Path) && (e.AutoDeleteOnIdle == 0 || e.AutoDeleteOnIdle == namespace.Never)
		switch {
		case !isSubscription:
			topic = e.Path
		case !c.unchanged[e.Path]:
			c.unchanged[topic] = false
		case hasChanged(topic):
			c.unchanged[e.Path] = false
		}
	}
	for _, e := range c.entities {
		if !c.unchanged[e.Path] {
			c.unchanged[e.ForwardTo], c.unchanged[e.ForwardDeadLettersTo] = false, false
		}
	}
}

// Unfinished returns the paths of the entities that Apply could not change as the file asks.
func (c *Config) Unfinished() []string { return c.unfinished }

func (*Config) create(ctx context.Context, ns namespace.Namespace, e configured) error {
	e.ForwardTo, e.ForwardDeadLettersTo = "", ""
	if _, err := ns.Create(ctx, e.Definition); !errors.Is(err, namespace.ErrExists) {
		return err
	}
	return nil
}

// update makes the file decide about the properties that the emulator knows. The others change only if the file has them.
func (c *Config) update(ctx context.Context, ns namespace.Namespace, e configured) error {
	present, err := ns.FindKind(ctx, e.Kind, e.Path)
	if errcode.CodeOf(err) == errcode.NotFound {
		return errors.New("an object of another kind has this name: delete that object, or choose another name")
	} else if err != nil {
		return err
	}
	was := present.Settings()
	s := was
	s.LockDuration, s.TTL, s.DuplicateWindow, s.MaxDeliveries = e.LockDuration, e.TTL, e.DuplicateWindow, e.MaxDeliveries
	s.RequiresSession, s.DetectsDuplicates, s.DeadLettersExpired = e.RequiresSession, e.DetectsDuplicates, e.DeadLettersExpired
	s.ForwardTo, s.ForwardDeadLettersTo, s.ConfiguredRules, s.Keys = e.ForwardTo, e.ForwardDeadLettersTo, e.ConfiguredRules, ns.Keys(present)
	if err := cmp.Or(decodeSettings(e.at.child("Properties"), e.Kind, &s), updateRules(ctx, ns, present, was.ConfiguredRules, e)); err != nil {
		return err
	}
	if err := s.KeepFixed(e.Kind, was); err != nil {
		c.unfinished = append(c.unfinished, e.Path)
		c.logger.Warn("property of the emulator's configuration takes effect only when its entity is deleted and the broker starts again", "at", c.place(e.at), "entity", e.Path, "error", err)
	}
	e.Settings = s
	_, err = ns.Replace(ctx, e.Definition)
	return err
}

// updateRules brings the file's rules into force, and removes those that it had before. Rules that clients have added stay. A subscription
// without rules in the file has the default rule.
func updateRules(ctx context.Context, ns namespace.Namespace, subscription *namespace.Entity, before []string, e configured) error {
	wanted := e.Rules
	switch {
	case len(before) == 0 && len(wanted) > 0:
		before = []string{namespace.DefaultRule}
	case len(before) > 0 && len(wanted) == 0:
		wanted = []namespace.Rule{{Name: namespace.DefaultRule, SQL: namespace.TrueFilter}}
	}
	for _, r := range wanted {
		err := ns.AddRule(ctx, subscription, r)
		if errors.Is(err, namespace.ErrExists) {
			err = ns.ReplaceRule(ctx, subscription, r)
		}
		if err != nil {
			return err
		}
	}
	for _, name := range before {
		if slices.ContainsFunc(wanted, func(r namespace.Rule) bool { return strings.EqualFold(r.Name, name) }) {
			continue
		}
		if err := ns.RemoveRule(ctx, subscription, name); err != nil && errcode.CodeOf(err) != errcode.NotFound {
			return err
		}
	}
	return nil
}
