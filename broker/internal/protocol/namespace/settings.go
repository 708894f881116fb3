package namespace

import (
	"cmp"
	"maps"
	"math"
	"reflect"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// Settings are the properties of an entity. Each kind ignores those that it does not have.
type Settings struct {
	LockDuration, TTL, AutoDeleteOnIdle time.Duration // each may be Never
	DuplicateWindow                     time.Duration // it has an effect with DetectsDuplicates

	MaxDeliveries, MaxMegabytes int64 // each may be Unlimited
	MaxMessageKilobytes         int64 // zero if only the broker's limit applies

	RequiresSession, DetectsDuplicates, DeadLettersExpired bool

	Status       string
	UserMetadata string
	// ForwardTo and ForwardDeadLettersTo are the URI or the path of a queue or topic; empty for none.
	ForwardTo, ForwardDeadLettersTo string
	Keys                            []Key

	// These are only stored.
	Partitioned, Express, Batched, Ordered, DeadLettersFilterErrors bool
	// ConfiguredRules are the names of the subscription's rules that have come from a file.
	ConfiguredRules []string
}

// The values of settings without a limit. A duration beyond object.MaxMillis counts as Never.
const (
	Never     time.Duration = math.MaxInt64
	Unlimited               = math.MaxInt32
)

// Defaults returns the settings that a new entity has unless it asks for others.
func Defaults() Settings {
	return Settings{
		LockDuration: time.Minute, TTL: Never, AutoDeleteOnIdle: Never, DuplicateWindow: 10 * time.Minute, MaxDeliveries: 10, MaxMegabytes: 1024,
		Status: statusActive, Batched: true, DeadLettersFilterErrors: true,
	}
}

// The arguments of queues that package object does not name.
const (
	messageTTL    = "x-message-ttl"
	expires       = "x-expires"
	deliveryLimit = "x-delivery-limit"
	maxBytes      = "x-max-length-bytes"
	overflow      = "x-overflow"
)

// The other keys in the object.Metadata of an entity. Durations and times are in milliseconds.
const (
	keyIdle            = "idleTimeout"           // where x-expires does not apply
	keyUnusedWindow    = "unusedDuplicateWindow" // without detection
	keyMaxBytes        = "maxBytes"              // of a topic
	keyUserMetadata    = "userMetadata"
	keyPartitioned     = "partitioned"
	keyExpress         = "express"
	keyUnbatched       = "unbatched"
	keyOrdered         = "ordered"
	keyDropsOnError    = "dropsOnFilterError"
	keyConfiguredRules = "configuredRules"
	keyCreated         = "createdAt"
	keyUpdated         = "updatedAt"
)

// Azure's limits.
const (
	maxLock              = 5 * time.Minute
	minTTL               = time.Second
	minIdle              = 5 * time.Minute
	minWindow, maxWindow = 20 * time.Second, 7 * 24 * time.Hour
	maxMessageKilobytes  = 100 << 10
	maxUserMetadata      = 1024 // characters

	// A partitioned entity has its size for each partition.
	partitions            = 16
	maxPartitionMegabytes = 5120
)

const kilobyte, megabyte = 1 << 10, 1 << 20

// Settings returns the effective settings of an entity, without its keys. Durations of objects that were declared in other ways are moved into
// Azure's ranges, since the SDK for .NET cannot read others.
func (e *Entity) Settings() Settings {
	a, m, s := e.Arguments, e.metadata(), Defaults()
	duration := func(in object.Arguments, name string, otherwise time.Duration) time.Duration {
		if ms, ok, err := in.Int(name); ok && err == nil && ms >= 0 && ms <= object.MaxMillis {
			return time.Duration(ms) * time.Millisecond
		}
		return otherwise
	}
	own, ttl, window, size := a, messageTTL, object.DuplicateWindow, maxBytes
	if e.Kind == Topic {
		own, ttl, window, size = m, keyTTL, keyDuplicateWindow, keyMaxBytes
	}
	s.LockDuration = cmp.Or(duration(a, object.LockDuration, 0), Never)
	s.TTL = max(duration(own, ttl, Never), minTTL)
	s.AutoDeleteOnIdle = max(duration(a, expires, duration(m, keyIdle, Never)), minIdle)
	s.DetectsDuplicates = duration(own, window, 0) > 0
	s.DuplicateWindow = min(max(cmp.Or(duration(own, window, 0), duration(m, keyUnusedWindow, s.DuplicateWindow)), minWindow), maxWindow)

	s.MaxDeliveries, s.MaxMegabytes, s.MaxMessageKilobytes = Unlimited, Unlimited, e.MaxMessageBytes()/kilobyte
	if n, ok, _ := a.Int(deliveryLimit); ok && n >= 0 {
		s.MaxDeliveries = min(n, Unlimited-1) + 1
	}
	if n, ok, _ := own.Int(size); ok {
		s.MaxMegabytes = min(max(n/megabyte, 1), Unlimited)
	}
	s.RequiresSession = e.RequiresSession()
	s.DeadLettersExpired = a[object.DeadLetterExpired] != false && (e.HasDeadLetterQueue() || a[deadLetters.exchange] != nil)
	s.Status, s.UserMetadata = cmp.Or(textIn(m, keyStatus), statusActive), textIn(m, keyUserMetadata)
	s.ForwardTo, s.ForwardDeadLettersTo = forwarding.addressOf(e), deadLetters.addressOf(e)
	s.Partitioned, s.Express, s.Ordered = m[keyPartitioned] == true, m[keyExpress] == true, m[keyOrdered] == true
	s.Batched, s.DeadLettersFilterErrors = m[keyUnbatched] != true, m[keyDropsOnError] != true
	s.ConfiguredRules = textsIn(m, keyConfiguredRules)
	return s
}

// Times returns when an entity was created and last changed; zero if that happened in another way than through this package.
func (e *Entity) Times() (created, updated time.Time) {
	at := func(key string) (t time.Time) {
		const lastMillis = 253402300799999 // of the year 9999
		if ms, _, _ := e.metadata().Int(key); ms > 0 && ms <= lastMillis {
			t = time.UnixMilli(ms)
		}
		return t
	}
	return at(keyCreated), at(keyUpdated)
}

// encode returns the arguments and the metadata of some settings, without targets and keys. A nil value leaves an entry out.
func (s *Settings) encode(kind Kind) (a, m object.Arguments) {
	millis := func(d time.Duration) any { return when(d.Milliseconds() <= object.MaxMillis, d.Milliseconds()) }
	window, size := when(s.DetectsDuplicates, millis(s.DuplicateWindow)), when(s.MaxMegabytes < Unlimited, s.MaxMegabytes*megabyte)
	m = object.Arguments{
		keyStatus: when(s.Status != statusActive, s.Status), keyUserMetadata: when(s.UserMetadata != "", s.UserMetadata), keyUnbatched: when(!s.Batched, true),
	}
	if kind == Subscription {
		m[keyDropsOnError], m[keyConfiguredRules] = when(!s.DeadLettersFilterErrors, true), when(len(s.ConfiguredRules) > 0, listOf(s.ConfiguredRules))
	} else {
		m[keyPartitioned], m[keyExpress], m[keyOrdered] = when(s.Partitioned, true), when(s.Express, true), when(s.Ordered, true)
		m[keyMessageBytes] = when(s.MaxMessageKilobytes > 0, s.MaxMessageKilobytes*kilobyte)
		m[keyUnusedWindow] = when(!s.DetectsDuplicates && s.DuplicateWindow != Defaults().DuplicateWindow, millis(s.DuplicateWindow))
	}
	if kind == Topic {
		m[keyTTL], m[keyDuplicateWindow], m[keyMaxBytes], m[keyIdle] = millis(s.TTL), window, size, millis(s.AutoDeleteOnIdle)
		return nil, m
	}
	forwards := s.ForwardTo != "" // it then has no consumers, and yet is in use
	m[keyIdle] = when(forwards, millis(s.AutoDeleteOnIdle))
	a = object.Arguments{
		object.LockDuration: millis(s.LockDuration), deliveryLimit: s.MaxDeliveries - 1, object.DeadLetterQueue: true,
		object.DeadLetterExpired: s.DeadLettersExpired, messageTTL: millis(s.TTL), object.ExclusiveGroups: when(s.RequiresSession, true),
		expires: when(!forwards, millis(s.AutoDeleteOnIdle)),
	}
	if kind == Queue {
		a[object.Scheduling], a[object.DuplicateWindow], a[maxBytes], a[overflow] = true, window, size, when(size != nil, "reject-publish")
	} else {
		a[object.DeadLetterStrategy] = when(!s.DeadLettersFilterErrors, object.AtMostOnce)
	}
	return a, m
}

// patch makes in a table the changes that lead from one result of encode to another. What the settings do not show thus stays as it is,
// and what they show of policies does not become an argument.
func patch(table, before, after object.Arguments) {
	for name, v := range after {
		if !reflect.DeepEqual(before[name], v) {
			table[name] = v
		}
	}
	maps.DeleteFunc(table, func(name string, v any) bool { _, ours := after[name]; return ours && v == nil })
}

// Check returns why the settings are invalid for a new entity.
func (s *Settings) Check(kind Kind) error { return s.check(kind, Defaults()) }

// check returns why settings cannot replace others. It accepts every value that stays.
func (s *Settings) check(kind Kind, was Settings) error {
	statuses := []string{statusActive, statusDisabled, statusSendDisabled, statusReceiveDisabled}
	switch {
	case kind != Topic && outside(s.LockDuration, was.LockDuration, time.Millisecond, maxLock):
		return invalid("LockDuration must be positive, and at most 5 minutes")
	case outside(s.TTL, was.TTL, minTTL, Never):
		return invalid("DefaultMessageTimeToLive must be at least 1 second")
	case outside(s.AutoDeleteOnIdle, was.AutoDeleteOnIdle, minIdle, Never):
		return invalid("AutoDeleteOnIdle must be at least 5 minutes")
	case kind != Subscription && outside(s.DuplicateWindow, was.DuplicateWindow, minWindow, maxWindow):
		return invalid("DuplicateDetectionHistoryTimeWindow must be between 20 seconds and 7 days")
	case kind != Topic && outside(s.MaxDeliveries, was.MaxDeliveries, 1, Unlimited):
		return invalid("MaxDeliveryCount must be between 1 and %d", Unlimited)
	case kind != Subscription && outside(s.MaxMegabytes, was.MaxMegabytes, 1, Unlimited):
		return invalid("MaxSizeInMegabytes must be between 1 and %d", Unlimited)
	case outside(s.MaxMessageKilobytes, was.MaxMessageKilobytes, 0, maxMessageKilobytes):
		return invalid("MaxMessageSizeInKilobytes must be between 1 and %d", maxMessageKilobytes)
	case s.Status != was.Status && !slices.Contains(statuses, s.Status):
		return invalid("Status must be one of %v", statuses)
	case s.UserMetadata != was.UserMetadata && utf8.RuneCountInString(s.UserMetadata) > maxUserMetadata:
		return invalid("UserMetadata must not have more than %d characters", maxUserMetadata)
	case s.RequiresSession && s.ForwardTo != "":
		return invalid("an entity with RequiresSession cannot have ForwardTo")
	}
	return checkKeys(s.Keys)
}

func outside[T cmp.Ordered](v, was, low, high T) bool { return v != was && (v < low || v > high) }

// KeepFixed restores the settings that cannot change while an entity exists. If one of them has differed, it returns the error for that.
func (s *Settings) KeepFixed(kind Kind, was Settings) (err error) {
	keep := func(setting *bool, old bool, format string) {
		if *setting != old {
			*setting, err = old, invalid(format, kind)
		}
	}
	if kind != Topic {
		keep(&s.RequiresSession, was.RequiresSession, "The value for the RequiresSession property of an existing %s cannot be changed.")
	} else { // the entities that forward to it would miss its inbox
		keep(&s.DetectsDuplicates, was.DetectsDuplicates, "The value for the RequiresDuplicateDetection property of an existing %s cannot be changed.")
	}
	if kind != Subscription {
		keep(&s.Partitioned, was.Partitioned, "Partitioning cannot be changed for %s. Delete it, and create it again.")
	}
	return err
}

// when returns a value on a condition, and otherwise nil.
func when(condition bool, v any) any {
	if condition {
		return v
	}
	return nil
}

func textIn(a object.Arguments, name string) string {
	text, _ := a[name].(string)
	return text
}

func textsIn(a object.Arguments, name string) (texts []string) {
	list, _ := a[name].([]any)
	for _, v := range list {
		if text, ok := v.(string); ok {
			texts = append(texts, text)
		}
	}
	return texts
}

func listOf(texts []string) (list []any) {
	for _, text := range texts {
		list = append(list, text)
	}
	return list
}
