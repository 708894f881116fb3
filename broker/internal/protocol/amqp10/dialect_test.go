package amqp10_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/servicebus"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// test/conformance/servicebus runs Microsoft's SDKs. These tests have what the SDKs for Go and JavaScript cannot do.

const emulatorKey, busListener = "SAS_KEY_VALUE", "sb://127.0.0.1:0"

// startBus starts a broker with an sb listener, and with the queues "in" and "out".
func startBus(t testing.TB, c config.Config) *broker {
	c.ServiceBus.EmulatorKey = config.EmulatorKeyLoopback
	c.Listeners = []string{busListener}
	b := start(t, c)
	for _, name := range []string{"in", "out"} {
		b.queue(name, object.Arguments{object.LockDuration: int64(60_000), object.DeadLetterQueue: true, object.Scheduling: true})
	}
	return b
}

// signature returns a token for a path.
func signature(path, key string, lasts time.Duration) string {
	resource, expiry := url.QueryEscape("sb://localhost/"+path), time.Now().Add(lasts).Unix()
	mac := hmac.New(sha256.New, []byte(key))
	fmt.Fprintf(mac, "%s\n%d", resource, expiry)
	sig := url.QueryEscape(base64.StdEncoding.EncodeToString(mac.Sum(nil)))
	return fmt.Sprintf("SharedAccessSignature sr=%s&sig=%s&se=%d&skn=RootManageSharedAccessKey", resource, sig, expiry)
}

// A busClient speaks the dialect in frames, one request at a time.
type busClient struct{ controller }

// The handles of a busClient. The responses of a node arrive on the handle after its own.
const (
	tokenLink      = 20
	managementLink = 22
	sendingLink    = 24
	receivingLink  = 25
)

func (b *broker) busClient() *busClient {
	c := &busClient{controller{peer: b.open()}}
	c.attachNode(tokenLink, "$cbs")
	return c
}

func (c *busClient) attachNode(handle uint32, address string) {
	c.Helper()
	c.sender(handle, address)
	c.receiver(handle+1, address)
	c.credit(handle+1, 0, 1000, false)
}

// await reads up to the next performative of a type.
func await[P frame.Performative](c *busClient) P {
	c.Helper()
	for {
		_, p, err := c.peer.next()
		check(c, err)
		if want, ok := p.(P); ok {
			return want
		}
	}
}

// requestTo returns the transfer of a request with a body, which is an encoded value, and with properties by turns.
func (c *busClient) requestTo(handle uint32, body []byte, properties ...string) *frame.Transfer {
	var m frame.Map
	for _, text := range properties {
		m = frame.AppendString(m, text)
	}
	payload := append(frame.AppendDescriptor(frame.AppendMapSection(nil, frame.CodeApplicationProperties, m), frame.CodeValue), body...)
	c.next++
	return &frame.Transfer{Handle: handle, DeliveryID: frame.Some(c.next - 1), DeliveryTag: []byte("r"), MessageFormat: frame.Some[uint32](0), Settled: true, Payload: payload}
}

// ask sends a request, and returns the response.
func (c *busClient) ask(request *frame.Transfer) (m frame.Message) {
	c.Helper()
	c.send(0, request)
	check(c, m.Scan(await[*frame.Transfer](c).Payload, frame.Limits{Depth: 10, Elements: 1000}))
	return m
}

func (c *busClient) status(request *frame.Transfer) int64 {
	c.Helper()
	v, _ := c.ask(request).Sections.ApplicationProperties.Map().Lookup("statusCode")
	status, _ := v.Int()
	return status
}

func (c *busClient) putToken(path, token string) int64 {
	c.Helper()
	return c.status(c.requestTo(tokenLink, frame.AppendString(nil, token), "operation", "put-token", "name", "sb://localhost/"+path))
}

// refusal attaches a sender that must be refused, and returns the condition.
func (c *busClient) refusal(address string, properties frame.Map) frame.Condition {
	c.Helper()
	c.send(0, &frame.Attach{
		Name: "refused", Handle: sendingLink, Role: frame.Sender, InitialDeliveryCount: frame.Some[uint32](0), Properties: properties,
		Target: &frame.Target{Address: address, ExpiryPolicy: frame.ExpireSessionEnd},
	})
	detach := await[*frame.Detach](c)
	c.send(0, &frame.Detach{Handle: sendingLink, Closed: true})
	if detach.Error.Info == nil {
		c.Error("an error lacks its info, which the SDK for Python reads")
	}
	return detach.Error.Condition
}

