package management

// Local returns an administrator without a user, for a peer whom the operating system has identified as the broker's own user.
// It may change the catalogue, and has no permission in any virtual host.
func Local() *Caller { return &Caller{local: true} }
