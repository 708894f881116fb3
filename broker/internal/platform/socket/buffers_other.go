//go:build !linux

package socket

import "net"

// LimitUnsent does nothing on this system.
func LimitUnsent(net.Conn, int) {}

func limitUnread(*net.TCPConn, int) {}
