//go:build faults

package hub

// HoldRouter calls a function while a route is in progress in a virtual host.
func HoldRouter(v *VirtualHost, f func()) { v.router.Hold(true, f) }
