package catalog

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/turnstone-mq/turnstone/broker/internal/model/rule"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Tags of users: an administrator may change the broker through the admin API, a user with the tag monitoring may
// read it. The others are those of RabbitMQ's users and give no permission here.
const (
	TagAdministrator = "administrator"
	TagMonitoring    = "monitoring"
)

// builtIn are the exchanges that every virtual host has without a declaration.
var builtIn = []string{"", "amq.direct", "amq.fanout", "amq.topic", "amq.headers", "amq.match"}

// BuiltIn reports whether an exchange exists without a declaration.
func BuiltIn(exchange string) bool { return slices.Contains(builtIn, exchange) }

const (
	longestName      = 255 // bytes; AMQP 0-9-1 short strings hold no more
	longestUserEntry = 1024
	longestRef       = 1024
	maxAssignments   = 1000
	maxTags          = 32
	generatedQueue   = "amq.gen-"
)

// checkKey checks the name of an object.
func checkKey(k object.Key, owner string) (object.Reason, error) {
	if !slices.Contains(object.AllKinds, k.Kind) {
		return object.ReasonInvalid, fmt.Errorf("kind %q does not exist; there are %v", k.Kind, object.AllKinds)
	}
	inHost := k.Kind.InVirtualHost()
	switch {
	case inHost && k.VirtualHost == "":
		return object.ReasonInvalid, fmt.Errorf("%s needs a vhost; the default one is \"/\"", k)
	case !inHost && k.VirtualHost != "":
		return object.ReasonInvalid, fmt.Errorf("a %s does not belong to a vhost: leave vhost empty", k.Kind)
	case kinds[k.Kind].name != nil:
		return "", nil // its name is made of names in its spec, which are checked
	case k.Kind == object.KindExchange && BuiltIn(k.Name):
		return object.ReasonProtected, fmt.Errorf("%s is built in and cannot be declared", k)
	case (k.Kind == object.KindExchange || k.Kind == object.KindQueue) && strings.HasPrefix(k.Name, "amq."):
		if owner == Anyone && k.Kind == object.KindQueue && strings.HasPrefix(k.Name, generatedQueue) {
			return "", nil
		}
		return object.ReasonProtected, fmt.Errorf("%s: names that begin with amq. are reserved: choose another name", k)
	}
	if err := CheckName(k.Name); err != nil {
		return object.ReasonInvalid, fmt.Errorf("name of a %s: %w", k.Kind, err)
	}
	return "", nil
}

// CheckName returns why a text cannot be the name of an object.
func CheckName(name string) error {
	switch {
	case name == "":
		return errors.New("must not be empty")
	case len(name) > longestName:
		return fmt.Errorf("is %d bytes long, the maximum is %d", len(name), longestName)
	case !utf8.ValidString(name) || strings.ContainsRune(name, 0):
		return fmt.Errorf("%q must be UTF-8 without NUL", name)
	}
	return nil
}

// Check returns an object with its spec in the stored form, or a rule that it breaks in every catalogue.
func Check(o object.Object) (object.Object, error) {
	_, err := checkKey(o.Key, "")
	if err = cmp.Or(err, CheckForm(object.Change{Object: o})); err != nil {
		return o, err
	}
	return check(o, KeepUnknown)
}

// check validates an object's spec and returns the object with the spec in its stored form.
func check(o object.Object, strict Strictness) (object.Object, error) {
	o.Owner, o.Revision, o.ID = "", 0, 0
	err := kinds[o.Kind].check(&o, strict)
	return o, err
}

func encode(spec any) json.RawMessage {
	b, err := json.Marshal(spec)
	if err != nil {
		panic(fmt.Sprintf("spec %#v is not plain data: %v", spec, err))
	}
	return b
}

