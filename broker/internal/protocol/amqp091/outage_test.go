package amqp091_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/amqp091/frame"
)

func TestOutage(t *testing.T) {
	b, noQuorum := start(t, defaults()), errors.New("no quorum")
	conn, ch := b.client()
	blocked, closed := conn.NotifyBlocked(make(chan amqp.Blocking, 2)), conn.NotifyClose(make(chan *amqp.Error, 1))
	check(t, ch.Publish("", "nowhere", false, false, amqp.Publishing{}))

	b.endpoint.SetOutage(time.Second, noQuorum)
	if got := receive(t, "connection.blocked", blocked); !got.Active || !strings.Contains(got.Reason, "no quorum") {
		t.Errorf("got %+v", got)
	}
	b.endpoint.SetOutage(0, nil)
	if got := receive(t, "connection.unblocked", blocked); got.Active {
		t.Errorf("got %+v", got)
	}

	b.endpoint.SetOutage(10*time.Second, noQuorum)
	if got := receive(t, "connection.close", closed); got.Code != amqp.ConnectionForced || !strings.Contains(got.Reason, "no quorum") {
		t.Errorf("got %+v", got)
	}
	p := b.dial()
	tune := p.login()
	p.send(0, &frame.ConnectionTuneOk{ChannelMax: tune.ChannelMax, FrameMax: tune.FrameMax})
	p.send(0, &frame.ConnectionOpen{VirtualHost: "/"})
	if got := expect[*frame.ConnectionClose](p); got.ReplyCode != amqp.ConnectionForced || !strings.Contains(got.ReplyText, "no quorum") {
		t.Errorf("got %+v", got)
	}
	p.send(0, &frame.ConnectionCloseOk{})
}
