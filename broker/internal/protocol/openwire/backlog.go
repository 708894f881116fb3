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
	if c.state != open || len(b.commands) == 0 && !(cmd.Type.IsMessage() && c.IsBlocked()) {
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
		return len(b.commands) > 0 // then the connection ends, and the command must not overtake them
	}
	if cmd.Fields = bytes.Clone(cmd.Fields); in != nil {
		in.postponed++
	}
	b.commands, b.bytes = append(b.commands, postponed{cmd, in}), b.bytes+size
	b.waits.Store(true)
	return true
}

// resume executes the backlog until publishers must wait again.
func (c *connection) resume(w *workspace) {
	b := &c.backlog
	if len(b.commands) == 0 {
		return
	}
	var size int64
	for len(b.commands) > 0 && c.state == open && !c.End.Begun() && !c.IsBlocked() {
		p := b.commands[0]
		if b.commands[0], b.commands = (postponed{}), b.commands[1:]; p.in != nil {
			p.in.postponed--
		}
		size += int64(len(p.Fields) + postponedBytes)
		c.execute(w, p.Command)
	}
	if b.bytes -= size; len(b.commands) == 0 {
		b.commands = nil
		b.waits.Store(false)
	}
	c.Flush()
	c.Account().Add(-size)
}

// drainBacklog waits for room, and executes the whole backlog unless the connection ends.
func (c *connection) drainBacklog() {
	w := workspaces.Get().(*workspace)
	defer w.release()
	for more := true; more; more = len(c.backlog.commands) > 0 && c.state == open && !c.End.Begun() {
		c.AwaitRoom()
		c.resume(w)
	}
}