func TestTokensGrantOnlyTheirPaths(t *testing.T) {
	c := startBus(t, defaults()).busClient()
	for why, token := range map[string]string{
		"expired": signature("out", emulatorKey, -time.Hour), "forged": signature("out", "other", time.Hour),
		"for a sibling": signature("in", emulatorKey, time.Hour), "for a prefix": signature("ou", emulatorKey, time.Hour), "no token": "x",
	} {
		if status := c.putToken("out", token); status != http.StatusUnauthorized || c.refusal("out", nil) != frame.UnauthorizedAccess {
			t.Errorf("%s: the status is %d, or the link is not unauthorized", why, status)
		}
	}
	if status := c.putToken("in", signature("in", emulatorKey, time.Hour)); status != http.StatusAccepted {
		t.Fatalf("a good token has the status %d", status)
	}
	via := frame.AppendString(frame.AppendSymbol(nil, "com.microsoft:transfer-destination-address"), "out")
	for _, got := range []frame.Condition{c.refusal("out", nil), c.refusal("out/$management", nil), c.refusal("in", via)} {
		if got != frame.UnauthorizedAccess {
			t.Errorf("a link beyond the token's path ends with %s", got)
		}
	}
}

func TestConnectionWithoutATokenEnds(t *testing.T) {
	c := defaults()
	c.Limits.ConnectTimeoutMillis = 100
	p := startBus(t, c).dial()
	p.header(frame.ProtocolAMQP)
	p.send(0, &frame.Open{ContainerID: "test", MaxFrameSize: 4096})
	if _, err := io.Copy(io.Discard, p.conn); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the connection does not end")
	}
}

// lockedMessage returns a client that has all rights, links for all purposes, and a locked message of the queue "in".
func (b *broker) lockedMessage() (*busClient, *frame.Transfer) {
	b.Helper()
	c := &busClient{controller{peer: b.open()}}
	c.coordinate(nil) // before the token, as the SDKs for .NET and Java do
	empty, early := c.declare(), c.declare()
	c.discharged(empty, false)
	c.attachNode(tokenLink, "$cbs")
	if status := c.putToken("", signature("", emulatorKey, time.Hour)); status != http.StatusAccepted {
		b.Fatalf("the token has the status %d", status)
	}
	c.attachNode(managementLink, "in/$management")
	c.sender(1, "in")
	c.sender(sendingLink, "out")
	c.post(1, early, "job")
	c.discharged(early, false)
	source := &frame.Source{Address: "in", ExpiryPolicy: frame.ExpireSessionEnd}
	c.attach(&frame.Attach{Name: "r", Handle: receivingLink, Role: frame.Receiver, ReceiverSettleMode: frame.ReceiverSecond, MaxMessageSize: 1, Source: source})
	c.credit(receivingLink, 0, 1, false)
	return c, await[*frame.Transfer](c)
}

// completion returns the request that completes a delivery by its token.
func (c *busClient) completion(d *frame.Transfer) *frame.Transfer {
	token := [16]byte(d.DeliveryTag)
	slices.Reverse(token[0:4])
	slices.Reverse(token[4:6])
	slices.Reverse(token[6:8])
	body := frame.AppendList(frame.AppendString(nil, "lock-tokens"), frame.AppendUUID(nil, token))
	body = frame.AppendString(frame.AppendString(body, "disposition-status"), "completed")
	return c.requestTo(managementLink, frame.AppendMap(nil, body), "operation", "com.microsoft:update-disposition")
}

func TestTransactionsOfTheDialect(t *testing.T) {
	for name, complete := range map[string]func(c *busClient, d *frame.Transfer, txn []byte){
		"disposition": func(c *busClient, d *frame.Transfer, txn []byte) {
			c.send(0, &frame.Disposition{Role: frame.Receiver, First: d.DeliveryID.Value, State: in(txn, frame.Accepted)})
			await[*frame.Disposition](c)
		},
		"request": func(c *busClient, d *frame.Transfer, txn []byte) {
			r := c.completion(d)
			if r.State = in(txn, frame.State{}); c.status(r) != http.StatusOK {
				c.Error("the request fails")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := startBus(t, defaults())
			c, d := b.lockedMessage()
			transact := func(fail bool) {
				txn := c.declare()
				c.post(sendingLink, txn, "result")
				complete(c, d, txn)
				c.discharge(txn, fail)
			}
			expectCounts := func(locked, sent int) {
				t.Helper()
				if from, to := b.counts("in"), b.counts("out"); from.Unacked != locked || from.Ready != 0 || to.Ready != sent {
					t.Errorf("the queues have %+v and %+v, want %d locked and %d sent", from, to, locked, sent)
				}
			}
			transact(true)
			c.accepted()
			expectCounts(1, 0)
			transact(false)
			c.accepted()
			expectCounts(0, 1)
			if transact(false); c.outcome().Code != frame.CodeRejected {
				t.Error("a transaction with a lost lock is committed")
			}
			expectCounts(0, 1)
		})
	}
}

