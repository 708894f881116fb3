package jms

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/destination"
)

// One connection at a time has a client id, and a second one is refused. [JMS 2.0 §6.1.2] Each user has its own ids, so no user can lock
// another out.

// A clientKey names a client id within its protocol.
type clientKey struct {
	vhost string
	user  auth.Identity
	id    string
}

// A clientID is an id that a client holds. It is immutable.
type clientID struct {
	clientKey
	instance string     // the same in all connections of one client; empty if it is unknown
	claim    *hub.Claim // nil outside a cluster
}

// ErrClientIDInUse is in the error of ClaimID for an id that another connection has.
var ErrClientIDInUse = errors.New("client id is in use")

var errTakenOver = errors.New("the client has connected again")

const (
	// releaseTimeout is how long a name may stay taken after its connection has ended on another node.
	releaseTimeout = time.Second
	// failoverTimeout is how long it may take the broker to notice that a connection or its node is lost.
	failoverTimeout = time.Minute
	// maxClientID is the length of the longest client id.
	maxClientID = 1 << 10
)

// ClientID returns the client's id; empty for none. Any goroutine may call it.
func (c *Client) ClientID() string {
	if held := c.id.Load(); held != nil {
		return held.id
	}
	return ""
}

// ClaimID gives the client an id until Reset. An earlier connection of the same instance on this node is ended for that.
func (c *Client) ClaimID(id, instance string) error {
	if len(id) > maxClientID || len(instance) > maxClientID {
		return errcode.Errorf(errcode.Invalid, "a client id may have %d bytes", maxClientID)
	}
	wanted := clientID{clientKey: clientKey{c.Host.Name(), c.Access.Identity(), id}, instance: instance}
	err := c.whileLocked(func() error { return c.tryID(wanted) })
	if errcode.CodeOf(err) == errcode.Locked {
		c.endpoint.refused.Add(1)
		return errcode.Wrapf(errcode.Locked, ErrClientIDInUse, "client id %q is in use: close the other connection, or give each its own id", id)
	}
	return err
}

func (c *Client) tryID(wanted clientID) (err error) {
	if holder := c.endpoint.hold(c, wanted); holder != nil {
		if held := holder.id.Load(); held != nil && held.instance != "" && held.instance == wanted.instance {
			holder.Stop(errTakenOver)
		}
		return errcode.Errorf(errcode.Locked, "another connection has the client id")
	}
	if !c.Host.HasClaims() || strings.HasPrefix(wanted.id, "ID:") { // the libraries make such an id up for each connection
		return nil
	}
	sum := sha256.Sum256([]byte(string(wanted.user) + "\x00" + wanted.id))
	name := c.endpoint.name + "\x00" + base64.RawURLEncoding.EncodeToString(sum[:]) // no client id of MQTT has a zero
	wanted.claim, err = c.Host.Claim(context.Background(), name, hub.ClaimOptions{Try: true, Serves: true, Origin: c.Origin, Yield: func(lost bool) {
		if lost {
			c.Stop(hub.ErrClaimLost)
		}
	}})
	if err != nil {
		c.releaseID()
		return err
	}
	c.id.Store(&wanted)
	return nil
}

// hold gives a client an id on this node, or returns the client that has it.
func (e *Endpoint) hold(c *Client, wanted clientID) (other *Client) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if other = e.holders[wanted.clientKey]; other == nil {
		e.holders[wanted.clientKey] = c
		c.id.Store(&wanted)
		c.Account().Add(int64(len(wanted.id) + len(wanted.instance)))
	}
	return other
}

func (c *Client) releaseID() {
	held := c.id.Swap(nil)
	if held == nil {
		return
	}
	held.claim.Release()
	c.Account().Add(-int64(len(held.id) + len(held.instance)))
	c.endpoint.mu.Lock()
	defer c.endpoint.mu.Unlock()
	delete(c.endpoint.holders, held.clientKey)
}

// whileLocked repeats an attempt that fails with errcode.Locked, for as long as the name may belong to a connection that has ended.
func (c *Client) whileLocked(attempt func() error) error {
	timeout := releaseTimeout
	if c.Reconnected {
		timeout = failoverTimeout
	}
	deadline := time.Now().Add(timeout)
	for pause := 5 * time.Millisecond; ; pause = min(2*pause, releaseTimeout/4) {
		err := attempt()
		if errcode.CodeOf(err) != errcode.Locked || time.Now().After(deadline) || !syncs.Sleep(pause, c.End.Done()) {
			return err
		}
	}
}

// CreateTemporary creates a temporary destination.
func (c *Client) CreateTemporary(d destination.Destination) error {
	return c.whileLocked(func() error { return c.Space().CreateTemporary(d) })
}

// Unsubscribe deletes a durable subscription of the client's id.
func (c *Client) Unsubscribe(name string) error {
	d, err := c.durable(name)
	if err != nil {
		return err
	}
	return c.Space().Unsubscribe(d, c.endpoint.Hub.Authority())
}

func (c *Client) durable(name string) (destination.Durable, error) {
	if c.ClientID() == "" {
		return destination.Durable{}, errcode.Errorf(errcode.Invalid, "the durable subscription %q needs a client id for its connection, which STOMP has only in the virtual hosts of activemq.virtualHosts", name)
	}
	return destination.Durable{ClientID: c.ClientID(), Name: name}, nil
}
