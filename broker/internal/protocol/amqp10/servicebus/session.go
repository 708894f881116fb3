package servicebus

import (
	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
)

// The operations on sessions. All but the list need a link of the same connection that has locked the session.

// sessionID returns the session of the request; nil for none. The SDK for Go often names only the link that has locked it.
func (c *call) sessionID(q *hub.Queue) *string {
	id, named := c.text("session-id")
	if !named {
		id, named = c.client.byLink[sessionKey{q, c.link}]
	}
	if !named {
		return nil
	}
	return &id
}

// session returns the session of the request, with the secret of its lock.
func (c *call) session(s *Source) (id string, secret uint64, err error) {
	named := c.sessionID(s.Queue)
	switch {
	case !s.HasSessions || named == nil && c.link == "":
		return "", 0, notAllowed("The request needs a 'session-id', and an entity that requires sessions.")
	case named == nil || c.client.sessions[sessionKey{s.Queue, *named}] == 0:
		return "", 0, ErrSessionLockLost
	}
	return *named, c.client.sessions[sessionKey{s.Queue, *named}], nil
}

// inSession returns the job that runs a function with the source and the session of the request.
func (c *call) inSession(fn func(s *Source, id string, secret uint64) Job) (Job, error) {
	s, err := c.source()
	if err != nil {
		return nil, err
	}
	id, secret, err := c.session(s)
	if err != nil {
		return nil, err
	}
	return fn(s, id, secret), nil
}

func sessionError(err error) error {
	if err == nil {
		return nil
	}
	return SessionFault(err)
}

func (c *call) renewSession() (Job, error) {
	return c.inSession(func(s *Source, _ string, secret uint64) Job {
		return func() Response {
			until, err := s.Queue.Work().RenewGroup(secret)
			return respond(frame.AppendTimestamp(key(nil, "expiration"), until), sessionError(err))
		}
	})
}

func (c *call) sessionState() (Job, error) {
	return c.inSession(func(s *Source, id string, secret uint64) Job {
		return func() Response {
			state, err := s.Queue.Work().GroupState(id, secret)
			if state == nil {
				return respond(frame.AppendNull(key(nil, "session-state")), sessionError(err))
			}
			if err := c.room.reserve(int64(len(state))); err != nil {
				return Failure(err)
			}
			return respond(frame.AppendBinary(key(nil, "session-state"), state), nil)
		}
	})
}

func (c *call) setSessionState() (Job, error) {
	v := c.get("session-state")
	state, has := v.Bytes()
	if !has && !v.IsNull() {
		return nil, invalid("'session-state' must be binary or null.")
	}
	if len(state) > hub.MaxGroupState {
		return nil, fault.Link(argumentOutOfRange, "The session state has %d bytes, the maximum is %d.", len(state), hub.MaxGroupState)
	}
	state = append([]byte(nil), state...) // an empty one is none: the SDK for Go cannot send null
	return c.inSession(func(s *Source, id string, secret uint64) Job {
		c.transaction.needSession(s.Queue, secret)
		return c.afterCommit(len(state), func() error { return sessionError(s.Queue.Work().SetGroupState(id, secret, state)) })
	})
}

// allSessions is the beginning of the year 9999. The SDKs ask for all sessions by the end of that year.
const allSessions = 253370764800000

// listSessions lists the sessions with messages or a state, or those whose states were set after a time.
func (c *call) listSessions() (Job, error) {
	s, err := c.source()
	if err != nil {
		return nil, err
	}
	if !s.HasSessions {
		return nil, notAllowed("The entity '%s' does not require sessions.", c.address.Entity)
	}
	skip, _ := c.number("skip")
	top, _ := c.number("top")
	if skip < 0 || top < 1 {
		return nil, invalid("'skip' must not be negative, and 'top' must be at least 1.")
	}
	return func() Response {
		list := s.Queue.Work().Groups
		if at, given := c.number("last-updated-time"); given && at < allSessions {
			list = func(skip uint64, n int) ([]string, error) { return s.Queue.Work().GroupsStoredAfter(at, skip, n) }
		}
		ids, err := list(uint64(skip), int(min(top, maxElements)))
		if err == nil && len(ids) == 0 {
			return noContent
		}
		return respond(frame.AppendInt(key(frame.AppendStrings(key(nil, "sessions-ids"), ids), "skip"), int32(skip)+int32(len(ids))), err)
	}, nil
}
