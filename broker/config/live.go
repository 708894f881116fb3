package config

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// Key is one configuration key, such as "limits.connections".
type Key struct {
	Name string
	Live bool // takes effect on reload
}

// Keys lists every leaf key.
func Keys() (keys []Key) {
	for _, l := range new(Config).leaves() {
		keys = append(keys, l.Key)
	}
	return keys
}

// A leaf is a key with its field in a configuration.
type leaf struct {
	Key
	later bool // Hash leaves it out while it is unset
	value reflect.Value
}

// leaves returns the keys of a configuration, always in the same order.
func (c *Config) leaves() []leaf { return appendLeaves(nil, reflect.ValueOf(c).Elem(), "", false) }

func appendLeaves(all []leaf, section reflect.Value, prefix string, live bool) []leaf {
	for f, value := range section.Fields() {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		k := Key{Name: prefix + name, Live: live || f.Tag.Get("live") == "true"}
		if value.Kind() == reflect.Struct {
			all = appendLeaves(all, value, k.Name+".", k.Live)
		} else {
			all = append(all, leaf{k, f.Tag.Get("hash") == "set", value})
		}
	}
	return all
}

// Changed names the keys in which two configurations differ, those that are live and those that need a restart.
func Changed(old, wanted Config) (live, restart []string) {
	largeMessages := !old.takes(wanted.Limits.MessageBytes)
	before := old.leaves()
	for i, l := range wanted.leaves() {
		switch {
		case reflect.DeepEqual(before[i].value.Interface(), l.value.Interface()):
		case l.Live && !(l.Name == "limits.messageBytes" && largeMessages):
			live = append(live, l.Name)
		default:
			restart = append(restart, l.Name)
		}
	}
	slices.Sort(live)
	slices.Sort(restart)
	return live, restart
}

// Merge is old with the live keys of wanted.
func Merge(old, wanted Config) Config {
	merged, from := old, wanted.leaves()
	for i, l := range merged.leaves() {
		if l.Live {
			l.value.Set(from[i].value)
		}
	}
	if !merged.takes(merged.Limits.MessageBytes) {
		merged.Limits.MessageBytes = old.Limits.MessageBytes
	}
	return merged
}

// takes reports whether messages of a size fit into the segments of the journal, whose own size changes with a restart.
func (c Config) takes(messageBytes int64) bool { return messageBytes <= c.Storage.SegmentBytes/2 }

// Hash identifies the restart keys: the operator rolls the pods when it changes, and only then.
func (c Config) Hash() string {
	h := sha256.New()
	for _, l := range c.leaves() {
		if !l.Live && !(l.later && l.value.IsZero()) {
			fmt.Fprintf(h, "%s=%#v\n", l.Name, l.value.Interface())
		}
	}
	return hex.EncodeToString(h.Sum(nil)[:8])
}

// clusterWide are the keys in which all members of a cluster must agree: the handshake of package transport rejects a node with another value.
var clusterWide = []string{"storage.segmentBytes"}

// ClusterWide returns the keys in which two configurations differ although all members of a cluster need the same value. A restart
// of one member after the other cannot change such a key. Both configurations must include the defaults.
func ClusterWide(a, b Config) []string {
	live, restart := Changed(a, b)
	return slices.DeleteFunc(append(restart, live...), func(key string) bool { return !slices.Contains(clusterWide, key) })
}
