package plugin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/turnstone-mq/turnstone/controllers/resource"
	"github.com/turnstone-mq/turnstone/internal/console"
	"github.com/turnstone-mq/turnstone/internal/manage"
	"github.com/turnstone-mq/turnstone/plugin/messages"
)

// access has the connection options of pub and sub.
type access struct {
	*plugin
	address string // URL of a listener
	secret  string
	vhost   string
	timeout time.Duration
}

func (l *access) addFlags(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&l.address, "address", "", "`URL` of a listener, such as mqtts://broker.example:8883, instead of a port of a pod")
	f.StringVar(&l.secret, "secret", "", "`SECRET` of the user to connect as (default BROKER-default-user)")
	f.StringVar(&l.vhost, "vhost", "/", "virtual host")
}

// endpoint returns the listener for AMQP or else MQTT; end closes the connection to it.
func (l *access) endpoint(ctx context.Context, broker string, amqp bool) (e messages.Endpoint, end func(), err error) {
	protocol, port := "mqtt", resource.PortMQTTS
	if amqp {
		protocol, port = "amqp", resource.PortAMQPS
	}
	end = func() {}
	k, b, err := l.find(ctx, broker)
	if err != nil {
		return e, end, err
	}
	credentials, err := k.Credentials(ctx, b, l.secret)
	if err != nil {
		return e, end, err
	}
	e = messages.Endpoint{TLS: credentials.TLS, Username: credentials.Username, Password: credentials.Password, VHost: l.vhost}
	if l.address != "" {
		u, err := url.Parse(l.address)
		if err != nil || u.Host == "" || u.Port() == "" || u.Scheme != protocol && u.Scheme != protocol+"s" {
			return e, end, manage.Usagef("--address: want %s://HOST:PORT or %ss://HOST:PORT, not %q", protocol, protocol, l.address)
		}
		if e.Address = u.Host; u.Scheme == protocol {
			e.TLS = nil
		}
		return e, end, nil
	}
	pod, err := k.ServingPod(ctx, b)
	if err != nil {
		return e, end, err
	}
	t, err := k.Forward(ctx, pod, port)
	if err != nil {
		return e, end, err
	}
	e.Address = t.Address
	return e, t.Close, nil
}

// publication has the options of the command pub.
type publication struct {
	access
	message     messages.Message
	amqp        bool
	queue, file string
	headers     []string
	count       int
}

func (p *plugin) pubCommand() *cobra.Command {
	l := &publication{access: access{plugin: p}}
	c := &cobra.Command{
		Use:   "pub BROKER (TOPIC | --queue QUEUE | --exchange EXCHANGE --key KEY) [MESSAGE] [flags]",
		Short: "Publish a message, to an MQTT topic or an AMQP exchange or queue",
		Long: "Publish a message: to a topic over MQTT 5, or with --queue or --exchange over AMQP 0-9-1. It is published once the broker has confirmed\n" +
			"it (with QoS 0, once it is written). Without MESSAGE the body is read from --file, or standard input: byte for byte. Exit code 1\n" +
			"when a message was unroutable.",
		Example: "  kubectl turnstone pub broker sensors/1 21.5 --retain\n  kubectl turnstone pub broker --queue orders --file order.bin",
		Args:    cobra.RangeArgs(1, 3), ValidArgsFunction: first(p.brokers),
		RunE: func(c *cobra.Command, args []string) error {
			l.amqp = c.Flags().Changed("queue") || c.Flags().Changed("exchange")
			if err := l.read(args); err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(c.Context(), l.timeout)
			defer cancel()
			return l.run(ctx, args[0])
		},
	}
	l.addFlags(c)
	f := c.Flags()
	f.StringVar(&l.message.Exchange, "exchange", "", "`EXCHANGE` to publish to, over AMQP")
	f.StringVar(&l.message.Key, "key", "", "routing `KEY` for the exchange")
	f.StringVar(&l.queue, "queue", "", "`QUEUE` to publish to, over AMQP")
	f.StringVarP(&l.file, "file", "f", "", "`FILE` with the body, - for standard input")
	f.StringArrayVarP(&l.headers, "header", "H", nil, "`NAME=VALUE` of a header, or user property; repeatable")
	f.StringVar(&l.message.Type, "content-type", "", "content type")
	f.StringVar(&l.message.ReplyTo, "reply-to", "", "topic or queue for replies")
	f.DurationVar(&l.message.Expiry, "expiry", 0, "time to live of the message, such as 30s")
	f.BoolVar(&l.message.Retain, "retain", false, "retain the message for later subscribers (MQTT)")
	f.BoolVar(&l.message.Persistent, "persistent", true, "survive a restart in durable queues (AMQP)")
	f.Uint8VarP(&l.message.QoS, "qos", "q", 1, "quality of service 0, 1 or 2 (MQTT)")
	f.IntVar(&l.count, "count", 1, "number of times to publish the message")
	f.DurationVar(&l.timeout, "timeout", 30*time.Second, "timeout of the whole command")
	return c
}

