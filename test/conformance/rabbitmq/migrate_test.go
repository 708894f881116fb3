package rabbitmq_test

import (
	"bytes"
	"encoding/binary"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
	broker "github.com/turnstone-mq/turnstone/test/kit/process"
)

var (
	migrateQueues   = flag.Int("migrate.queues", 10, "queues with a publisher and a consumer in TestMigration")
	migrateMessages = flag.Int("migrate.messages", 20_000, "messages in TestMigration, of which half wait when it begins")
	migrateSeed     = flag.Uint64("migrate.seed", 1, "seed of the order in which TestMigration moves the clients")
)

// appPassword is the password of the user "app". The test gives it only to RabbitMQ.
const appPassword = "the-secret-of-app"

// A migration is a RabbitMQ with the virtual host "shop", and the Turnstone that replaces it.
type migration struct {
	*testing.T
	old, new *server
	admin    *client.Client
	patience time.Duration
}

func newMigration(t *testing.T, old *server) *migration {
	m := &migration{T: t, old: old, new: startTurnstone(t), patience: time.Minute + time.Duration(*migrateMessages)*time.Millisecond}
	m.admin = broker.Must(client.New(client.Options{URL: "http://" + m.new.http, User: "admin", Password: password}))
	t.Cleanup(m.admin.Close)
	const all = `{"configure": ".*", "write": ".*", "read": ".*"}`
	m.ask("PUT", "vhosts/shop", "{}")
	m.ask("PUT", "users/app", `{"password": "`+appPassword+`", "tags": ""}`)
	m.ask("PUT", "permissions/shop/app", all)
	m.ask("PUT", "permissions/shop/admin", all)
	m.ask("PUT", "exchanges/shop/work", `{"type": "direct", "durable": true}`)
	return m
}

// ask sends a request to RabbitMQ.
func (m *migration) ask(method, path, body string) {
	m.Helper()
	if r := m.old.call(request{user: "admin", method: method, path: path, body: body}); r.status >= http.StatusMultipleChoices {
		m.Fatalf("%s %s: %d %s", method, path, r.status, r.body)
	}
}

// declare makes a queue at RabbitMQ, and binds it with its name.
func (m *migration) declare(queue, arguments string) {
	m.Helper()
	m.ask("PUT", "queues/shop/"+queue, `{"durable": true, "arguments": {`+arguments+`}}`)
	m.ask("POST", "bindings/shop/e/work/q/"+queue, `{"routing_key": "`+queue+`"}`)
}

// A command is a process of "turnstone migrate rabbitmq".
type command struct {
	*migration
	cmd  *exec.Cmd
	done chan struct{}

	mu     sync.Mutex // guards output
	output bytes.Buffer
}

func (c *command) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.output.Write(p)
}

func (c *command) text() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.output.String()
}

func (m *migration) start(args ...string) *command {
	c := &command{migration: m, done: make(chan struct{})}
	c.cmd = broker.Command(append([]string{
		"migrate", "rabbitmq", "http://admin@" + m.old.http, "--url", "http://" + m.new.http, "--user", "admin:" + password, "--quiet-period", "2s",
	}, args...)...)
	c.cmd.Env, c.cmd.Stdout, c.cmd.Stderr = append(os.Environ(), "TURNSTONE_OLD_PASSWORD="+password), c, c
	broker.Check(m, c.cmd.Start())
	go func() { // ends with the process
		defer close(c.done)
		c.cmd.Wait() //nolint:errcheck // expect reads the exit code
	}()
	m.Cleanup(c.kill)
	return c
}

func (c *command) kill() {
	c.cmd.Process.Kill() //nolint:errcheck // it may have ended
	<-c.done
}

// await waits until the command has printed a text.
func (c *command) await(text string) *command {
	c.Helper()
	if !poll.Within(c.patience).Every(100 * time.Millisecond).Holds(func() bool { return strings.Contains(c.text(), text) }) {
		c.Fatalf("%v has not printed %q:\n%s", c.cmd.Args[10:], text, c.text())
	}
	return c
}

