//go:build !linux

package transport

import "net"

// limitUnsent has an effect on Linux only.
func limitUnsent(net.Conn) {}
