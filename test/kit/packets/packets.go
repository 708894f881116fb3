// Package packets reads the MQTT packets of a connection, for the suites' own clients.
package packets

import (
	"fmt"
	"io"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

const maxPacketBytes = 17 << 20

// A Reader holds the bytes that have arrived beyond the last packet. The zero Reader is ready for use.
type Reader struct{ input []byte }

// Read returns the next packet, which stays valid. It reads from the socket only while no whole packet has arrived, and calls
// beforeRead each time, unless that is nil. After a timeout, Read can be called again.
func (r *Reader) Read(socket io.Reader, version packet.Version, beforeRead func() error) (packet.Packet, error) {
	for {
		size, err := packet.Next(r.input, maxPacketBytes)
		if err != nil {
			return nil, err
		}
		if 0 < size && size <= len(r.input) {
			raw := r.input[:size]
			r.input = r.input[size:]
			p := packet.New(packet.TypeOf(raw))
			if p == nil {
				return nil, fmt.Errorf("no packet begins with %#x", raw[0])
			}
			if err := p.Decode(raw, version); err != nil {
				return nil, err
			}
			return p, nil
		}
		if beforeRead != nil {
			if err := beforeRead(); err != nil {
				return nil, err
			}
		}
		r.input = slices.Grow(r.input, max(size-len(r.input), 2<<10))
		n, err := socket.Read(r.input[len(r.input):cap(r.input)])
		r.input = r.input[:len(r.input)+n]
		if n == 0 && err != nil {
			return nil, err
		}
	}
}
