package config

import "slices"

// clusterWide are the keys in which all members of a cluster must agree: the handshake of package transport rejects a node with another value.
var clusterWide = []string{"storage.segmentBytes"}

// ClusterWide returns the keys in which two configurations differ although all members of a cluster need the same value. A restart
// of one member after the other cannot change such a key. Both configurations must include the defaults.
func ClusterWide(a, b Config) []string {
	live, restart := Changed(a, b)
	return slices.DeleteFunc(append(restart, live...), func(key string) bool { return !slices.Contains(clusterWide, key) })
}
