package servicebus

import (
	"errors"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/sas"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/namespace"
)

// A Node is the management node of an entity, as one link uses it.
type Node struct {
	client   *Client
	address  Address
	schedule scheduleCursor
}

// OpenNode returns the management node at an address.
func (c *Client) OpenNode(a Address) (*Node, error) {
	n := &Node{client: c, address: a}
	return n, n.Review()
}

// Review returns why the client may not use the node any more; nil if it may.
func (n *Node) Review() error {
	_, err := n.client.Find(n.address, anyRight)
	return err
}

// A Job is the part of a request that may wait. It runs on another goroutine than the reader, and uses nothing of the Client.
type Job func() Response

// A call is a request with its entity.
type call struct {
	*Node
	fields
	entity      *namespace.Entity
	transaction *Transaction // nil outside one
	room        *room
	link        string // the name of the receiver or sender for which it is made; empty for none
}

// An operation checks a call on the reader, and returns its job.
type operation struct {
	right         sas.Right
	begin         func(*call) (Job, error)
	transactional bool // it takes part in a transaction, or only reads or locks, and then runs at once
}

var operations = map[string]operation{
	"peek-message":               {sas.Listen, (*call).peek, true},
	"receive-by-sequence-number": {sas.Listen, (*call).receiveDeferred, true},
	"renew-lock":                 {sas.Listen, (*call).renewLocks, true},
	"update-disposition":         {sas.Listen, (*call).settle, true},
	"batch-delete-messages":      {sas.Listen, (*call).deleteMessages, false},
	"schedule-message":           {sas.Send, (*call).scheduleMessages, false},
	"cancel-scheduled-message":   {sas.Send, (*call).cancelScheduled, true},
	"renew-session-lock":         {sas.Listen, (*call).renewSession, true},
	"get-session-state":          {sas.Listen, (*call).sessionState, true},
	"set-session-state":          {sas.Listen, (*call).setSessionState, true},
	"get-message-sessions":       {sas.Listen, (*call).listSessions, true},
	"add-rule":                   {sas.Listen, (*call).addRule, false},
	"remove-rule":                {sas.Listen, (*call).removeRule, false},
	"enumerate-rules":            {sas.Listen, (*call).listRules, true},
}

// Begin checks a request, which may be part of a transaction, and returns its job. Jobs must start in the order of their requests.
func (n *Node) Begin(r *Request, t *Transaction) (Job, error) {
	name, prefixed := strings.CutPrefix(r.operation(), "com.microsoft:")
	op, known := operations[name]
	switch {
	case !prefixed || !known:
		return nil, fault.Link(frame.NotImplemented, "The operation '%s' is not known.", r.operation())
	case t != nil && !op.transactional:
		return nil, notAllowed("The operation '%s' cannot be part of a transaction.", r.operation())
	}
	e, err := n.client.Find(n.address, op.right)
	if err != nil {
		return nil, err
	}
	body, _ := r.body.Map()
	link, _ := r.properties.text("associated-link-name")
	c := &call{Node: n, fields: fields(body), entity: e, transaction: t, room: &room{account: n.client.Account}, link: link}
	job, err := op.begin(c)
	if err != nil {
		return nil, err
	}
	return func() Response {
		defer c.room.release()
		return job()
	}, nil
}

// A room is the memory that the job of a request holds until it ends.
type room struct {
	account *budget.Account
	held    int64
}

// responseCopies is how often the content of a response is in memory while it is encoded.
const responseCopies = 4

// reserve counts the content of a response. The SDKs repeat a request that it refuses. Its error wraps budget.ErrExhausted.
func (r *room) reserve(bytes int64) error {
	if err := r.account.TakeUrgent(responseCopies*bytes, "a response"); err != nil {
		return errors.Join(fault.Link(serverBusy, "%v", err), err)
	}
	r.held += responseCopies * bytes
	return nil
}

func (r *room) release() {
	r.account.Add(-r.held)
	r.held = 0
}

// reading returns the requests of a queue whose messages count in the room.
func (r *room) reading(q *hub.Queue) hub.Work { return q.Work().Reserving(r.reserve) }

func (c *call) source() (*Source, error) { return c.client.sourceOf(c.address, c.entity) }

// done is the job of a request that needs none.
func done() Response { return Response{} }

// respond returns the response with a body, unless there is an error.
func respond(body frame.Map, err error) Response {
	if err != nil {
		return Failure(err)
	}
	return Response{body: body}
}

// maxElements bounds the tokens, numbers or messages of a request.
const maxElements = 5000

// elements returns the elements of an array or a list in the request.
func (c *call) elements(name string) (all []frame.Value, err error) {
	v := c.get(name)
	if kind := v.Kind(); kind != frame.KindArray && kind != frame.KindList {
		return nil, invalid("The request needs an array '%s'.", name)
	}
	if v.Len() > maxElements {
		return nil, fault.Link(argumentOutOfRange, "'%s' has %d elements, the maximum is %d.", name, v.Len(), maxElements)
	}
	for e := range v.Elements() {
		all = append(all, e)
	}
	return all, nil
}

func (c *call) sequenceNumbers() (ids []uint64, err error) {
	all, err := c.elements("sequence-numbers")
	for _, v := range all {
		n, ok := numberOf(v)
		if !ok {
			return nil, invalid("'sequence-numbers' must have numbers.")
		}
		ids = append(ids, uint64(max(n, 0)))
	}
	return ids, err
}
