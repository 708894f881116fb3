// Package dynsec speaks the commands of Mosquitto's dynamic security, and reads its file. Package server passes it the requests of MQTT clients.
// It has no state of its own: all is in objects of the default virtual host, which package auth enforces.
//
//	client            a User, and a Permission that lists its roles and groups
//	role              a Role
//	group             the Role "group:NAME", which only lists other roles
//	default access    the Role "defaults:", which every client has and which comes last
//	anonymous group   the group of the User "anonymous"
package dynsec

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/auth/audit"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

const (
	maxRequestBytes  = 1 << 20
	maxResponseBytes = 16 << 20
	maxCommands      = 1000
	// maxListed is how many objects the queries of a request may go through. A page of a list goes through all objects of its kind.
	maxListed = 1_000_000
	// decodedFactor estimates the memory of a decoded request, as a multiple of its text.
	decodedFactor = 32
)

// A Disconnect closes the connections of a user on all nodes.
type Disconnect func(ctx context.Context, by audit.Actor, user, reason string) error

// A Service runs the commands of a node. Its methods are safe for concurrent use.
type Service struct {
	// Commands counts the commands, and Failures the commands that ended with an error.
	Commands, Failures atomic.Uint64

	hub        *hub.Hub
	disconnect Disconnect
	turns      *turns
}

// New returns the service of a hub.
func New(h *hub.Hub, disconnect Disconnect) *Service {
	return &Service{hub: h, disconnect: disconnect, turns: newTurns()}
}

// A failure is an error in Mosquitto's words, which programs compare.
type failure string

func (f failure) Error() string { return string(f) }

const unknownCommand = "Unknown command"

type response struct {
	Command         string          `json:"command"`
	Error           string          `json:"error,omitempty"`
	Data            json.RawMessage `json:"data,omitempty"`
	CorrelationData *string         `json:"correlationData,omitempty"`
}

// A call is a request in progress.
type call struct {
	*Service
	endpoint.Request
	responses     []response
	responseBytes int
	listed        int   // objects
	counted       int64 // bytes in the connection's account
	ownLoginEnds  bool  // a command has changed the caller's credentials
}

// Serve runs the commands of a request in their order, and responds. The caller has checked auth.Access.ManageSecurity.
func (s *Service) Serve(r endpoint.Request) {
	r.Actor.Delegated = !slices.Contains(r.Access.Tags(), catalog.TagAdministrator)
	c := &call{Service: s, Request: r, responses: []response{}}
	defer func() { r.Account.Add(-c.counted) }()
	ctx := context.Background() // the hub bounds each wait
	list, err := c.split()
	if err != nil {
		c.add(response{Command: unknownCommand}, err)
	}
	for _, text := range list {
		if syncs.Closed(r.Ended) {
			break
		}
		c.add(c.run(ctx, text))
	}
	r.Respond(encode(map[string]any{"responses": c.responses}))
	if c.ownLoginEnds {
		s.disconnect(ctx, r.Actor, r.Access.User(), credentialsChanged) //nolint:errcheck // the connection that could be told has just been closed
	}
}

// split returns the commands of the request.
func (c *call) split() ([]json.RawMessage, error) {
	if len(c.Payload) > maxRequestBytes {
		return nil, fmt.Errorf("the request has %d bytes, the maximum is %d: send fewer commands at a time", len(c.Payload), maxRequestBytes)
	}
	if err := c.count(decodedFactor * len(c.Payload)); err != nil {
		return nil, err
	}
	var request struct{ Commands []json.RawMessage }
	switch err := json.Unmarshal(c.Payload, &request); {
	case errors.As(err, new(*json.SyntaxError)):
		return nil, failure("Payload not valid JSON")
	case err != nil || request.Commands == nil:
		return nil, failure("Invalid/missing commands")
	case len(request.Commands) > maxCommands:
		return nil, fmt.Errorf("the request has %d commands, the maximum is %d", len(request.Commands), maxCommands)
	}
	return request.Commands, nil
}

func (c *call) count(bytes int) error {
	err := c.Account.Take(int64(bytes), "a request of dynamic security")
	if err == nil {
		c.counted += int64(bytes)
	}
	return err
}

func (c *call) add(r response, err error) {
	c.Commands.Add(1)
	if err != nil {
		c.Failures.Add(1)
		r.Error = err.Error()
	}
	c.responses = append(c.responses, r)
}

// run runs one command.
func (c *call) run(ctx context.Context, text json.RawMessage) (response, error) {
	var a arguments
	switch err := json.Unmarshal(text, &a); {
	case err != nil || text[0] != '{':
		return response{Command: unknownCommand}, failure("Command not an object")
	case !a.Command.set:
		return response{Command: unknownCommand}, failure("Missing command")
	case a.CorrelationData.invalid:
		return response{Command: a.Command.value}, failure("Invalid correlationData data type.")
	}
	name, command := findCommand(a.Command.value)
	r := response{Command: name}
	if a.CorrelationData.set {
		r.CorrelationData = &a.CorrelationData.value
	}
	if command == nil {
		return r, failure(unknownCommand)
	}
	if c.responseBytes > maxResponseBytes {
		return r, errors.New("the command has not run, because the response is full: send it again")
	}
	if c.listed > maxListed {
		return r, fmt.Errorf("the command has not run, because the request's lists have gone through %d objects: send it again", c.listed)
	}

	leave := c.turns.enter(c.Access.User(), c.Ended)
	if leave == nil {
		return r, context.Canceled
	}
	defer leave()
	before := c.counted
	e, err := c.execute(ctx, command, &a)
	if errcode.CodeOf(err) == errcode.Refused && c.Actor.Log.TakesRefusal(c.Actor.Peer()) {
		c.Actor.Refusal("operation refused", err, "vhost", c.Access.VirtualHost(), "client", c.Access.ClientID(), "request", name)
	}
	working := c.counted - before
	defer func() { c.Account.Add(-working); c.counted -= working }()
	if e == nil {
		return r, err
	}
	if e.data != nil {
		c.listed += e.listed
		r.Data, err = c.admit(encode(e.data))
		return r, err
	}
	return r, cmp.Or(err, c.endLogins(ctx, e.outdatedLogins))
}

// admit returns the data of a command if the response has room for it.
func (c *call) admit(data []byte) ([]byte, error) {
	if c.responseBytes += len(data); c.responseBytes > maxResponseBytes {
		return nil, fmt.Errorf("the response would exceed %d bytes: ask for less, with count and offset", maxResponseBytes)
	}
	if err := c.count(2 * len(data)); err != nil { // the response is a copy
		return nil, err
	}
	return data, nil
}

const credentialsChanged = "the login of the user has changed"

// endLogins disconnects a user, unless the name is empty. The caller gets its response first.
func (c *call) endLogins(ctx context.Context, user string) error {
	switch user {
	case "":
	case c.Access.User():
		c.ownLoginEnds = true
	default:
		if err := c.disconnect(ctx, c.Actor, user, credentialsChanged); err != nil {
			return fmt.Errorf("the change is made, but the client may still be connected: %w", err)
		}
	}
	return nil
}

func encode(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic("dynsec: a value is not plain data: " + err.Error())
	}
	return text
}
