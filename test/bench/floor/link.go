package floor

import (
	"crypto/tls"
	"net"
	"sync"

	"github.com/turnstone-mq/turnstone/internal/testkit/certs"
	"github.com/turnstone-mq/turnstone/test/bench/mqtt"
	"github.com/turnstone-mq/turnstone/test/bench/wire"
)

// A link carries the packets of all publishers to the next node, over TLS. Each batch ends with a PINGREQ, whose response stands for the
// acknowledgements of the batch.
type link struct {
	address string
	reading sync.WaitGroup

	mu      sync.Mutex
	conn    net.Conn     // guarded by mu; nil before the first batch
	waiting chan pending // the acknowledgements of the batches on their way
}

// maxBatches is how many batches may be on their way.
const maxBatches = 4096

// send sends the packets of a read, and writes their acknowledgements when the next node has passed them on.
func (l *link) send(packets []byte, acks pending) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn == nil {
		conn, err := tls.Dial("tcp", l.address, &tls.Config{InsecureSkipVerify: true, DynamicRecordSizingDisabled: true}) // only its cost matters
		if err != nil {
			return err
		}
		l.conn, l.waiting = conn, make(chan pending, maxBatches)
		l.reading.Go(func() { l.acknowledge(conn) }) // ends with the connection
	}
	l.waiting <- acks
	_, err := l.conn.Write(append(packets, pingreq, 0))
	return err
}

func (l *link) acknowledge(conn net.Conn) {
	next := func([]byte) error {
		(<-l.waiting).write()
		return nil
	}
	for reader := wire.NewReader(conn, mqtt.Cut); reader.Read(next) == nil; {
		continue
	}
}

// close follows the last send.
func (l *link) close() {
	if l.conn != nil {
		l.conn.Close() //nolint:errcheck // nothing is on its way
	}
	l.reading.Wait()
}

// listenForLinks listens with a certificate of its own making.
func listenForLinks(address string) (net.Listener, error) {
	return tls.Listen("tcp", address, &tls.Config{Certificates: []tls.Certificate{certs.SelfSigned("floor")}})
}
