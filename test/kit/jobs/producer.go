package jobs

import (
	"context"
	"fmt"
	"slices"
	"time"

	sb "github.com/Azure/azure-sdk-for-go/sdk/messaging/azservicebus"
)

const (
	maxProducerPause = 120 * time.Millisecond
	// maxSchedule is how far ahead messages are scheduled.
	maxSchedule = 3 * time.Second
	// maxRecent is how many confirmed messages a client keeps, to repeat or cancel them.
	maxRecent = 10
)

// A job is a message, as its sender knows it.
type job struct {
	id, queue string
	session   *string
	due       time.Time // zero unless it is scheduled
	number    int64     // by which it can be cancelled; zero for none
}

// An outbox is what a client remembers of its messages from one connection to the next.
type outbox struct {
	serial      int
	unconfirmed *job   // is sent again before any other
	recent      []*job // the latest that were confirmed
}

// A producer sends, repeats, schedules and cancels messages.
type producer struct {
	*worker
	*outbox
	senders map[string]*sb.Sender // by queue
}

func (o *outbox) produce(w *worker) (err error) {
	p := &producer{w, o, map[string]*sb.Sender{}}
	for _, queue := range queues {
		if p.senders[queue], err = p.NewSender(queue, nil); err != nil {
			return err
		}
	}
	return p.loop(maxProducerPause, p.sendNew, p.sendNew, p.sendNew, p.sendNew, p.repeat, p.cancel)
}

func (p *producer) sendNew() error {
	if p.unconfirmed != nil {
		return p.repeat()
	}
	p.serial++
	j := &job{id: fmt.Sprint(p.client, "-", p.serial), queue: lockQueue}
	switch p.random.IntN(3) {
	case 0:
		j.queue, j.session = sessionQueue, new(pick(p.worker, sessions...))
	case 1:
		j.due = time.Now().Add(p.upTo(maxSchedule)).Truncate(time.Millisecond)
	}
	p.ledger.add(j)
	p.unconfirmed = j
	return p.send(j)
}

// repeat sends a message again, which the queue must drop if it has ever had it.
func (p *producer) repeat() error {
	switch {
	case p.unconfirmed != nil:
		p.ledger.count("repetitions of unconfirmed messages")
		return p.send(p.unconfirmed)
	case len(p.recent) > 0:
		p.ledger.count("repetitions of confirmed messages")
		return p.send(pick(p.worker, p.recent...))
	}
	return nil
}

func (p *producer) send(j *job) error {
	sender, m := p.senders[j.queue], &sb.Message{MessageID: &j.id, SessionID: j.session, Body: []byte(j.id)}
	err := p.call("send "+j.id, func(ctx context.Context) error {
		if j.due.IsZero() {
			return sender.SendMessage(ctx, m, nil)
		}
		numbers, err := sender.ScheduleMessages(ctx, []*sb.Message{m}, j.due, nil)
		if err == nil && numbers[0] != 0 { // a duplicate has no number
			j.number = numbers[0]
		}
		return err
	})
	if p.ledger.sent(j, err); err == nil && j == p.unconfirmed {
		p.unconfirmed, p.recent = nil, append(p.recent[max(0, len(p.recent)+1-maxRecent):], j)
	}
	return err
}

func (p *producer) cancel() error {
	i := slices.IndexFunc(p.recent, func(j *job) bool { return j.number != 0 && time.Now().Before(j.due) })
	if i < 0 {
		return nil
	}
	j := p.recent[i]
	number := j.number
	j.number = 0
	err := p.call("cancel "+j.id, func(ctx context.Context) error {
		return p.senders[j.queue].CancelScheduledMessages(ctx, []int64{number}, nil)
	})
	p.ledger.cancelled(j, err)
	return err
}