// read sets the message from arguments and flags.
func (l *publication) read(args []string) (err error) {
	rest := args[1:]
	if !l.amqp {
		if len(rest) == 0 {
			return manage.Usagef("name a TOPIC, --queue or --exchange")
		}
		l.message.Topic, rest = rest[0], rest[1:]
	}
	switch {
	case len(rest) > 1:
		return manage.Usagef("%q is one argument too many: put a MESSAGE with spaces in quotes", rest[1])
	case len(rest) == 1 && l.file != "":
		return manage.Usagef("give MESSAGE or --file")
	case l.amqp && l.queue != "" && (l.message.Exchange != "" || l.message.Key != ""):
		return manage.Usagef("give --queue, or --exchange and --key")
	case l.amqp && l.message.Retain:
		return manage.Usagef("--retain is for MQTT: publish to a topic")
	case l.message.QoS > 2:
		return manage.Usagef("--qos: want 0, 1 or 2")
	case l.count < 1:
		return manage.Usagef("--count: want 1 or more")
	}
	if l.queue != "" {
		l.message.Key = l.queue // the routing key of the default exchange is the queue's name
	}
	for _, h := range l.headers {
		name, value, ok := strings.Cut(h, "=")
		if !ok || name == "" {
			return manage.Usagef("--header %q: want NAME=VALUE", h)
		}
		l.message.Headers = append(l.message.Headers, messages.Property{Name: name, Value: value})
	}
	if len(rest) == 1 {
		l.message.Body = []byte(rest[0])
		return nil
	}
	const maxBodyBytes = 256 << 20 // more than any broker accepts
	l.message.Body, err = console.ReadInput(cmp.Or(l.file, "-"), l.In, maxBodyBytes)
	return manage.Usage(err)
}

func (l *publication) run(ctx context.Context, broker string) error {
	e, done, err := l.endpoint(ctx, broker, l.amqp)
	if err != nil {
		return err
	}
	defer done()
	var client interface {
		Publish(context.Context, messages.Message) (unrouted bool, err error)
		Close()
	}
	if l.amqp {
		client, err = messages.DialAMQP(ctx, e)
	} else {
		client, err = messages.DialMQTT(ctx, e)
	}
	if err != nil {
		return err
	}
	defer client.Close()
	unwanted := 0
	for range l.count {
		unrouted, err := client.Publish(ctx, l.message)
		if err != nil {
			return fmt.Errorf("publish: %w", err)
		}
		if unrouted {
			unwanted++
		}
	}
	said := fmt.Sprintf("published %s", plural(l.count, "message", "messages"))
	if unwanted > 0 {
		said += fmt.Sprintf("; %d unroutable: no bound queue and no subscriber", unwanted)
	}
	fmt.Fprintln(l.Err, said)
	return answer(unwanted == 0, nil)
}

// subscription has the options of the command sub.
type subscription struct {
	access
	queue, exchange string
	keys            []string
	ack             bool
	count           int
	qos             uint8
	output          format
}

// The formats of sub beside formatJSON.
const formatRaw format = "raw"

