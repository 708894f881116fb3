package object

// A LoginHold keeps a broker from admitting declared users and devices until the operator has brought them up to date. Data that
// comes back from a hibernation or from a backup may have credentials that were deleted or replaced meanwhile.
//
// The broker reads a hold at its start, from the LoginHoldFile. The operator ends it with the global parameter LoginRelease, whose value is
// a LoginHold too. That parameter is part of the data, so an ordinary restart does not wait for the operator.
type LoginHold struct {
	// Broker is the UID of the MessageBroker, and Generation a generation of its spec.
	Broker     string `json:"broker"`
	Generation int64  `json:"generation"`
	// Incarnation identifies the data. The file has none.
	Incarnation string `json:"incarnation,omitempty"`
}

const (
	// LoginHoldFile is the name of the file with a LoginHold, in the directory of the configuration file.
	LoginHoldFile = "login-hold.json"
	// LoginRelease is the global parameter that ends a LoginHold.
	LoginRelease = "turnstone.login-release"
)

// IsEndedBy reports whether a release ends a hold.
func (h LoginHold) IsEndedBy(release LoginHold) bool {
	return release.Broker == h.Broker && release.Incarnation == h.Incarnation && release.Generation >= h.Generation
}

// IsLoginRelease reports whether a key belongs to the parameter LoginRelease.
func (k Key) IsLoginRelease() bool { return k.Kind == KindGlobalParameter && k.Name == LoginRelease }