// TestDialectTakesWhatOtherSDKsSend has a described property and a long time to live from .NET, strings as keys from Java, and a section
// out of order and a low max-message-size from Python.
func TestDialectTakesWhatOtherSDKsSend(t *testing.T) {
	c, first := startBus(t, defaults()).lockedMessage()
	const year = 366 * 24 * 3_600_000
	span := frame.AppendLong(frame.AppendSymbol(append(frame.AppendString(nil, "span"), 0), "com.microsoft:timespan"), 1)
	m := (&frame.Header{TTL: frame.Some[uint32](math.MaxUint32)}).Append(nil)
	m = (&frame.Properties{CreationTime: frame.Some[int64](1), AbsoluteExpiryTime: frame.Some[int64](1 + year)}).Append(m)
	c.transfer(1, c.next, frame.AppendMapSection(frame.AppendData(m, nil), frame.CodeApplicationProperties, span))
	c.next++
	c.accepted()
	changed := frame.AppendString(frame.AppendString(nil, "changed"), "yes")
	c.send(0, &frame.Disposition{Role: frame.Receiver, First: first.DeliveryID.Value, State: (&frame.Modified{MessageAnnotations: changed}).State()})
	await[*frame.Disposition](c)
	c.credit(receivingLink, 1, 2, false)
	var got frame.Message
	for _, want := range [][]byte{changed, span} {
		check(t, got.Scan(await[*frame.Transfer](c).Payload, frame.Limits{Depth: 10, Elements: 1000}))
		if properties := got.Sections.ApplicationProperties.Map(); !slices.Equal(properties, want) {
			t.Errorf("the application properties are %x, want %x", properties, want)
		}
	}
	if lives := got.Properties.AbsoluteExpiryTime.Value - got.Properties.CreationTime.Value; lives != year {
		t.Errorf("the message lives for %d ms, want %d", lives, year)
	}
}

func TestRequestHasTheSessionOfItsLink(t *testing.T) {
	b := startBus(t, defaults())
	b.queue("sessions", object.Arguments{object.ExclusiveGroups: true})
	c := b.busClient()
	c.putToken("", signature("", emulatorKey, time.Hour))
	c.attachNode(managementLink, "sessions/$management")
	c.sender(sendingLink, "sessions")
	for _, id := range []string{"a", "b", "b"} {
		c.transfer(sendingLink, c.next, frame.AppendData((&frame.Properties{GroupID: []byte(id)}).Append(nil), nil))
		c.next++
		c.accepted()
	}
	filter := frame.AppendString(frame.AppendSymbol(nil, frame.SessionFilter), "b")
	c.attach(&frame.Attach{Name: "r", Handle: receivingLink, Role: frame.Receiver, Source: &frame.Source{Address: "sessions", Filter: filter, ExpiryPolicy: frame.ExpireSessionEnd}})
	peek := frame.AppendMap(nil, frame.AppendInt(frame.AppendString(nil, "message-count"), 9))
	for link, want := range map[string]int{"r": 2, "other": 3} {
		response := c.ask(c.requestTo(managementLink, peek, "operation", "com.microsoft:peek-message", "associated-link-name", link))
		body, _ := response.Sections.Body.Value().Map()
		if messages, _ := body.Lookup("messages"); messages.Len() != want {
			t.Errorf("a peek for the link %q shows %d messages, want %d", link, messages.Len(), want)
		}
	}
}

