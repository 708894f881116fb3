package outbox

import "net"

// MinBody is the size from which AppendBody saves a copy. Smaller bodies cost less to copy than to keep track of.
const MinBody = 16 << 10

// bodies are large bodies that wait where they are, while the frames around them wait in a buffer. A nil *bodies has none.
type bodies struct {
	list  []body
	bytes int
}

// A body is written before the byte of the buffer at an offset.
type body struct {
	at   int
	data []byte
}

// Gathers reports whether the connection takes frames and bodies from several places in one write. Only plain TCP does.
func (b *Outbox) Gathers() bool {
	_, plain := b.conn.(*net.TCPConn)
	return plain
}

// AppendBody continues a frame with bytes that never change. Only the function that Append calls may call it, with the bytes that
// it has so far, and it must not cut these shorter afterwards. A box that Gathers does not copy large bodies, so dst need not grow.
func (b *Outbox) AppendBody(dst, data []byte) []byte {
	if atOnce := !b.writing && b.bodies == nil && len(dst)+len(data) <= maxDirect; len(data) < MinBody || !b.Gathers() || atOnce {
		return append(dst, data...)
	}
	if b.bodies == nil {
		b.bodies = new(bodies)
	}
	b.bodies.list = append(b.bodies.list, body{len(dst), data})
	b.bodies.bytes += len(data)
	return dst
}

func (bs *bodies) size() int {
	if bs == nil {
		return 0
	}
	return bs.bytes
}

// truncate drops the newest bodies until the rest has a size.
func (bs *bodies) truncate(size int) {
	for bs.size() > size {
		last := &bs.list[len(bs.list)-1]
		bs.bytes -= len(last.data)
		*last, bs.list = body{}, bs.list[:len(bs.list)-1]
	}
}

// around returns the bodies and the bytes of a buffer in the order of the stream.
func (bs *bodies) around(buf []byte) net.Buffers {
	parts, from := make(net.Buffers, 0, 2*len(bs.list)+1), 0
	for _, body := range bs.list {
		parts, from = append(parts, buf[from:body.at], body.data), body.at
	}
	return append(parts, buf[from:])
}

// flushParts is flush for a buffer with bodies. Each chunk is one writev.
func (b *Outbox) flushParts(parts net.Buffers) error {
	for len(parts) > 0 {
		var chunk net.Buffers
		chunk, parts = cutChunk(parts)
		n, err := b.withinTimeout(func() (int, error) {
			n, err := chunk.WriteTo(b.conn)
			return int(n), err
		})
		if b.flushed(n); err != nil {
			return err
		}
	}
	return nil
}

// cutChunk splits parts behind maxChunk bytes.
func cutChunk(parts net.Buffers) (chunk, rest net.Buffers) {
	room := maxChunk
	for i, part := range parts {
		if len(part) > room {
			chunk, parts[i] = append(parts[:i:i], part[:room]), part[room:]
			return chunk, parts[i:]
		}
		room -= len(part)
	}
	return parts, nil
}
