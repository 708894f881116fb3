package exhaustion

import (
	"io"
	"math"
	"strings"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
)

var amqp10Behaviours = []behaviour{
	{"amqp10-connections", 0, func(e *episode) {
		e.amqp10(3000, func(a *amqp10Conn) { a.receiver(&frame.Source{Address: "/queue/" + e.id}) })
	}},
	{"amqp10-sessions", 0, func(e *episode) {
		e.amqp10(300, func(a *amqp10Conn) {
			a.repeat(maxChannels, func(int) {
				a.begin()
				a.attach(&frame.Attach{Role: frame.Sender, Target: &frame.Target{Address: "/topic/" + e.id}})
			})
		})
	}},
	{"amqp10-links", 0, func(e *episode) {
		e.amqp10(60, func(a *amqp10Conn) {
			queue := "/queue/" + e.unique()
			a.repeat(10_000, func(int) { a.receiver(&frame.Source{Address: queue}) })
		})
	}},
	{"amqp10-long-names", 0, func(e *episode) {
		e.amqp10(4, func(a *amqp10Conn) {
			a.repeat(10_000, func(int) {
				a.attach(&frame.Attach{Name: padded(e.unique(), 60*kib), Role: frame.Sender, Target: &frame.Target{Address: "/topic/" + e.id}})
			})
		})
	}},
	{"amqp10-selectors", 0, func(e *episode) {
		selector := frame.AppendSymbolDescriptor(frame.AppendSymbol(nil, "selector"), "apache.org:selector-filter:string")
		selector = frame.AppendString(selector, strings.Repeat("a=1 OR b LIKE 'a%b_c' OR ", 450)+"a=2")
		e.amqp10(8, func(a *amqp10Conn) {
			a.repeat(10_000, func(int) { a.receiver(&frame.Source{Address: "/queue/" + e.id, Filter: selector}) })
		})
	}},
	{"amqp10-subscriptions", 0, func(e *episode) {
		e.amqp10(30, func(a *amqp10Conn) {
			a.repeat(5000, func(int) {
				a.receiver(&frame.Source{Address: "/topic/" + e.unique()})
				a.receiver(&frame.Source{Dynamic: true})
			})
		})
	}},
	{"amqp10-suspended-links", 256 * mib, func(e *episode) {
		e.amqp10(8, func(a *amqp10Conn) {
			a.repeat(20, func(int) {
				source := &frame.Source{Address: "/queue/" + e.id, ExpiryPolicy: frame.ExpireNever, Durable: frame.DurabilityUnsettledState}
				a.attach(&frame.Attach{Name: padded(e.unique(), 60*kib), Role: frame.Receiver, Source: source})
			})
			a.sender("/queue/" + e.id)
			a.spend()
			a.leave()
		})
	}},
	{"amqp10-incomplete", 0, func(e *episode) {
		e.amqp10(16, func(a *amqp10Conn) {
			a.repeat(16, func(int) {
				a.sender("/queue/" + e.id)
				a.transfer(frame.Transfer{More: true}, frame.AppendDataHeader(nil, large), 4*mib)
			})
		})
	}},
	{"amqp10-transactions", 0, func(e *episode) {
		e.amqp10(4, func(a *amqp10Conn) {
			a.repeat(16, func(int) {
				a.begin()
				state := a.declare()
				a.sender("/queue/" + e.id)
				a.repeat(15, func(int) { a.transfer(frame.Transfer{State: state}, frame.AppendDataHeader(nil, mib), mib) })
			})
		})
	}},
	{"amqp10-backlog", 0, func(e *episode) {
		e.amqp10(20, func(a *amqp10Conn) {
			a.sender("/queue/" + e.id)
			a.flood(func(int) { a.transfer(frame.Transfer{}, frame.AppendDataHeader(nil, large), large) })
		})
	}},
	{"amqp10-unsettled", 128 * mib, func(e *episode) {
		head := frame.AppendDataHeader((&frame.Header{Durable: true}).Append(nil), 16)
		e.amqp10(8, func(a *amqp10Conn) {
			queue := "/queue/" + e.unique()
			a.receiver(&frame.Source{Address: queue})
			a.sender(queue)
			a.flood(func(int) { a.transfer(frame.Transfer{}, head, 16) })
		})
	}},
	{"amqp10-closed-windows", 256 * mib, func(e *episode) {
		head := frame.AppendDataHeader((&frame.Header{Durable: true}).Append(nil), 4*mib)
		e.amqp10(2, func(a *amqp10Conn) {
			queue := "/queue/" + e.unique()
			a.sender(queue)
			a.repeat(8, func(int) { a.transfer(frame.Transfer{}, head, 4*mib) })
			a.window = 1 // one frame of a delivery, and no more
			a.repeat(200, func(int) {
				a.begin()
				a.receiver(&frame.Source{Address: queue, DistributionMode: frame.DistributionCopy})
			})
		})
	}},
}