func checkVirtualHost(s *object.VirtualHostSpec) error {
	if s.MaxConnections < 0 || s.MaxQueues < 0 {
		return errors.New("maxConnections and maxQueues must not be negative; zero is unlimited")
	}
	for _, e := range s.Events {
		if !slices.Contains(object.EventKinds, e) {
			return fmt.Errorf("events: %q does not exist; there are %v", e, object.EventKinds)
		}
	}
	slices.Sort(s.Events)
	s.Events = slices.Compact(s.Events)
	if s.DefaultQueueType != "" && !slices.Contains(object.QueueTypes, s.DefaultQueueType) {
		return fmt.Errorf("defaultQueueType %q does not exist; there are %v", s.DefaultQueueType, object.QueueTypes)
	}
	if s.TopicMapping != "" && !slices.Contains(object.TopicMappings, s.TopicMapping) {
		return fmt.Errorf("topicMapping %q does not exist; there are %v", s.TopicMapping, object.TopicMappings)
	}
	return checkTags(&s.Tags)
}

// checkTags checks the tags of a user or a virtual host, and leaves them sorted, each once.
func checkTags(tags *[]string) error {
	slices.Sort(*tags)
	if *tags = slices.Compact(*tags); len(*tags) > maxTags {
		return fmt.Errorf("tags: there are %d, the maximum is %d", len(*tags), maxTags)
	}
	for _, t := range *tags {
		if err := CheckName(t); err != nil {
			return fmt.Errorf("tags: a tag %w", err)
		}
	}
	return nil
}

func checkUser(s *object.UserSpec) error {
	if s.Password != "" && s.PasswordHash != "" {
		return errors.New("password and passwordHash are mutually exclusive: write one of them")
	}
	if s.NoPassword && (s.Password != "" || s.PasswordHash != "" || s.OverlapSeconds != 0) {
		return errors.New("noPassword takes the password away at once: leave it out, or password, passwordHash and overlapSeconds")
	}
	if s.PasswordHash != "" && !slices.ContainsFunc(object.HashPrefixes, func(begin string) bool { return strings.HasPrefix(s.PasswordHash, begin) }) {
		return errors.New("passwordHash must have the form $argon2id$v=19$m=…,t=…,p=…$salt$hash, or be one of RabbitMQ's behind $rabbit-sha256$, $rabbit-sha512$ or $rabbit-md5$, or one of Mosquitto's behind $mosquitto, or one of Artemis' behind $artemis$")
	}
	if len(s.Password) > longestUserEntry || len(s.PasswordHash) > longestUserEntry {
		return fmt.Errorf("password and passwordHash must not be longer than %d bytes", longestUserEntry)
	}
	if err := checkScram(s); err != nil {
		return err
	}
	if err := checkKeys(s); err != nil {
		return err
	}
	if err := s.CheckLogin(); err != nil {
		return err
	}
	slices.Sort(s.ClientIDs)
	s.ClientIDs = slices.Compact(s.ClientIDs)
	if err := checkTags(&s.Tags); err != nil {
		return err
	}
	if err := s.Limits.Check(); err != nil {
		return fmt.Errorf("limits.%w", err)
	}
	return checkTexts(s.DisplayName, s.Description)
}

// checkKeys refuses a shared access key in clear. The hub has sealed the valid ones.
func checkKeys(s *object.UserSpec) error {
	if key := cmp.Or(s.PrimaryKey, s.SecondaryKey); key != "" {
		return fmt.Errorf("primaryKey and secondaryKey: %w", cmp.Or(object.CheckAccessKey(key), errors.New("only a running broker can encrypt a key")))
	}
	if len(s.SealedKeys.Primary) > longestUserEntry || len(s.SealedKeys.Secondary) > longestUserEntry {
		return fmt.Errorf("sealedKeys must not be longer than %d bytes", longestUserEntry)
	}
	return nil
}

func checkTexts(displayName, description string) error {
	if len(displayName) > longestUserEntry || len(description) > longestUserEntry {
		return fmt.Errorf("displayName and description must not be longer than %d bytes", longestUserEntry)
	}
	return nil
}