// expect waits until the command ends, and checks its exit code and its output.
func (c *command) expect(code int, texts ...string) {
	c.Helper()
	select {
	case <-c.done:
	case <-time.After(c.patience):
		c.Fatalf("%v does not end:\n%s", c.cmd.Args[10:], c.text())
	}
	c.Logf("migrate %v:\n%s", c.cmd.Args[10:], c.text())
	if got := c.cmd.ProcessState.ExitCode(); got != code || strings.Contains(c.text(), password) {
		c.Fatalf("got exit code %d instead of %d, or a password", got, code)
	}
	for _, text := range texts {
		if !strings.Contains(c.text(), text) {
			c.Fatalf("the output lacks %q", text)
		}
	}
}

func (m *migration) connect(at *server) (*amqp.Connection, *amqp.Channel) {
	m.Helper()
	conn, err := amqp.Dial("amqp://app:" + appPassword + "@" + at.amqp + "/shop")
	broker.Check(m, err)
	m.Cleanup(func() { conn.Close() }) //nolint:errcheck // most are closed by then
	return conn, broker.Must(conn.Channel())
}

// An application has a queue with a publisher and a consumer. Its messages are numbered from zero.
type application struct {
	*migration
	queue string

	publisher *amqp.Connection
	out       *amqp.Channel
	confirmed int

	stopConsumer         func()
	seen                 []bool // belongs to the consumer's goroutine
	distinct, duplicates atomic.Int64
}

func (a *application) movePublisher(to *server) {
	if a.publisher != nil {
		broker.Check(a, a.publisher.Close())
	}
	if a.publisher = nil; to != nil {
		a.publisher, a.out = a.connect(to)
		broker.Check(a, a.out.Confirm(false))
	}
}

// publish publishes persistent messages of 256 bytes, and waits for their confirmations.
func (a *application) publish(n int) {
	const window = 200
	for ; n > 0; n -= window {
		var confirmations []*amqp.DeferredConfirmation
		for i := range min(n, window) {
			body := binary.BigEndian.AppendUint32(make([]byte, 252), uint32(a.confirmed+i))
			c, err := a.out.PublishWithDeferredConfirm("work", a.queue, false, false, amqp.Publishing{DeliveryMode: amqp.Persistent, UserId: "app", Body: body})
			if err != nil {
				a.Errorf("the publisher of %s: %v", a.queue, err)
				return
			}
			confirmations = append(confirmations, c)
		}
		for _, c := range confirmations {
			if !c.Wait() {
				a.Errorf("a message to %s was refused", a.queue)
			}
		}
		a.confirmed += len(confirmations)
	}
}

// moveConsumer stops the consumer once it has acknowledged what it has, and starts another one, which takes some time for each message.
func (a *application) moveConsumer(to *server, work time.Duration) {
	if a.stopConsumer != nil {
		a.stopConsumer()
	}
	if a.stopConsumer = nil; to == nil {
		return
	}
	conn, ch := a.connect(to)
	broker.Check(a, ch.Qos(20, 0, false))
	deliveries, done := broker.Must(ch.Consume(a.queue, "worker", false, false, false, false, nil)), make(chan struct{})
	var stopping atomic.Bool
	go func() { // ends with the consumer
		defer close(done)
		for d := range deliveries {
			if !stopping.Load() {
				time.Sleep(work) // the application's work, which keeps a backlog
			}
			n := int(binary.BigEndian.Uint32(d.Body[252:]))
			if a.seen = append(a.seen, make([]bool, max(n+1-len(a.seen), 0))...); a.seen[n] {
				a.duplicates.Add(1)
			} else {
				a.seen[n] = true
				a.distinct.Add(1)
			}
			d.Ack(false) //nolint:errcheck // Cancel fails too
		}
	}()
	a.stopConsumer = func() {
		stopping.Store(true)
		broker.Check(a, ch.Cancel("worker", false))
		<-done
		broker.Check(a, ch.Close())
		broker.Check(a, conn.Close())
	}
}

