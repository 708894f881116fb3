//go:build !linux

package s3

import "net"

// limitUnsent does nothing here.
func limitUnsent(net.Conn) {}