func checkAssignments(roles []object.RoleAssignment) error {
	if len(roles) > maxAssignments {
		return fmt.Errorf("roles: there are %d, the maximum is %d", len(roles), maxAssignments)
	}
	seen := make(map[string]bool, len(roles))
	for i, r := range roles {
		if err := CheckName(r.Name); err != nil {
			return fmt.Errorf("roles[%d].name: %w", i, err)
		}
		if seen[r.Name] {
			return fmt.Errorf("roles[%d].name: %q is named twice: name it once", i, r.Name)
		}
		seen[r.Name] = true
	}
	return nil
}

func checkScram(s *object.UserSpec) error {
	if len(s.Scram) > 0 && s.PasswordHash == "" {
		return errors.New("scram must hold the keys of the same password as passwordHash: set both, or set password to have the broker derive them")
	}
	for i, entry := range s.Scram {
		k, err := object.ParseScramKeys(entry)
		if err != nil {
			return fmt.Errorf("scram[%d]: %w", i, err)
		}
		if slices.ContainsFunc(s.Scram[:i], func(other string) bool { return strings.HasPrefix(other, k.Mechanism+"$") }) {
			return fmt.Errorf("scram[%d]: keys of %s already exist: write them once", i, k.Mechanism)
		}
	}
	return nil
}

func checkPermission(s *object.PermissionSpec) error {
	if s.Configure != "" || s.Write != "" || s.Read != "" || len(s.Topics)+len(s.Roles) > 0 {
		s.NoAccess = false // a program that edits the expressions may not know the field
	}
	if err := cmp.Or(checkAccess("", s.Configure, s.Write, s.Read), checkAssignments(s.Roles)); err != nil {
		return err
	}
	for i, t := range s.Topics {
		if err := topic.CheckFilter(t.Filter, 0); err != nil {
			return fmt.Errorf("topics[%d].filter: %w", i, err)
		}
		if !t.Publish && !t.Subscribe {
			return fmt.Errorf("topics[%d]: allows nothing: set publish or subscribe, or leave the rule out", i)
		}
	}
	for i, t := range s.TopicPermissions {
		at := fmt.Sprintf("topicPermissions[%d].", i)
		if t.Exchange == "" {
			return errors.New(at + "exchange must not be empty: name a topic exchange")
		}
		if slices.ContainsFunc(s.TopicPermissions[:i], func(o object.TopicPermission) bool { return o.Exchange == t.Exchange }) {
			return fmt.Errorf("%sexchange: %q is named twice: name it once", at, t.Exchange)
		}
		if err := checkAccess(at, "", t.Write, t.Read); err != nil {
			return err
		}
	}
	return nil
}

func checkRole(s *object.RoleSpec) error {
	if err := s.Check(); err != nil {
		return err
	}
	if err := cmp.Or(checkAccess("", s.Configure, s.Write, s.Read), checkAssignments(s.Roles), checkTexts(s.DisplayName, s.Description)); err != nil {
		return err
	}
	if s.Users == nil {
		s.Users = []string{} // readers expect a list
	}
	for i, r := range s.Topics {
		if err := topic.CheckFilter(r.Filter, 0); err != nil {
			return fmt.Errorf("topics[%d].filter: %w", i, err)
		}
	}
	return nil
}

// checkAccess checks the expressions of a permission, whose fields' names have a prefix.
func checkAccess(prefix, configure, write, read string) error {
	return cmp.Or(checkExpression(prefix+"configure", configure), checkExpression(prefix+"write", write), checkExpression(prefix+"read", read))
}

func checkExpression(field, expression string) error {
	if err := object.CheckExpression(expression); err != nil {
		return fmt.Errorf("%s: %w", field, err)
	}
	return nil
}

