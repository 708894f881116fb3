package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/turnstone-mq/turnstone/test/bench/amqp"
	"github.com/turnstone-mq/turnstone/test/bench/peer"
)

// linkedQueue is the queue that a link moves from one broker to another.
const linkedQueue = "bench-link"

// shovels returns definitions with shovels from an address to the broker that loads them. Turnstone and RabbitMQ read the same file.
func shovels(from string, queues ...string) []byte {
	type object = map[string]any
	parameters := []object{}
	for _, queue := range queues {
		parameters = append(parameters, object{"component": "shovel", "vhost": "/", "name": queue, "value": object{
			"src-uri": "amqp://guest:guest@" + from, "src-queue": queue, "dest-uri": "amqp://", "dest-queue": queue,
		}})
	}
	definitions := guestDefinitions()
	definitions["parameters"] = parameters
	file, _ := json.Marshal(definitions)
	return file
}

// guestDefinitions returns definitions in which guest is an administrator.
func guestDefinitions() map[string]any {
	type object = map[string]any
	return object{
		"vhosts":      []object{{"name": "/"}},
		"users":       []object{{"name": "guest", "password": "guest", "tags": []string{"administrator"}}},
		"permissions": []object{{"user": "guest", "vhost": "/", "configure": ".*", "write": ".*", "read": ".*"}},
	}
}

// bothBrokers is the meter of a link's two brokers.
type bothBrokers [2]*peer.Broker

func (b bothBrokers) ResetPeak() error { return errors.Join(b[0].ResetPeak(), b[1].ResetPeak()) }

func (b bothBrokers) Usage() (peer.Usage, error) {
	sum, first := b[0].Usage()
	other, second := b[1].Usage()
	sum.CPU, sum.Resident, sum.Peak = sum.CPU+other.CPU, sum.Resident+other.Resident, sum.Peak+other.Peak
	return sum, errors.Join(first, second)
}

// withLink measures while a second broker pulls the site's queue with a link. The site's consumers connect to that broker.
func (s *site) withLink(measure func() error) (err error) {
	second, err := s.broker.StartAnother(s.ctx, shovels(s.address, linkedQueue))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, second.Stop()) }()
	downstream := *s
	downstream.address = second.Address("amqp")
	c, err := downstream.amqp()
	if err != nil {
		return err
	}
	if err := errors.Join(c.Declare(linkedQueue, true, ""), c.Close()); err != nil {
		return err
	}
	s.downstream, s.meter = &downstream, bothBrokers{s.broker, second}
	return measure()
}

// linked is throughput through a link.
func linked(s *site, w work) (f figures, err error) {
	err = s.withLink(func() (err error) {
		f, err = throughput(s, w)
		return err
	})
	return f, err
}

// linkedBacklog measures how fast a link moves a full queue to a consumer, where no publisher holds it back.
func linkedBacklog(s *site, w work) (figures, error) {
	w.consumers = 0
	l, err := newLoad(s, w)
	if err == nil {
		err = fillUp(s, l, figures{})
	}
	f := figures{}
	if err == nil {
		err = s.withLink(func() error {
			s.downstream.meter = s.meter
			err := drainAll(s.downstream, l, f)
			_, stopped := l.stop()
			return errors.Join(err, stopped)
		})
	}
	return f, err
}

// idleLinks measures the memory of a second broker with links that move nothing, beside one without links. Each link has two queues.
func idleLinks(s *site, w work) (figures, error) {
	var queues []string
	for n := range w.many {
		queues = append(queues, fmt.Sprint(linkedQueue, "-", n))
	}
	var resident [2]int64
	for i, file := range [][]byte{shovels(s.address), shovels(s.address, queues...)} {
		second, err := s.broker.StartAnother(s.ctx, file)
		if err != nil {
			return nil, err
		}
		if i == 1 {
			err = s.awaitMoves(second, queues)
		}
		s.pause(settling)
		u, unread := second.Usage()
		if err := errors.Join(err, unread, second.Stop()); err != nil {
			return nil, err
		}
		resident[i] = u.Resident
	}
	return figures{perLink: float64(resident[1]-resident[0]) / 1024 / float64(w.many)}, nil
}

// awaitMoves sends one message through each link to another broker, which shows that they all run.
func (s *site) awaitMoves(to *peer.Broker, queues []string) error {
	downstream := *s
	downstream.address = to.Address("amqp")
	publisher, err := s.amqp()
	if err != nil {
		return err
	}
	defer publisher.Close() //nolint:errcheck // its messages have arrived
	consumer, err := downstream.amqp()
	if err != nil {
		return err
	}
	defer consumer.Close() //nolint:errcheck // the same
	for _, queue := range queues {
		if err := errors.Join(publisher.Declare(queue, true, ""), consumer.Declare(queue, true, "")); err != nil {
			return err
		}
	}
	for _, queue := range queues {
		publisher.Publish(amqp.NewRoute("", queue), []byte(queue), true)
	}
	err = errors.Join(publisher.Flush(), consumer.Within(time.Minute), consumer.ConsumeAll(queues))
	for moved := 0; err == nil && moved < len(queues); {
		err = consumer.Receive(func([]byte) { moved++ })
	}
	return err
}
