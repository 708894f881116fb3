package soak

import (
	"fmt"
	"time"

	"github.com/eclipse/paho.golang/packets"
	amqp "github.com/rabbitmq/amqp091-go"
)

// delay publishes messages that wait for their time, by all ways to ask for that.
type delay struct {
	*mailbox
	mqtt *mqtt
}

func newDelay(s *soak, n int) *delay { return &delay{mailbox: newMailbox(s, fmt.Sprint("delay-", n))} }

func (d *delay) live(l *life, stop <-chan struct{}) {
	err := d.work(l, stop)
	d.close()
	if d.mqtt != nil {
		d.mqtt.end()
		d.mqtt = nil
	}
	d.left(l, err)
}

func (d *delay) work(l *life, stop <-chan struct{}) (err error) {
	if err := d.open(l); err != nil {
		return err
	}
	if d.mqtt, _, err = l.mqtt(d.rng, &packets.Connect{ClientID: d.name, CleanStart: true}); err != nil {
		return err
	}
	if !d.made {
		if err := d.declare(); err != nil {
			return err
		}
		d.made = true
	}
	for {
		if err := d.look(); err != nil {
			return err
		}
		for range d.rng.IntN(30) {
			if isClosed(stop) {
				return d.look()
			}
			if err := d.postpone(); err != nil {
				return err
			}
		}
		time.Sleep(time.Duration(d.rng.IntN(100)) * time.Millisecond)
	}
}

func (d *delay) declare() error {
	if _, err := d.ch.QueueDeclare(d.name, true, false, false, false, nil); err != nil {
		return err
	}
	if err := d.ch.ExchangeDeclare(d.name, "x-delayed-message", true, false, false, false, amqp.Table{"x-delayed-type": "topic"}); err != nil {
		return err
	}
	if err := d.ch.QueueBind(d.name, "#", d.name, false, nil); err != nil {
		return err
	}
	return d.ch.QueueBind(d.name, d.name+".*", "amq.topic", false, nil)
}

// postpone publishes a message that is to wait.
func (d *delay) postpone() error {
	wait := time.Duration(1+d.rng.IntN(4)) * time.Second
	if d.rng.IntN(10) == 0 {
		wait *= 8
	}
	size := 8 + d.rng.IntN(1000)
	if d.rng.IntN(20) == 0 {
		size = 10_000 + d.rng.IntN(50_000)
	}
	a := &arrival{order: 1 + d.rng.IntN(4)}
	n := d.expect(a)
	var err error
	if d.rng.IntN(2) == 0 {
		m := &packets.Publish{Topic: fmt.Sprintf("$delayed/%d/%s/%d", wait/time.Second, d.name, a.order), QoS: byte(1 + d.rng.IntN(2)), Payload: body(n, size), Properties: &packets.Properties{}}
		if d.rng.IntN(8) == 0 && wait > 2*time.Second {
			a.never = true // it expires before
			m.Properties.MessageExpiry = some(uint32(1))
		}
		d.note(n, n, "publish %d to %s, QoS %d, %d bytes; it expires before its time: %v", n, m.Topic, m.QoS, size, a.never)
		a.due.from = time.Now().Add(wait)
		err = d.mqtt.publish(m)
	} else {
		a.order += 10
		wait += time.Duration(d.rng.IntN(1000)) * time.Millisecond
		d.note(n, n, "publish %d to the exchange, with key %d and %v of delay, %d bytes", n, a.order, wait, size)
		a.due.from = time.Now().Add(wait)
		err = d.publish(d.name, fmt.Sprint(a.order), amqp.Publishing{DeliveryMode: amqp.Persistent, Headers: amqp.Table{"x-delay": int32(wait / time.Millisecond)}, Body: body(n, size)})
	}
	a.due.to = time.Now().Add(wait)
	if err != nil {
		return err
	}
	a.sure = true
	d.note(n, n, "%d is confirmed", n)
	return nil
}