func checkTopicPolicy(s *object.TopicPolicySpec) error {
	if s.Filter == "" && s.QueuePattern == "" && len(s.AutoSubscribe) == 0 {
		return errors.New("filter, queuePattern or autoSubscribe must be set: the policy would cover nothing")
	}
	if s.Filter != "" {
		if err := topic.CheckFilter(s.Filter, 0); err != nil {
			return fmt.Errorf("filter: %w", err)
		}
	}
	if s.MaxQoS != nil && *s.MaxQoS > 2 {
		return fmt.Errorf("maxQoS: %d is not 0, 1 or 2", *s.MaxQoS)
	}
	if s.MessageExpirySeconds < 0 || s.MaxPayloadBytes < 0 || s.MaxMessagesPerSecond < 0 || s.MaxBytesPerSecond < 0 {
		return errors.New("messageExpirySeconds, maxPayloadBytes, maxMessagesPerSecond and maxBytesPerSecond must not be negative; zero is unlimited")
	}
	if err := s.OnExcess.Check(); err != nil {
		return err
	}
	if s.OnExcess != "" && s.MaxMessagesPerSecond == 0 && s.MaxBytesPerSecond == 0 {
		return errors.New("onExcess needs maxMessagesPerSecond or maxBytesPerSecond")
	}
	if err := checkRewrite(s); err != nil {
		return fmt.Errorf("rewrite%w", err)
	}
	if err := checkAutoSubscribe(s.AutoSubscribe); err != nil {
		return err
	}
	if err := checkExpression("queuePattern", s.QueuePattern); err != nil {
		return err
	}
	if s.QueuePattern == "" && len(s.QueueArguments) > 0 {
		return errors.New("queueArguments need a queuePattern to select the queues")
	}
	if err := checkQueueArguments(s.QueueArguments, RefuseUnknown); err != nil {
		return fmt.Errorf("queueArguments: %w", err)
	}
	return nil
}

// CheckExchange returns the rule that an exchange's spec breaks, also for exchanges that are no objects.
func CheckExchange(s object.ExchangeSpec, strict Strictness) error {
	if !slices.Contains(object.ExchangeTypes, s.Type) {
		return fmt.Errorf("type %q does not exist; there are %v", s.Type, object.ExchangeTypes)
	}
	if err := cmp.Or(checkHashing(s, strict), checkDelaying(s, strict)); err != nil {
		return err
	}
	if hops, _, _ := s.Arguments.Int(object.FederationMaxHops); s.Type == object.ExchangeFederation && hops < 1 {
		return fmt.Errorf("an exchange of type %s needs the argument %q, a number from 1", s.Type, object.FederationMaxHops)
	}
	for name := range s.Arguments {
		if name == object.Metadata {
			if err := table(s.Arguments, name); err != nil {
				return err
			}
		} else if strict == RefuseUnknown && strings.HasPrefix(name, "x-") && name != object.DelayedType && s.Type != object.ExchangeFederation {
			return fmt.Errorf("argument %q of exchanges is not supported: leave it out", name)
		}
	}
	alternate, _, err := s.Arguments.Text("alternate-exchange")
	if err == nil && len(alternate) > longestName {
		err = fmt.Errorf("alternate-exchange is %d bytes long, the maximum is %d", len(alternate), longestName)
	}
	return err
}

// checkHashing checks that a consistent-hash exchange hashes only one property.
func checkHashing(s object.ExchangeSpec, strict Strictness) error {
	if strict == KeepUnknown && s.RoutesAs() != object.ExchangeConsistentHash {
		return nil // other exchanges ignore them
	}
	header, byHeader, err := s.Arguments.Text(object.HashHeader)
	if err != nil {
		return err
	}
	property, byProperty, err := s.Arguments.Text(object.HashProperty)
	switch {
	case err != nil:
		return err
	case !byHeader && !byProperty:
		return nil
	case s.RoutesAs() != object.ExchangeConsistentHash:
		return fmt.Errorf("arguments %q and %q are for exchanges of type %s: leave them out", object.HashHeader, object.HashProperty, object.ExchangeConsistentHash)
	case byHeader && byProperty:
		return fmt.Errorf("arguments %q and %q are mutually exclusive: leave one out", object.HashHeader, object.HashProperty)
	case byHeader && header == "":
		return fmt.Errorf("argument %q must not be empty", object.HashHeader)
	case byProperty && !slices.Contains(object.HashProperties, property):
		return fmt.Errorf("argument %q: %q does not exist; there are %v", object.HashProperty, property, object.HashProperties)
	}
	return nil
}