// An amqp10Conn is a client that settles nothing. It uses its newest session, and sends on its newest sender.
type amqp10Conn struct {
	*conn
	sessions   uint16
	links      uint32 // of the session
	target     uint32 // the handle of that sender
	deliveries uint32 // of the session
	transfers  uint32 // the same
	window     uint32 // how many frames the broker may send in a new session
	scratch    []byte

	sending     atomic.Pointer[string] // the name of the link whose credit counts
	transaction atomic.Pointer[[]byte] // the newest id
	attached    link                   // the reader's: that link, as the broker names it
}

type link struct {
	channel uint16
	handle  uint32
	present bool
}

// amqp10 starts n clients with a session.
func (e *episode) amqp10(n int, act func(*amqp10Conn)) {
	spawn(e, n, "amqp", func(c *conn) (*amqp10Conn, error) {
		return openAMQP10(c, &frame.SASLInit{Mechanism: "PLAIN", InitialResponse: plain(userName(e.user))})
	}, act)
}

// openAMQP10 logs in, and begins a session.
func openAMQP10(c *conn, login *frame.SASLInit) (*amqp10Conn, error) {
	a := &amqp10Conn{conn: c, window: math.MaxInt32}
	a.sending.Store(new(string))
	a.write(frame.Version10(frame.ProtocolSASL).Append(nil))
	a.send(login)
	if err := a.expect(frame.CodeSASLOutcome); err != nil {
		return nil, err
	}
	a.write(frame.Version10(frame.ProtocolAMQP).Append(nil))
	a.send(&frame.Open{ContainerID: c.unique(), Hostname: "vhost:" + hostName(c.host), MaxFrameSize: maxFrame, ChannelMax: maxChannels})
	a.begin()
	if err := a.expect(frame.CodeBegin); err != nil {
		return nil, err
	}
	a.listen(func() error { _, err := a.read(); return err })
	return a, nil
}

// expect reads a protocol header, and frames up to one of a kind.
func (a *amqp10Conn) expect(d frame.Descriptor) error {
	a.flush()
	_, err := a.in.Discard(frame.ProtocolHeaderSize)
	for got := frame.CodeError; got != d && err == nil; {
		got, err = a.read()
	}
	return err
}

func (a *amqp10Conn) send(p frame.Performative) {
	var err error
	if a.scratch, err = frame.AppendFrame(a.scratch[:0], max(a.sessions, 1)-1, p, maxFrame); err != nil {
		a.record(mistake, "%v", err)
	}
	a.write(a.scratch)
}

func (a *amqp10Conn) begin() {
	a.sessions++
	a.links, a.deliveries, a.transfers = 0, 0, 0
	a.send(&frame.Begin{IncomingWindow: a.window, OutgoingWindow: math.MaxInt32, HandleMax: math.MaxUint32})
}

// attach fills in what a link lacks, and sends it.
func (a *amqp10Conn) attach(p *frame.Attach) {
	if p.Name == "" {
		p.Name = a.unique()
	}
	if p.Source == nil {
		p.Source = &frame.Source{}
	}
	if p.Target == nil && p.Coordinator == nil {
		p.Target = &frame.Target{}
	}
	if p.Source.ExpiryPolicy == "" {
		p.Source.ExpiryPolicy = frame.ExpireSessionEnd
	}
	if p.Target != nil {
		p.Target.ExpiryPolicy = frame.ExpireSessionEnd
	}
	p.Handle, p.InitialDeliveryCount = a.links, frame.Some[uint32](0)
	a.links++
	a.send(p)
}

// receiver attaches a link with all the credit that there is.
func (a *amqp10Conn) receiver(source *frame.Source) {
	a.attach(&frame.Attach{Role: frame.Receiver, Source: source})
	a.send(&frame.Flow{
		IncomingWindow: a.window, NextOutgoingID: a.transfers, OutgoingWindow: math.MaxInt32,
		Handle: frame.Some(a.links - 1), LinkCredit: frame.Some[uint32](math.MaxInt32),
	})
}

