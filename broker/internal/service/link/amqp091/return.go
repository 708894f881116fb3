package amqp091

import (
	"bytes"
	"errors"
	"fmt"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
)

// A published is what a basic.return repeats of a message.
type published struct {
	exchange, key string
	payload       []byte
	isAnswered    bool
}

// returns finds the messages that a peer returns. A basic.return has no number, so it refuses all unanswered messages that look like it.
// A refusal too many causes a duplicate, and one too few would cause a loss.
type returns struct {
	// These belong to the goroutine that reads.
	awaited       frame.Type // of the next frame of a returned message; zero between messages
	method        frame.BasicReturn
	size, missing uint64 // bytes of its body

	mu     sync.Mutex  // guards the rest
	sent   []published // sent[head:] are the messages from the oldest unanswered one on
	head   int
	before uint64 // the number of the message before sent[head]
}

func (r *returns) addLocked(p published) {
	if len(r.sent) == cap(r.sent) && 2*r.head >= len(r.sent) {
		n := copy(r.sent, r.sent[r.head:])
		clear(r.sent[n:])
		r.sent, r.head = r.sent[:n], 0
	}
	r.sent = append(r.sent, p)
}

// forget follows a basic.ack or a basic.nack.
func (r *returns) forget(tag uint64, multiple bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if open := r.sent[r.head:]; tag > r.before && tag-r.before <= uint64(len(open)) {
		open[tag-r.before-1].isAnswered = true
	}
	for r.head < len(r.sent) && (r.sent[r.head].isAnswered || multiple && (tag == 0 || r.before < tag)) {
		r.sent[r.head] = published{}
		r.head++
		r.before++
	}
}

// begin reads the arguments of a basic.return.
func (r *returns) begin(arguments []byte) error {
	if err := r.method.Decode(arguments); err != nil {
		return err
	}
	if r.method.Exchange == "" {
		return end.NoQueue(r.method.RoutingKey)
	}
	r.awaited = frame.TypeHeader
	return nil
}

// read reads the next frame of a returned message.
func (r *returns) read(f frame.Frame, outcomes *end.Outcomes) (err error) {
	switch {
	case f.Type != r.awaited:
		return fmt.Errorf("the broker has sent a frame of type %v inside a message", f.Type)
	case f.Type == frame.TypeHeader:
		var h frame.ContentHeader
		if err = h.Decode(f.Payload); err == nil && h.BodySize == 0 {
			r.size = 0
			err = r.refuse(nil, outcomes)
		}
		r.size, r.missing, r.awaited = h.BodySize, h.BodySize, frame.TypeBody
	case uint64(len(f.Payload)) > r.missing:
		return errors.New("the broker has sent more than the announced size of a message")
	default:
		if r.missing == r.size {
			err = r.refuse(f.Payload, outcomes)
		}
		r.missing -= uint64(len(f.Payload))
	}
	if r.missing == 0 {
		r.awaited = 0
	}
	return err
}

// refuse answers the messages that look like the returned one, whose body has a beginning. If none does, its error ends the connection.
func (r *returns) refuse(beginning []byte, outcomes *end.Outcomes) (err error) {
	refusal := end.NoRoute(r.method.Exchange, r.method.RoutingKey)
	err = refusal
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, p := range r.sent[r.head:] {
		if !p.isAnswered && uint64(len(p.payload)) == r.size && p.key == r.method.RoutingKey && p.exchange == r.method.Exchange && bytes.HasPrefix(p.payload, beginning) {
			outcomes.Answer(r.before+uint64(i)+1, refusal)
			err = nil
		}
	}
	return err
}