// checkDelaying checks that an exchange that delays messages names the type by which it routes them.
func checkDelaying(s object.ExchangeSpec, strict Strictness) error {
	if strict == KeepUnknown && s.Type != object.ExchangeDelayed {
		return nil // other exchanges ignore it
	}
	as, there, err := s.Arguments.Text(object.DelayedType)
	switch {
	case err != nil:
		return err
	case s.Type != object.ExchangeDelayed && there:
		return fmt.Errorf("argument %q is for exchanges of type %s: leave it out", object.DelayedType, object.ExchangeDelayed)
	case s.Type == object.ExchangeDelayed && (as == object.ExchangeDelayed || !slices.Contains(object.ExchangeTypes, as)):
		return fmt.Errorf("argument %q must be the routing type of the exchange, such as %s, and not %q", object.DelayedType, object.ExchangeDirect, as)
	}
	return nil
}

func checkBinding(s *object.BindingSpec) error {
	if s.DestinationType != object.DestinationQueue && s.DestinationType != object.DestinationExchange {
		return fmt.Errorf("destinationType %q does not exist; there are %q and %q", s.DestinationType, object.DestinationQueue, object.DestinationExchange)
	}
	if s.Source == "" {
		return errors.New("the default exchange has a binding to every queue already: name another source")
	}
	if s.Destination == "" {
		return errors.New("destination must not be empty")
	}
	if len(s.RoutingKey) > longestName {
		return fmt.Errorf("routingKey is %d bytes long, the maximum is %d", len(s.RoutingKey), longestName)
	}
	match, ok, err := s.Arguments.Text("x-match")
	if err != nil {
		return err
	}
	if matches := []string{"all", "any", "all-with-x", "any-with-x"}; ok && !slices.Contains(matches, match) {
		return fmt.Errorf("argument \"x-match\": %q does not exist; there are %v", match, matches)
	}
	return rule.Check(s.Arguments)
}

// inequivalent returns an error with the field, among those that cannot be changed in place, in which two objects of
// one key differ.
func inequivalent(before *object.Object, wanted object.Object, e Equivalence) error {
	differ := func(field string, want, have any) error {
		return fmt.Errorf("inequivalent '%s' of %s: wanted %v but it is %v, and cannot be changed in place: delete it first, or keep the current value", field, wanted.Key, want, have)
	}
	argument := func(compare func(want, have object.Arguments) (string, bool), want, have object.Arguments) error {
		if name, ok := compare(want, have); ok {
			return differ(name, show(want, name), show(have, name))
		}
		return nil
	}
	switch wanted.Kind {
	case object.KindExchange:
		w, b := Stored[object.ExchangeSpec](&wanted), Stored[object.ExchangeSpec](before)
		switch {
		case w.Type != b.Type:
			return differ("type", w.Type, b.Type)
		case w.Durable != b.Durable:
			return differ("durable", w.Durable, b.Durable)
		case w.AutoDelete != b.AutoDelete:
			return differ("autoDelete", w.AutoDelete, b.AutoDelete)
		case w.Internal != b.Internal:
			return differ("internal", w.Internal, b.Internal)
		}
		return argument(e.Exchange, w.Arguments, b.Arguments)
	case object.KindQueue:
		w, b := Stored[object.QueueSpec](&wanted), Stored[object.QueueSpec](before)
		switch {
		case w.Durable != b.Durable:
			return differ("durable", w.Durable, b.Durable)
		case w.AutoDelete != b.AutoDelete:
			return differ("autoDelete", w.AutoDelete, b.AutoDelete)
		}
		return argument(e.Queue, w.Arguments, b.Arguments)
	}
	return nil // a binding is identified by all its fields, the other kinds change in place
}

func show(a object.Arguments, name string) any {
	if v, ok := a[name]; ok {
		return fmt.Sprintf("%v", v)
	}
	return "unset"
}
