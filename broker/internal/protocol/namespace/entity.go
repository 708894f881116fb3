package namespace

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A Definition is a wanted entity.
type Definition struct {
	Kind Kind
	Path string // see SubscriptionPath
	Settings
	// Rules are given to a new subscription. Without any, it gets DefaultRule.
	Rules []Rule
	// Sender and DeadLetterSender authorize a new ForwardTo and ForwardDeadLettersTo. Nil stands for the user's own access.
	Sender, DeadLetterSender Sender
}

const (
	// maxPath is the size of the longest path in bytes. The catalogue allows no longer name.
	maxPath = 255
	// maxShortName is the length of the longest name of a subscription or a rule.
	maxShortName = 50
)

func isUnfitInName(c rune) bool {
	return !unicode.IsLetter(c) && !unicode.IsDigit(c) && !strings.ContainsRune("._-~+$", c)
}

// CheckPath returns why a new entity cannot have a path.
func CheckPath(kind Kind, path string) error {
	name, limit := path, maxPath
	switch kind {
	case Subscription:
		if _, name, _ = cutSubscription(path); !strings.HasSuffix(path, subscriptions+name) || utf8.RuneCountInString(name) > maxShortName {
			return invalid("the name of a subscription must have 1 to %d characters, and no slash", maxShortName)
		}
	case Topic:
		limit -= len(object.InboxSuffix)
	case Queue:
	}
	if len(path) > limit {
		return invalid("the path of a %s must not be longer than %d bytes", strings.ToLower(kind.String()), limit)
	}
	if strings.HasPrefix(path, "amq.") {
		return invalid("names that begin with amq. are reserved")
	}
	for i, segment := range strings.Split(name, "/") {
		if strings.Trim(segment, ".") == "" || segment[0] == '$' || strings.ContainsFunc(segment, isUnfitInName) {
			return invalid("'%s' is no valid name: each part between slashes must consist of letters, digits and . - _ ~ + $, and must not begin with $", name)
		}
		if i > 0 && strings.EqualFold("/"+segment+"/", subscriptions) {
			return invalid("'%s' is no valid name: the part Subscriptions is reserved", name)
		}
	}
	return nil
}

func (e *Entity) resource() auth.Resource {
	if e.Kind == Topic {
		return auth.OnExchange
	}
	return auth.OnQueue
}

// MayManage returns why the user may not read and change the settings of an entity.
func (ns Namespace) MayManage(e *Entity) error {
	if ns.own {
		return nil
	}
	return ns.Access.Configure(e.resource(), e.Name)
}

// Create creates an entity. The cause of the error is ErrExists if an entity of any kind has the path in any case.
func (ns Namespace) Create(ctx context.Context, d Definition) (*Entity, error) {
	if err := retry(ctx, func() error { return ns.create(ctx, d) }); err != nil {
		return nil, err
	}
	return ns.Find(ctx, d.Path)
}

func (ns Namespace) create(ctx context.Context, d Definition) error {
	e := &Entity{Kind: d.Kind, Name: d.Path}
	var noTopic error
	if topicPath, name, ok := cutSubscription(d.Path); ok && d.Kind == Subscription {
		var topic *Entity
		if topic, noTopic = ns.FindKind(ctx, Topic, topicPath); noTopic == nil {
			e.Topic, e.Name = topic.Name, SubscriptionPath(topic.Name, name)
		}
	}
	if err := cmp.Or(ns.MayManage(e), CheckPath(d.Kind, e.Name), noTopic, d.Check(d.Kind), ns.Hub.Node().AwaitLease(ctx)); err != nil {
		return err
	}
	if ns.Host.IsTaken(e.Name) {
		return cmp.Or(ns.Hub.Node().AwaitVisible(ctx), errExists(e.Name))
	}
	rules, err := ns.firstRules(e, d.Rules)
	if err != nil {
		return err
	}
	a, err := ns.arguments(ctx, e, nil, nil, d)
	if err != nil {
		return err
	}
	stamp(a, keyCreated, keyUpdated)
	if d.Kind != Topic {
		return ns.edit(ctx, hub.Edit{Changes: append(rules, ns.creation(object.KindQueue, e.Name, object.QueueSpec{Durable: true, Arguments: a}))})
	}
	edit := hub.Edit{Changes: []object.Change{ns.creation(object.KindExchange, e.Name, object.ExchangeSpec{Type: object.ExchangeFanout, Durable: true, Arguments: a})}}
	if ns.ExistingInbox(e) != nil { // another protocol has deleted an exchange of this name
		inbox, err := ns.inboxChange(e.Name, a)
		if err != nil {
			return err
		}
		edit.Changes, edit.InPlace = append(edit.Changes, inbox), true
	}
	return ns.edit(ctx, edit)
}