// awaitAll waits until each application has got all its confirmed messages.
func (m *migration) awaitAll(apps ...*application) {
	m.Helper()
	var messages, duplicates int64
	for _, a := range apps {
		if !poll.Within(m.patience).Every(100 * time.Millisecond).Holds(func() bool { return a.distinct.Load() == int64(a.confirmed) }) {
			m.Fatalf("%s has got %d of %d confirmed messages", a.queue, a.distinct.Load(), a.confirmed)
		}
		messages, duplicates = messages+a.distinct.Load(), duplicates+a.duplicates.Load()
	}
	m.Logf("%d messages in %d queues have arrived, with %d duplicates", messages, len(apps), duplicates)
}

// expectNothingOwned checks that the migration has left no object of its own, and returns the others.
func (m *migration) expectNothingOwned() map[object.Key]bool {
	m.Helper()
	keys := make(map[object.Key]bool)
	for _, o := range broker.Must(m.admin.Objects(m.Context(), "", "")).Objects {
		if keys[o.Key] = true; o.Owner != "" || strings.Contains(o.Name, "migrate") {
			m.Errorf("%s of owner %q remains", o.Key, o.Owner)
		}
	}
	return keys
}

func TestMigration(t *testing.T) {
	old := startRabbitMQ(t, "rabbitmq_shovel", "")
	for _, test := range []struct {
		name string
		run  func(*migration)
	}{{"undo", (*migration).undo}, {"force", (*migration).force}, {"finish", (*migration).finish}} {
		t.Run(test.name, func(t *testing.T) {
			old.t = t
			m := newMigration(t, old)
			test.run(m)
			m.ask("DELETE", "vhosts/shop", "")
		})
	}
}

// finish moves working clients one by one in a random order, and kills the command meanwhile.
func (m *migration) finish() {
	m.Logf("-migrate.seed=%d", *migrateSeed)
	random := rand.New(rand.NewPCG(*migrateSeed, 0))
	share := *migrateMessages / *migrateQueues
	// A consumer is so slow that its queue still has a backlog when it moves.
	work := time.Duration(*migrateQueues) * 3 * time.Second / time.Duration(share)
	var apps []*application
	var moves []func()
	for n := range *migrateQueues {
		a := &application{migration: m, queue: fmt.Sprint("queue-", n)}
		m.declare(a.queue, map[bool]string{true: `"x-queue-type": "quorum"`}[n%5 == 4])
		a.movePublisher(m.old)
		a.publish(share / 2)
		apps, moves = append(apps, a), append(moves, func() { a.moveConsumer(m.new, 0) }, func() { a.movePublisher(m.new) })
	}
	m.ask("PUT", "queues/shop/audit", `{"durable": true}`)
	m.ask("PUT", "queues/shop/log", `{"durable": true, "arguments": {"x-queue-type": "stream"}}`)
	m.ask("PUT", "parameters/shovel/shop/archive", `{"value": {"src-uri": "amqp:///shop", "src-queue": "audit", "dest-uri": "amqp:///shop", "dest-queue": "queue-0"}}`)
	subscriber, ch := m.connect(m.old)
	broker.Check(m, ch.QueueBind(broker.Must(ch.QueueDeclare("", false, true, true, false, nil)).Name, "news", "work", false, nil))

	m.start("--dry-run").expect(0, "would import", "streams do not exist", `together with the publishers whose messages reach exchange "work"`, "it is paused in Turnstone")
	if m.expectNothingOwned()[object.Key{Kind: object.KindVirtualHost, Name: "shop"}] {
		m.Fatal("the dry run has imported")
	}
	broker.Check(m, subscriber.Close())
	for _, a := range apps {
		a.moveConsumer(m.old, work)
	}
	began := time.Now()
	watch := m.start().await("move the clients")
	m.start("--finish").expect(1, "cannot finish")

	random.Shuffle(len(moves), func(i, j int) { moves[i], moves[j] = moves[j], moves[i] })
	for step, move := range moves {
		var publishers sync.WaitGroup
		move()
		for _, a := range apps {
			publishers.Go(func() { a.publish((share - a.confirmed) / (len(moves) - step)) })
		}
		time.Sleep(200 * time.Millisecond) // paces the moves; no check depends on it
		if publishers.Wait(); step == len(moves)/2 {
			watch.kill()
			watch = m.start()
		}
	}
	// This queue appears late, and has no consumer before the finish.
	late := &application{migration: m, queue: "late"}
	m.declare(late.queue, "")
	late.movePublisher(m.old)
	late.publish(share)
	late.movePublisher(nil)
	watch.await("created 2 objects, changed 1 link") // the shovel is still a client
	m.ask("DELETE", "parameters/shovel/shop/archive", "")
	m.ask("DELETE", "queues/shop/log", "")
	watch.expect(0, "no client is left")
	m.awaitAll(apps...)

	m.start("--finish").await("changed").kill()
	m.start().expect(1, "go on with --finish")
	m.start("--finish").expect(0, "can be switched off", "it runs in Turnstone from now on")
	m.Logf("the migration took %v", time.Since(began).Round(time.Second))
	conn, ch := m.connect(m.old)
	for _, a := range append(apps, late) {
		if q := broker.Must(ch.QueueDeclarePassive(a.queue, true, false, false, false, nil)); q.Messages+q.Consumers > 0 {
			m.Errorf("RabbitMQ still has %+v", q)
		}
	}
	broker.Check(m, conn.Close())
	late.moveConsumer(m.new, 0)
	m.awaitAll(late)
	m.expectNothingOwned()
	if links := broker.Must(m.admin.Links(m.Context(), client.Query{})); len(links) != 1 || links[0].Spec.Paused {
		m.Errorf("got the links %+v instead of the running shovel", links)
	}
	m.start("--undo").expect(1, "no migration is under way")
}

