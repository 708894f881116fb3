package session

import "github.com/turnstone-mq/turnstone/broker/internal/engine/record"

// HasWill reports whether the session keeps the will of this connection, until TriggerWill or DiscardWill.
func (s *Session) HasWill() bool { return s.logged().will != nil }

// FollowsWill reports whether the log had a will of the client when this connection came.
func (s *Session) FollowsWill() bool { return s.followsWill }

// makeWill replaces the session's will.
func (s *Session) makeWill(w *record.Will) (err error) {
	if s.state.Durable() {
		s.will, s.replaced, err = s.state.ReplaceWill(w)
	}
	return err
}

// DiscardWill discards the will, since the client has closed its connection properly. When it returns that is
// durable. [MQTT-3.14.4-3]
func (s *Session) DiscardWill() error { return s.logged().state.DiscardWill(s.logged().will) }

// TriggerWill is called when the connection has ended without discarding the will: it is published after its delay,
// or when the session ends, unless the client comes back before. [MQTT-3.1.2-8], [MQTT5-3.1.3-9]
func (s *Session) TriggerWill() error {
	if s = s.logged(); s.state.Ended() { // which has published it
		return nil
	}
	return s.state.TriggerWill(s.will)
}

// Unaccepted is called when the connection has ended before its client got a CONNACK. Its will does not count,
// unless it replaced one that was due if the client did not come back. [MQTT-3.1.2-8]
func (s *Session) Unaccepted() error {
	if s.logged().replaced {
		return s.TriggerWill()
	}
	return s.DiscardWill()
}