// firstRules returns the creations of a new entity's rules.
func (ns Namespace) firstRules(e *Entity, rules []Rule) (changes []object.Change, err error) {
	if e.Kind != Subscription {
		return nil, nil
	}
	if len(rules) == 0 {
		rules = []Rule{{Name: DefaultRule, SQL: TrueFilter}}
	}
	for _, r := range rules {
		if err := r.Check(); err != nil {
			return nil, err
		}
		changes = append(changes, ns.ruleCreation(e, r))
	}
	return changes, ns.mayBind(e)
}

// arguments returns the stored arguments of an entity, changed from its present settings to the wanted ones. A new entity has neither.
func (ns Namespace) arguments(ctx context.Context, e *Entity, stored object.Arguments, was *Settings, d Definition) (object.Arguments, error) {
	a, m := make(object.Arguments), make(object.Arguments)
	maps.Copy(a, stored)
	maps.Copy(m, (&Entity{Arguments: stored}).metadata())
	var oldArguments, oldMetadata object.Arguments
	if was != nil {
		oldArguments, oldMetadata = was.encode(e.Kind)
	}
	if d.Partitioned && d.MaxMegabytes <= maxPartitionMegabytes && (was == nil || d.MaxMegabytes != was.MaxMegabytes) {
		d.MaxMegabytes *= partitions
	}
	newArguments, newMetadata := d.encode(e.Kind)
	patch(a, oldArguments, newArguments)
	patch(m, oldMetadata, newMetadata)
	if e.Kind != Subscription {
		if err := ns.setKeys(e, m, d.Keys); err != nil {
			return nil, err
		}
	}
	if e.Kind != Topic {
		if err := cmp.Or(ns.direct(ctx, e, forwarding, a, m, d.ForwardTo, d.Sender), ns.direct(ctx, e, deadLetters, a, m, d.ForwardDeadLettersTo, d.DeadLetterSender)); err != nil {
			return nil, err
		}
	}
	if delete(a, object.Metadata); len(m) > 0 {
		a[object.Metadata] = map[string]any(m)
	}
	return a, nil
}

// stamp sets some keys of the metadata in a result of Namespace.arguments to the present time.
func stamp(a object.Arguments, keys ...string) {
	m, ok := a[object.Metadata].(map[string]any)
	if !ok {
		m = make(map[string]any)
		a[object.Metadata] = m
	}
	now := time.Now().UnixMilli()
	for _, key := range keys {
		m[key] = now
	}
}

// Replace gives an entity other settings, and keeps its messages and rules. It stores nothing if they are the same.
func (ns Namespace) Replace(ctx context.Context, d Definition) (*Entity, error) {
	if err := retry(ctx, func() error { return ns.replace(ctx, d) }); err != nil {
		return nil, err
	}
	return ns.Find(ctx, d.Path)
}

// findManaged is FindKind for a user who must be able to manage the entity, whether it exists or not.
func (ns Namespace) findManaged(ctx context.Context, kind Kind, path string) (*Entity, error) {
	e, err := ns.FindKind(ctx, kind, path)
	if err != nil {
		return nil, cmp.Or(ns.MayManage(&Entity{Kind: kind, Name: path}), err)
	}
	return e, ns.MayManage(e)
}

