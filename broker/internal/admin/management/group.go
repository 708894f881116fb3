package management

import (
	"cmp"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// The requests about exclusive groups need the permission to read the queue, as a consumer does that stores a state.

// noGroupLock is the secret of a request that holds no group, and so acts whoever has the group.
const noGroupLock = 0

func hasExclusiveGroups(q *hub.Queue) bool {
	has, _, _ := q.Spec().Arguments.Bool(object.ExclusiveGroups)
	return has
}

// Groups lists the groups of a queue that have ready messages or a state.
func (s *Service) Groups(c *Caller, vhost, name string, skip, count int) (client.Groups, error) {
	q, err := s.readable(c, vhost, name)
	if err != nil {
		return client.Groups{}, err
	}
	names, err := q.Work().Groups(uint64(skip), min(cmp.Or(count, defaultListed), maxNamed))
	out := client.Groups{Groups: append([]string{}, names...)}
	if err != nil || len(names) == 0 {
		return out, err
	}
	more, err := q.Work().Groups(uint64(skip+len(names)), 1) // large messages may end a list before its count
	if len(more) > 0 {
		out.Next = skip + len(names)
	}
	return out, err
}

// GroupState returns the state of a group.
func (s *Service) GroupState(c *Caller, vhost, name, group string) (out client.GroupState, err error) {
	q, err := s.readable(c, vhost, name)
	if err != nil {
		return out, err
	}
	state, err := q.Work().GroupState(group, noGroupLock)
	if err != nil {
		return out, err
	}
	if state == nil {
		return out, errcode.Errorf(errcode.NotFound, "group '%s' of queue '%s' has no state", group, name)
	}
	if err := c.Reserve(int64(len(state)+2*escapedLen(state)), "the state of a group"); err != nil {
		return out, err
	}
	out.State, out.Encoding = client.Encode(state)
	return out, nil
}

// SetGroupState stores the state of a group. Nil removes it.
func (s *Service) SetGroupState(c *Caller, vhost, name, group string, state *client.GroupState) error {
	q, err := s.readable(c, vhost, name)
	if err != nil {
		return err
	}
	action, data := "group state removed", []byte(nil)
	if state != nil {
		decoded, err := state.Encoding.Decode(state.State)
		if err != nil {
			return errcode.Errorf(errcode.Invalid, "state: %v", err)
		}
		action, data = "group state set", append([]byte{}, decoded...) // an empty state is not nil
	}
	if err := q.Work().SetGroupState(group, noGroupLock, data); err != nil {
		return err
	}
	s.options.logAction(c, action, "vhost", q.VirtualHost(), "queue", name, "group", group)
	return nil
}