func (p *plugin) subCommand() *cobra.Command {
	l := &subscription{access: access{plugin: p}}
	c := &cobra.Command{
		Use:   "sub BROKER (FILTER... | --queue QUEUE [--ack] | --exchange EXCHANGE [--key KEY...]) [flags]",
		Short: "Print messages from MQTT topics, an AMQP exchange or a queue",
		Long: "Print messages as they arrive: from topics over MQTT 5, or with --exchange from an AMQP exchange, through a temporary queue. With --queue,\n" +
			"print up to --count (10) queued messages, which are then requeued and marked as redelivered; with --ack, consume all that arrive.\n" +
			"The command exits after --count messages or --timeout. Exit code 1 if it times out before --count messages.",
		Example: "  kubectl turnstone sub broker 'sensors/#' --count 5\n  kubectl turnstone sub broker --queue orders -o raw --count 1 > order.bin",
		Args:    cobra.MinimumNArgs(1), ValidArgsFunction: first(p.brokers),
		RunE: func(c *cobra.Command, args []string) error { return l.run(c.Context(), args[0], args[1:]) },
	}
	l.addFlags(c)
	l.output.addFormat(c, formatJSON, formatRaw)
	f := c.Flags()
	f.StringVar(&l.queue, "queue", "", "`QUEUE` to read from, over AMQP")
	f.BoolVar(&l.ack, "ack", false, "take messages out of the queue")
	f.StringVar(&l.exchange, "exchange", "", "`EXCHANGE` to listen to, over AMQP")
	f.StringArrayVar(&l.keys, "key", nil, "binding `KEY` for the exchange; repeatable (default #)")
	f.IntVar(&l.count, "count", 0, "exit after this many messages; 0 is unlimited, or 10 when peeking at a queue")
	f.Uint8VarP(&l.qos, "qos", "q", 1, "quality of service 0, 1 or 2 (MQTT)")
	f.DurationVar(&l.timeout, "timeout", 0, "exit after this duration; 0 is no timeout")
	return c
}

func (l *subscription) check(filters []string) error {
	kinds := 0
	for _, given := range []bool{len(filters) > 0, l.queue != "", l.exchange != ""} {
		if given {
			kinds++
		}
	}
	switch {
	case kinds != 1:
		return manage.Usagef("name one of FILTER, --queue or --exchange")
	case l.ack && l.queue == "":
		return manage.Usagef("--ack is for --queue")
	case len(l.keys) > 0 && l.exchange == "":
		return manage.Usagef("--key is for --exchange")
	case l.count < 0:
		return manage.Usagef("--count: want 0 or more")
	case l.qos > 2:
		return manage.Usagef("--qos: want 0, 1 or 2")
	}
	return nil
}

func (l *subscription) run(ctx context.Context, broker string, filters []string) error {
	if err := l.check(filters); err != nil {
		return err
	}
	e, done, err := l.endpoint(ctx, broker, len(filters) == 0)
	if err != nil {
		return err
	}
	defer done()
	if l.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, l.timeout)
		defer cancel()
	}
	if len(filters) == 0 {
		return l.overAMQP(ctx, e)
	}
	m, err := messages.DialMQTT(ctx, e)
	if err != nil {
		return err
	}
	defer m.Close()
	if err := m.Subscribe(ctx, filters, l.qos); err != nil {
		return fmt.Errorf("subscribe: %w", err)
	}
	return l.print(ctx, m.Next)
}

func (l *subscription) overAMQP(ctx context.Context, e messages.Endpoint) error {
	a, err := messages.DialAMQP(ctx, e)
	if err != nil {
		return err
	}
	defer a.Close()
	switch {
	case l.exchange != "":
		if len(l.keys) == 0 {
			l.keys = []string{"#"}
		}
		err = a.Listen(l.exchange, l.keys)
	case l.ack:
		err = a.Consume(l.queue, l.count)
	default:
		return l.peek(a)
	}
	if err != nil {
		return err
	}
	return l.print(ctx, a.Next)
}

// print prints messages until --count or --timeout is reached.
func (l *subscription) print(ctx context.Context, next func(context.Context) (messages.Delivery, error)) error {
	for seen := 0; l.count == 0 || seen < l.count; seen++ {
		d, err := next(ctx)
		switch {
		case errors.Is(err, context.DeadlineExceeded):
			fmt.Fprintf(l.Err, "%s within %s\n", plural(seen, "message", "messages"), l.timeout)
			return answer(l.count == 0, nil)
		case errors.Is(err, context.Canceled):
			return nil // interrupting sub is its normal end
		case err != nil:
			return err
		}
		if err := l.write(d); err != nil {
			return err
		}
	}
	return nil
}

// write prints a message, and then acknowledges it. So the broker keeps a message that could not be printed.
func (l *subscription) write(d messages.Delivery) error {
	if err := d.Write(l.Out, cmp.Or(console.Format(l.output), console.Text)); err != nil || d.Acknowledge == nil {
		return err
	}
	return d.Acknowledge()
}

func (l *subscription) peek(a *messages.AMQP) error {
	const quickLook = 10
	n := cmp.Or(l.count, quickLook)
	seen, err := a.Peek(l.queue, n, l.write)
	if err == nil && seen < n {
		fmt.Fprintf(l.Err, "%s in queue %q\n", plural(seen, "message waits", "messages wait"), l.queue)
	}
	return err
}