// TestSessionForgetsEndedLocks settles many deliveries by request, of which their session learns nothing.
func TestSessionForgetsEndedLocks(t *testing.T) {
	const deliveries, maxKeptBytes = 3000, 1024 * 64
	b := startBus(t, defaults())
	c, held := b.lockedMessage()
	b.apply(object.KindQueue, "/", "many", object.QueueSpec{})
	c.attachNode(30, "many/$management")
	c.sender(32, "many")
	c.receiver(33, "many")
	c.credit(31, 0, deliveries, false)
	c.credit(33, 0, deliveries, false)
	c.send(0, &frame.Flow{NextIncomingID: frame.Some[uint32](0), IncomingWindow: math.MaxInt32})
	before := b.held(budget.Connections)
	for i := range deliveries {
		c.send(0, c.requestTo(32, frame.AppendString(nil, "job")))
		request := c.completion(await[*frame.Transfer](c))
		if request.Handle = 30; c.status(request) != http.StatusOK {
			t.Fatalf("delivery %d cannot be completed", i)
		}
	}
	if kept := b.held(budget.Connections) - before; kept > maxKeptBytes {
		t.Errorf("the connection keeps %d bytes for deliveries that have ended", kept)
	}
	c.send(0, &frame.Disposition{Role: frame.Receiver, First: held.DeliveryID.Value, State: frame.Accepted})
	if d := await[*frame.Disposition](c); d.State.Code != frame.CodeAccepted {
		t.Error("the session has forgotten a lock that has not ended")
	}
}

func TestChangedPropertiesNeedMemory(t *testing.T) {
	b := startBus(t, defaults())
	c, d := b.lockedMessage()
	abandon := func() frame.State {
		changed := frame.AppendString(frame.AppendString(nil, "why"), "no stock")
		c.send(0, &frame.Disposition{Role: frame.Receiver, First: d.DeliveryID.Value, State: (&frame.Modified{MessageAnnotations: changed}).State()})
		return await[*frame.Disposition](c).State
	}
	ballast := b.hub.Budget().Open(budget.Objects, "/")
	ballast.Add(b.hub.Budget().Limit() / 10 * 9)
	c.rejectedIn(abandon(), frame.ResourceLimitExceeded)
	ballast.Close()
	if state := abandon(); state.Code != frame.CodeModified {
		t.Errorf("with memory, the same settlement has the outcome %v", state.Code)
	}
}

// TestStoredScheduleIsNotRefused leaves no room to read a large message, which the search for the number of a small one has to pass. The
// SDKs would repeat a refused request, and so schedule its message twice.
func TestStoredScheduleIsNotRefused(t *testing.T) {
	const large, free = 120 << 10, 400 << 10
	small := defaults()
	small.Limits.MemoryBudgetBytes = 2 << 20
	b := startBus(t, small)
	c := &busClient{controller{peer: b.opened(&frame.Open{ContainerID: "test", MaxFrameSize: 2 * large})}}
	c.send(0, &frame.Begin{IncomingWindow: 1000, OutgoingWindow: 1000, HandleMax: 100})
	await[*frame.Begin](c)
	c.attachNode(tokenLink, "$cbs")
	c.putToken("", signature("", emulatorKey, time.Hour))
	c.attachNode(managementLink, "in/$management")
	c.sender(sendingLink, "in")
	scheduled := func(size int) []byte {
		due := frame.AppendTimestamp(frame.AppendSymbol(nil, mapping.AnnotationEnqueueTime), time.Now().Add(time.Hour).UnixMilli())
		return frame.AppendData(frame.AppendMapSection(nil, frame.CodeMessageAnnotations, due), make([]byte, size))
	}
	expectStatus := func(operation string, body frame.Map, want int64) {
		t.Helper()
		if got := c.status(c.requestTo(managementLink, frame.AppendMap(nil, body), "operation", "com.microsoft:"+operation)); got != want {
			t.Fatalf("%s has the status %d, want %d", operation, got, want)
		}
	}
	one := frame.AppendList(frame.AppendString(nil, "messages"), frame.AppendMap(nil, frame.AppendBinary(frame.AppendString(nil, "message"), scheduled(1))))
	expectStatus("schedule-message", one, http.StatusOK)
	c.transfer(sendingLink, c.next, scheduled(large))
	c.next++
	c.accepted()

	ballast := b.hub.Budget().Open(budget.Objects, "other")
	defer ballast.Close()
	ballast.Add(b.hub.Budget().Limit() - b.hub.Budget().Used() - free)
	expectStatus("schedule-message", one, http.StatusOK)
	peek := frame.AppendLong(frame.AppendString(nil, "from-sequence-number"), 2)
	expectStatus("peek-message", frame.AppendInt(frame.AppendString(peek, "message-count"), 1), http.StatusServiceUnavailable)
}