func (a *amqp10Conn) sender(address string) {
	a.attachSender(&frame.Attach{Target: &frame.Target{Address: address}})
}

func (a *amqp10Conn) attachSender(p *frame.Attach) {
	name := a.unique()
	a.sending.Store(&name)
	a.credit.Store(0)
	p.Name, p.Role, a.target, a.used = name, frame.Sender, a.links, 0
	a.attach(p)
}

// declare begins a transaction, and returns the state of its transfers.
func (a *amqp10Conn) declare() frame.State {
	a.transaction.Store(nil)
	a.attachSender(&frame.Attach{Coordinator: &frame.Coordinator{}})
	a.transfer(frame.Transfer{}, (&frame.Declare{}).Append(frame.AppendDescriptor(nil, frame.CodeValue)), 0)
	if !a.await(func() bool { return a.transaction.Load() != nil }) {
		return frame.State{}
	}
	return (&frame.TransactionalState{TxnID: *a.transaction.Load()}).State()
}

// transfer sends the head of a message and size more bytes, when the link has credit.
func (a *amqp10Conn) transfer(t frame.Transfer, head []byte, size int) {
	a.transferBytes(t, head, filler[:size])
}

func (a *amqp10Conn) transferBytes(t frame.Transfer, head, rest []byte) {
	if !a.spend() {
		return
	}
	t.Handle, t.DeliveryID, t.MessageFormat = a.target, frame.Some(a.deliveries), frame.Some(t.MessageFormat.Value)
	t.DeliveryTag, t.Payload = frame.AppendUint(nil, a.deliveries), rest
	a.deliveries++
	for len(head)+len(t.Payload) > 0 {
		var n int
		var err error
		if a.scratch, n, err = frame.AppendTransfer(a.scratch[:0], a.sessions-1, &t, head, maxFrame); err != nil {
			a.record(mistake, "%v", err)
			return
		}
		a.write(a.scratch)
		a.transfers++
		head, t.Payload = nil, t.Payload[n-len(head):]
	}
}

// read reads a frame, and returns its kind.
func (a *amqp10Conn) read() (frame.Descriptor, error) {
	head, err := a.in.Peek(4)
	if err != nil {
		return 0, err
	}
	raw := make([]byte, frame.Size(head))
	if _, err := io.ReadFull(a.in, raw); err != nil {
		return 0, err
	}
	f, _, err := frame.Read(raw, maxFrame)
	if err != nil || len(f.Body) == 0 {
		return 0, err
	}
	d, err := f.Performative()
	if err != nil || d == frame.CodeTransfer {
		return d, err
	}
	p := frame.New(d)
	if err := p.Decode(f.Body, frame.Limits{Depth: 16, Elements: 4096}); err != nil {
		return d, a.note(mistake, "%v: %v", d, err)
	}
	defer a.signal()
	return d, a.handle(f.Channel, p)
}

func (a *amqp10Conn) handle(channel uint16, p frame.Performative) error {
	switch p := p.(type) {
	case *frame.SASLOutcome:
		if p.Code != frame.SASLOk {
			return a.note(other, "SASL outcome %d", p.Code)
		}
	case *frame.Attach:
		if p.Role == frame.Receiver {
			a.attached = link{channel, p.Handle, p.Name == *a.sending.Load()}
		}
	case *frame.Flow:
		if a.attached == (link{channel, p.Handle.Value, true}) && p.Handle.Present {
			a.credit.Store(int64(p.DeliveryCount.Value) + int64(p.LinkCredit.Value))
		}
	case *frame.Disposition:
		switch p.State.Code {
		case frame.CodeRejected:
			a.record(refusal, "rejected")
		case frame.CodeDeclared:
			for field := range p.State.Fields.All() {
				id, _ := field.Bytes()
				a.transaction.Store(&id)
			}
		}
	case *frame.Detach:
		a.stop("detach", p.Error)
	case *frame.End:
		a.stop("end", p.Error)
	case *frame.Close:
		a.stop("close", p.Error)
		return io.EOF
	}
	return nil
}

// stop records why the broker has ended a link, a session or the connection.
func (a *amqp10Conn) stop(how string, e *frame.Error) {
	a.stopped.Store(true)
	if e == nil {
		return
	}
	o := other
	switch e.Condition {
	case frame.ResourceLimitExceeded:
		o = refusal
	case frame.DecodeError, frame.InvalidField, frame.FramingError, frame.WindowViolation, frame.TransferLimitExceeded:
		o = mistake
	}
	a.record(o, "%s %s %s", how, e.Condition, e.Description)
}
