package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/console"
)

const (
	persistent   = 2      // the delivery mode of a message that survives a restart
	protocolMQTT = "mqtt" // in client.Message
)

// A publication has the flags of pub.
type publication struct {
	client.PublishRequest
	queue, file string
	transient   bool
	expiry      time.Duration
	properties  client.Properties
}

func pub() verb {
	var p publication
	return verb{
		use: "pub [TOPIC] [BODY]", short: "Publish a message to a topic, a queue or an exchange", aliases: []string{"publish"},
		long: "With --queue or --exchange there is no TOPIC. The command waits for the confirmation. The exit code is 1 if a message\n" +
			"for a queue or an exchange reaches no queue.",
		example: "  turnstone pub plant/1/temp 21.5 --retain\n  turnstone pub --queue orders --file order.json\n  turnstone pub --exchange events --key order.paid '{\"id\": 7}'",
		flags:   p.addFlags, run: p.run,
	}
}

func (p *publication) addFlags(set *pflag.FlagSet) {
	set.StringVar(&p.queue, "queue", "", "publish to `QUEUE`")
	set.StringVar(&p.Exchange, "exchange", "", "publish to `EXCHANGE`")
	set.StringVar(&p.RoutingKey, "key", "", "routing `KEY` for --exchange")
	set.StringVarP(&p.file, "file", "f", "", "`FILE` with the body; - is standard input")
	set.Uint8VarP(&p.QoS, "qos", "q", 1, "quality of service 0, 1 or 2 (topics)")
	set.BoolVar(&p.Retain, "retain", false, "retain the message (topics)")
	set.BoolVar(&p.transient, "transient", false, "do not store the message on disk (queues and exchanges)")
	set.Uint8Var(&p.properties.Priority, "priority", 0, "priority (queues and exchanges)")
	set.Var(argumentsFlag{&p.properties.Headers}, "header", "a header or user property"+argumentsHelp)
	set.StringVar(&p.properties.ContentType, "content-type", "", "media `TYPE` of the body")
	set.StringVar(&p.properties.ReplyTo, "reply-to", "", "`ADDRESS` or topic for the reply")
	set.StringVar(&p.properties.CorrelationID, "correlation-id", "", "`ID` that the reply repeats")
	set.DurationVar(&p.expiry, "expiry", 0, "discard the message after `DURATION`")
}

func (p *publication) run(ctx context.Context, c *call, args []string) error {
	amqp := p.queue != "" || c.given("exchange")
	if err := p.check(c, amqp, args); err != nil {
		return err
	}
	if amqp {
		p.forAMQP()
	} else {
		p.forMQTT(args[0])
		args = args[1:]
	}
	body, err := p.body(args, c.cmd.InOrStdin())
	if err != nil {
		return Usage(err)
	}
	p.VirtualHost = c.vhost()
	p.Payload, p.PayloadEncoding = client.Encode(body)
	done, err := c.Client.Publish(ctx, p.PublishRequest)
	if err != nil {
		return err
	}
	bytes := readable(size(len(body)))
	switch {
	case p.Retain:
		return c.report(done, "published %s to %s, with the retain flag", bytes, count(done.Queues, "subscriber"))
	case !amqp:
		return c.report(done, "published %s to %s", bytes, count(done.Queues, "subscriber"))
	case done.Routed:
		return c.report(done, "published %s to %s", bytes, count(done.Queues, "queue"))
	case p.queue != "":
		return fmt.Errorf("the message was dropped: %s does not exist", c.named("queue", p.queue))
	}
	return fmt.Errorf("the message was dropped: no binding of %s matches the key %q", c.named("exchange", p.Exchange), p.RoutingKey)
}

func (p *publication) check(c *call, amqp bool, args []string) error {
	switch {
	case p.queue != "" && c.given("exchange"), !amqp && (len(args) == 0 || args[0] == ""), amqp && len(args) > 1:
		return Usagef("name one of TOPIC, --queue or --exchange")
	case c.given("key") && !c.given("exchange"):
		return Usagef("--key is for --exchange")
	case amqp && (c.given("qos") || p.Retain):
		return Usagef("--qos and --retain are for topics")
	case !amqp && (p.transient || c.given("priority")):
		return Usagef("--transient and --priority are for --queue and --exchange")
	case p.QoS > 2:
		return Usagef("--qos: want 0, 1 or 2")
	case p.expiry < 0 || p.expiry.Milliseconds() > object.MaxMillis:
		return Usagef("--expiry: want a duration from 0 to ten years")
	}
	return nil
}

func (p *publication) forAMQP() {
	p.QoS, p.Properties = 0, &p.properties
	if p.queue != "" {
		p.RoutingKey = p.queue
	}
	if !p.transient {
		p.properties.DeliveryMode = persistent
	}
	if p.expiry > 0 {
		p.properties.Expiration = strconv.FormatInt(p.expiry.Milliseconds(), 10)
	}
}

func (p *publication) forMQTT(topic string) {
	p.Topic = topic
	p.MQTT = &client.MQTTProperties{
		ContentType: p.properties.ContentType, ResponseTopic: p.properties.ReplyTo, CorrelationData: []byte(p.properties.CorrelationID),
		ExpirySeconds: uint32(math.Ceil(p.expiry.Seconds())),
	}
	for _, h := range headers(p.properties.Headers) {
		p.MQTT.UserProperties = append(p.MQTT.UserProperties, client.UserProperty(h))
	}
}