func (ns Namespace) replace(ctx context.Context, d Definition) error {
	e, err := ns.findManaged(ctx, d.Kind, d.Path)
	if err != nil {
		return err
	}
	o, err := ns.storedEntity(e)
	if err != nil {
		return err
	}
	exchange, queue := new(object.ExchangeSpec), new(object.QueueSpec)
	spec, stored, running := any(exchange), &exchange.Arguments, e.Arguments
	if e.Kind == Topic {
		*exchange, err = object.Decode[object.ExchangeSpec](o)
	} else {
		spec, stored, running = queue, &queue.Arguments, e.Queue.Spec().Arguments
		*queue, err = object.Decode[object.QueueSpec](o)
	}
	if _, differ := stored.Differ(running); err == nil && differ {
		err = errcode.Wrap(errcode.Unavailable, "other clients change the same entity: try again", hub.ErrChanged)
	}
	was := e.Settings()
	if err := cmp.Or(err, d.KeepFixed(e.Kind, was), d.check(e.Kind, was)); err != nil {
		return err
	}
	a, err := ns.arguments(ctx, e, *stored, &was, d)
	if _, differ := a.Differ(*stored); err != nil || !differ {
		return err
	}
	if err := checkUnowned(o); err != nil {
		return err
	}
	stamp(a, keyUpdated)
	*stored = a
	changes := []object.Change{replacement(o, spec)}
	if e.Kind == Topic {
		inbox, err := ns.inboxChange(e.Name, a)
		if err != nil {
			return err
		}
		changes = append(changes, inbox)
	}
	return ns.edit(ctx, hub.Edit{Changes: changes, InPlace: true})
}

// Delete deletes an entity with its messages and rules, and a topic with its subscriptions and its inbox.
func (ns Namespace) Delete(ctx context.Context, kind Kind, path string) error {
	var e *Entity
	err := retry(ctx, func() (err error) {
		if e, err = ns.findManaged(ctx, kind, path); err != nil {
			return err
		}
		o, err := ns.storedEntity(e)
		if err = cmp.Or(err, checkUnowned(o)); err != nil {
			return err
		}
		if kind == Topic {
			return ns.deleteWithQueues(ctx, e, o)
		}
		return ns.edit(ctx, hub.Edit{Changes: []object.Change{deletion(o)}})
	})
	if err != nil || kind != Topic {
		return err
	}
	return retry(ctx, func() error { // for a subscription that was created between the look and the deletion
		if o, again := ns.stored(object.KindExchange, e.Name); !again {
			return ns.deleteWithQueues(ctx, e, o)
		}
		return nil
	})
}

// maxDeletions is how many queues one edit deletes, so that it holds up no other change for long.
const maxDeletions = 100

// deleteWithQueues deletes the queues of a topic, and with the last of them its exchange, which may be missing.
func (ns Namespace) deleteWithQueues(ctx context.Context, topic *Entity, exchange object.Object) error {
	var deletions []object.Change
	names, _ := ns.Host.Folder(filing, subscriptionFolder(topic.Name), 0, math.MaxInt)
	for _, name := range append(names, topic.Name+object.InboxSuffix) {
		o, ok := ns.stored(object.KindQueue, name)
		if !ok {
			continue
		}
		err := checkUnowned(o)
		if !isInbox(name) {
			err = cmp.Or(ns.MayManage(&Entity{Kind: Subscription, Name: name}), err)
		}
		if err != nil {
			return err
		}
		deletions = append(deletions, deletion(o))
	}
	if exchange.Revision != 0 {
		deletions = append(deletions, deletion(exchange))
	}
	for portion := range slices.Chunk(deletions, maxDeletions) {
		if exchange.Revision == 0 {
			portion = append(portion, absence(exchange.Key))
		}
		if err := ns.edit(ctx, hub.Edit{Changes: portion}); err != nil {
			return err
		}
	}
	return nil
}