func TestReceiversAreDetachedBeforeTheBrokerStops(t *testing.T) {
	b := startBus(t, defaults())
	c, _ := b.lockedMessage()
	b.endpoint.Pause()
	if d := await[*frame.Detach](c); d.Handle != receivingLink || d.Error.Condition != frame.DetachForced {
		t.Errorf("link %d ends with %v", d.Handle, d.Error)
	}
	await[*frame.Close](c)
}

// TestWideBatchIsPublishedInParts: the batch has one outcome, which follows all its copies and reports a refusal in its first part.
func TestWideBatchIsPublishedInParts(t *testing.T) {
	const subscriptions, messages = 100, 400
	b := startBus(t, defaults())
	c, _ := b.lockedMessage()
	b.apply(object.KindExchange, "/", "wide", object.ExchangeSpec{Type: object.ExchangeDirect, Durable: true})
	for i := range subscriptions {
		b.queue(fmt.Sprint("s", i), nil, "wide", "all")
	}
	b.queue("full", object.Arguments{"x-max-length": 0, "x-overflow": "reject-publish"}, "wide", "full")
	c.sender(30, "wide")
	send := func(firstSubject string, state frame.State) {
		var batch []byte
		for _, subject := range append([]string{firstSubject}, slices.Repeat([]string{"all"}, messages)...) {
			batch = frame.AppendData(batch, frame.AppendData((&frame.Properties{Subject: []byte(subject)}).Append(nil), nil))
		}
		c.send(0, &frame.Transfer{
			Handle: 30, DeliveryID: frame.Some(c.next), DeliveryTag: []byte("b"), MessageFormat: frame.Some[uint32](servicebus.BatchFormat), State: state, Payload: batch,
		})
		c.next++
	}
	expectCopies := func(n int) {
		t.Helper()
		for i := range subscriptions {
			if ready := b.counts(fmt.Sprint("s", i)).Ready; ready != n {
				t.Fatalf("subscription %d has %d messages, want %d", i, ready, n)
			}
		}
	}
	send("nobody", frame.State{})
	c.accepted()
	expectCopies(messages)
	if send("full", frame.State{}); c.outcome().Code != frame.CodeRejected {
		t.Error("a batch is accepted although a queue has refused its first message")
	}
	txn := c.declare()
	send("nobody", in(txn, frame.State{}))
	c.outcome()
	expectCopies(2 * messages)
	c.discharged(txn, false)
	expectCopies(3 * messages)
}

// FuzzManagementNode sends any operation with any body. The broker must end the connection or go on, and serve the next one either way.
func FuzzManagementNode(f *testing.F) {
	var body frame.Map
	for _, name := range []string{"from-sequence-number", "message-count", "skip", "top", "receiver-settle-mode"} {
		body = frame.AppendLong(frame.AppendString(body, name), 1)
	}
	body = frame.AppendList(frame.AppendString(body, "sequence-numbers"), frame.AppendLong(nil, 1))
	body = frame.AppendList(frame.AppendString(body, "lock-tokens"), frame.AppendUUID(nil, [16]byte{1}))
	body = frame.AppendList(frame.AppendString(body, "messages"), frame.AppendMap(nil, frame.AppendBinary(frame.AppendString(nil, "message"), data("x"))))
	body = frame.AppendString(frame.AppendString(body, "disposition-status"), "suspended")
	for _, operation := range []string{
		"peek-message", "receive-by-sequence-number", "renew-lock", "update-disposition", "batch-delete-messages", "schedule-message",
		"cancel-scheduled-message", "set-session-state", "get-message-sessions", "add-rule", "enumerate-rules",
	} {
		f.Add(operation, frame.AppendMap(nil, body))
	}
	b := startBus(f, defaults())
	f.Fuzz(func(t *testing.T, operation string, body []byte) {
		b.TB = t
		c := b.busClient()
		c.putToken("", signature("", emulatorKey, time.Hour))
		c.attachNode(managementLink, "in/$management")
		if raw, err := frame.AppendFrame(nil, 0, c.requestTo(managementLink, body, "operation", "com.microsoft:"+operation), 4096); err == nil {
			c.write(raw)
			if _, _, err := c.peer.next(); errors.Is(err, os.ErrDeadlineExceeded) {
				t.Error("the request gets no answer")
			}
		}
		check(t, c.conn.Close())
	})
}