func (p *publication) body(args []string, stdin io.Reader) ([]byte, error) {
	switch {
	case len(args) > 0 == (p.file != ""):
		return nil, errors.New("give the body as an argument, or with --file FILE, where - is standard input")
	case len(args) > 0:
		return []byte(args[0]), nil
	}
	return console.ReadInput(p.file, stdin, console.Unlimited)
}

// untilInterrupted returns a context that also ends with SIGINT or SIGTERM, the normal end of sub and top.
func untilInterrupted(ctx context.Context) (context.Context, context.CancelFunc) {
	return signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
}

func sub() verb {
	var wanted int
	return verb{
		use: "sub FILTER", short: "Print the messages of topics as they arrive", aliases: []string{"subscribe"}, formats: []format{formatRaw}, timeout: noTimeout,
		long: "The subscription has QoS 0 and takes nothing from queues. For stored messages see \"turnstone retained get\" and\n" +
			"\"turnstone queues get\". The exit code is 1 if --timeout passes before --count messages.",
		example: "  turnstone sub 'plant/#'\n  turnstone sub 'plant/+/temp' --count 1 --timeout 10s -o raw",
		flags:   func(set *pflag.FlagSet) { set.IntVarP(&wanted, "count", "n", 0, "end after `N` messages") },
		run: func(ctx context.Context, c *call, args []string) error {
			if wanted < 0 {
				return Usagef("--count: want 0 or more")
			}
			return c.subscribe(ctx, args[0], wanted)
		},
	}
}

// subscribe prints messages until ctx ends or, unless wanted is zero, it has printed so many.
func (c *call) subscribe(ctx context.Context, filter string, wanted int) error {
	ctx, stop := untilInterrupted(ctx)
	defer stop()
	subscribed, seen, dropped := false, 0, uint64(0)
	err := c.Client.Subscribe(ctx, c.vhost(), filter, 0, func(e client.LiveEvent) error {
		if !subscribed {
			subscribed = true
			c.remark("subscribed to %s", c.named("filter", filter))
		}
		if e.Dropped > dropped {
			c.remark("lost %s: the output is too slow", count(int(e.Dropped-dropped), "message"))
			dropped = e.Dropped
		}
		if e.Message == nil {
			return nil
		}
		if err := c.message(*e.Message, e.Time); err != nil {
			return err
		}
		if seen++; seen == wanted {
			stop()
			return ctx.Err()
		}
		return nil
	})
	switch {
	case !subscribed || ctx.Err() == nil:
		return err
	case seen < wanted && errors.Is(ctx.Err(), context.DeadlineExceeded):
		return fmt.Errorf("received %d of %s within --timeout", seen, count(wanted, "message"))
	}
	return nil
}

// message writes a message: as a line of JSON with the fields of the admin API, as its body alone, or for people.
func (p printer) message(m client.Message, received time.Time) error {
	if p.format == formatJSON {
		return p.json(struct {
			Time time.Time `json:"time,omitzero"`
			client.Message
		}{received, m})
	}
	return p.showMessage(m, received, properties(m))
}

// showMessage writes a message as its body alone, or for people with some properties.
func (p printer) showMessage(m client.Message, received time.Time, properties []console.Property) error {
	body, err := m.PayloadEncoding.Decode(m.Payload)
	if err != nil {
		return fmt.Errorf("decode payload: %w", err)
	}
	shown := console.Message{Time: received, Exchange: exchangeName(m.Exchange), Key: m.RoutingKey, Properties: properties, Body: body}
	if m.Protocol == protocolMQTT {
		shown.Topic = m.Topic
	}
	if p.format == formatRaw {
		return shown.Write(p.out, console.Raw)
	}
	return shown.Write(p.out, console.Text)
}

// properties returns the properties of a message that are set.
func properties(m client.Message) []console.Property {
	var set []console.Property
	add := func(name string, value any) {
		switch value {
		case "", false, uint8(0), uint32(0), uint64(0):
		default:
			set = append(set, console.Property{Name: name, Value: fmt.Sprint(value)})
		}
	}
	add("redelivered", m.Redelivered)
	add("delivery-count", m.DeliveryCount)
	add("death-reason", m.DeathReason)
	add("error", m.Error)
	add("retain", m.Retain)
	if m.Protocol == protocolMQTT {
		p := cmp.Or(m.MQTT, &client.MQTTProperties{})
		add("qos", m.QoS)
		add("content-type", p.ContentType)
		add("response-topic", p.ResponseTopic)
		add("correlation-data", string(p.CorrelationData))
		add("expiry", p.ExpirySeconds)
		for _, u := range p.UserProperties {
			set = append(set, console.Property(u))
		}
		return set
	}
	p := m.Properties
	add("persistent", p.DeliveryMode == persistent)
	add("content-type", p.ContentType)
	add("content-encoding", p.ContentEncoding)
	add("priority", p.Priority)
	add("correlation-id", p.CorrelationID)
	add("reply-to", p.ReplyTo)
	add("expiration", p.Expiration)
	add("message-id", p.MessageID)
	add("timestamp", p.Timestamp)
	add("type", p.Type)
	add("user-id", p.UserID)
	add("app-id", p.AppID)
	return append(set, headers(p.Headers)...)
}

// headers returns headers as text, in the order of their names.
func headers(h object.Arguments) []console.Property {
	var list []console.Property
	for _, name := range slices.Sorted(maps.Keys(h)) {
		text, ok := h[name].(string)
		if !ok {
			text = argumentText(h[name])
		}
		list = append(list, console.Property{Name: name, Value: text})
	}
	return list
}