// undo goes back after both brokers have got messages.
func (m *migration) undo() {
	before := m.expectNothingOwned()
	a, idle := &application{migration: m, queue: "orders"}, &application{migration: m, queue: "idle"}
	for _, a := range []*application{a, idle} {
		m.declare(a.queue, "")
		a.movePublisher(m.old)
		a.publish(1000)
	}
	m.start("--detach", "--link-url", "amqp://"+broker.FreeAddresses(m.T, "amqp")["amqp"]).expect(1, "move no clients yet")
	m.start("--detach", "--link-url", "amqp://"+m.old.amqp).expect(0, "joined by 2 links")
	a.moveConsumer(m.new, 10*time.Millisecond)
	for _, a := range []*application{a, idle} {
		a.movePublisher(m.new)
		a.publish(1000)
	}
	m.start("--undo").await("Turnstone: 3 clients").kill()
	undo := m.start("--undo")
	a.moveConsumer(nil, 0)
	a.movePublisher(nil)
	idle.movePublisher(nil)
	undo.expect(0, "the migration is undone")
	for key := range m.expectNothingOwned() {
		if !before[key] {
			m.Errorf("%s remains", key)
		}
	}
	a.moveConsumer(m.old, 0)
	idle.moveConsumer(m.old, 0)
	m.awaitAll(a, idle)
}

// force finishes although a stream has messages, and then although a client stays.
func (m *migration) force() {
	a, stream := &application{migration: m, queue: "orders"}, &application{migration: m, queue: "log"}
	m.declare(a.queue, "")
	m.declare(stream.queue, `"x-queue-type": "stream"`)
	for _, a := range []*application{a, stream} {
		a.movePublisher(m.old)
		a.publish(100)
		a.movePublisher(nil)
	}
	m.start("--detach").expect(0)
	// RabbitMQ takes up to 5 s to report the names of the links' connections.
	m.start("--finish", "--quiet-period", "7s").expect(1, "it is a stream, which no link moves")
	a.movePublisher(m.old)
	a.publish(100)
	m.start("--finish", "--force").expect(0, "may remain at the old broker")
	m.expectNothingOwned()
	a.moveConsumer(m.new, 0)
	m.awaitAll(a)
}
