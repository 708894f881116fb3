package openwire

import (
	"bytes"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/openwire/command"
)

// An application mostly produces and consumes on one connection. If the broker stopped reading it while memory or disk is short, it would
// not get the acknowledgements that make room. So it holds the messages back in a backlog, with their responses, and reads on. That stops
// a producer which waits for each response or has a window. Only when others fill the backlog does the whole connection wait, as in ActiveMQ.

// A backlog has the messages that wait, and the ends of their transactions.
type backlog struct {
	commands []postponed
	bytes    int64       // in the account
	waits    atomic.Bool // there are commands
}

type postponed struct {
	command.Command
	in *transaction // nil for none
}

// postponedBytes is the memory of a command in the backlog, without its fields.
const postponedBytes = 128

// postpone adds a command to the backlog if it must wait, and reports whether it has.
func (c *connection) postpone(w *workspace, cmd command.Command) bool {
	b := &c.backlog
	if !w.blocked && len(b.commands) == 0 || c.state != open {
		return false
	}
	var in *transaction
	switch {
	case cmd.Type.IsMessage():
		if w.wire.Type = cmd.Type; w.wire.Decode(cmd.Fields, c.version) == nil && w.wire.Transaction.Type == command.TypeLocalTransactionID {
			in = c.transactions[w.wire.Transaction.Value]
		}
	case cmd.Type == command.TypeTransactionInfo:
		var i command.TransactionInfo
		if i.Decode(cmd.Fields, c.version) == nil {
			in = c.transactions[i.Transaction.Value]
		}
		if in == nil || in.postponed == 0 {
			return false
		}
	default:
		return false
	}
	size := int64(len(cmd.Fields) + postponedBytes)
	if b.bytes > int64(c.Config.Limits.OutboxBytes) || !c.Account().TryTake(size) {
		c.drainBacklog()
		w.blocked = false
		return false
	}
	if cmd.Fields = bytes.Clone(cmd.Fields); in != nil {
		in.postponed++
	}
	b.commands, b.bytes = append(b.commands, postponed{cmd, in}), b.bytes+size
	b.waits.Store(true)
	return true
}

// resume executes the backlog unless publishers must still wait.
func (c *connection) resume(w *workspace) {
	b := &c.backlog
	if w.blocked || len(b.commands) == 0 {
		return
	}
	commands, size := b.commands, b.bytes
	b.commands, b.bytes = nil, 0
	b.waits.Store(false)
	for _, p := range commands {
		if p.in != nil {
			p.in.postponed--
		}
		if c.state == open && !c.End.Begun() {
			c.execute(w, p.Command)
		}
	}
	c.Flush()
	c.Account().Add(-size)
}

// drainBacklog waits until publishers may go on, and executes the backlog.
func (c *connection) drainBacklog() {
	c.AwaitRoom()
	w := workspaces.Get().(*workspace)
	defer w.release()
	c.resume(w)
}
