package hub_test

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/digests"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

var (
	replaySeed  = flag.Uint64("replay.seed", seed.First(), "first seed of TestReplay")
	replaySeeds = flag.Int("replay.seeds", 10, "how many seeds TestReplay tries")
	replaySteps = flag.Int("replay.steps", 400, "operations with each seed")
)

// TestReplay runs random operations on a broker whose log turns over all the time, changes policies and limits, and restarts
// it, with and without a loss of power. The clients' view matches a model, and digests of the same entry are equal.
func TestReplay(t *testing.T) {
	for i := range seed.Rounds(*replaySeeds) {
		seed := *replaySeed + uint64(i)
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { newStore(t, seed).run(*replaySteps, t.Failed) })
		})
	}
}

// store is a broker and its expected contents.
type store struct {
	*bench
	rng    *rand.Rand
	disk   *vfstest.Crash
	config config.Config
	next   int // message

	queues   map[string][]stored
	policy   map[string]int64 // of the policy that is in force, of one limit or none
	retained map[string]string
	sessions map[string][]string // messages queued for each client
}

// stored is a message in a queue of the model.
type stored struct {
	body   string
	expiry time.Time // zero is never
	key    string    // of its last value; empty for none
}

var (
	modelQueues  = []string{"m-0", "m-1", "m-2", "m-3", "m-4"}
	modelClients = []string{"c-0", "c-1", "c-2"}
)

func newStore(t *testing.T, seed uint64) *store {
	s := &store{
		rng: rand.New(rand.NewPCG(seed, 9)), disk: vfstest.NewCrash(), config: small(),
		queues: make(map[string][]stored), retained: make(map[string]string), sessions: make(map[string][]string),
	}
	s.config.Storage.SegmentBytes = 8 << 10
	s.config.Limits.RetainedMessages = 20
	s.bench = open(t, s.disk, s.config)
	return s
}

func (s *store) run(steps int, stop func() bool) {
	do := []func(){
		s.publish, s.publish, s.publish, s.publish, s.consume, s.consume, s.commit, s.retain, s.retain, s.expire, s.listen, s.talk, s.talk,
		s.disturb, s.disturb, s.changePolicy, s.changeLimit, s.remove, s.tenancy, s.wait,
		func() { s.hub.Storage().Checkpoint() }, s.restart,
	}
	for range steps {
		if do[s.rng.IntN(len(do))](); stop() {
			return
		}
	}
	s.restart()
	s.compare()
}

func (s *store) one(of []string) string { return of[s.rng.IntN(len(of))] }

func (s *store) body() string {
	s.next++
	return fmt.Sprintf("%d:%d%s", s.rng.IntN(4), s.next, strings.Repeat(".", s.rng.IntN(300)))
}

// put adds a new message to the model of a queue.
func (s *store) put(name, body string, lives time.Duration) {
	m := stored{body: body}
	if ttl, ok := s.policy["message-ttl"]; ok && (lives == 0 || time.Duration(ttl)*time.Millisecond < lives) {
		lives = time.Duration(ttl) * time.Millisecond
	}
	if lives > 0 {
		m.expiry = time.Now().Add(lives)
	}
	if _, ok := s.policy["last-value-key"]; ok {
		m.key, _, _ = strings.Cut(body, ":")
	}
	list := s.queues[name]
	if m.key != "" {
		list = slices.DeleteFunc(list, func(o stored) bool { return o.key == m.key })
	}
	s.queues[name] = append(list, m)
	s.cut(name)
}

// cut drops the messages over the limit.
func (s *store) cut(name string) {
	list := unexpired(s.queues[name])
	if limit, ok := s.policy["max-length"]; ok {
		list = list[max(0, len(list)-int(limit)):]
	}
	s.queues[name] = list
}

// unexpired is a queue without the messages at its head that have expired. Others count until they are there.
func unexpired(list []stored) []stored {
	for len(list) > 0 && !list[0].expiry.IsZero() && !time.Now().Before(list[0].expiry) {
		list = list[1:]
	}
	return list
}

// expires is how long it takes that a message that has expired goes when it comes to the head of its queue.
const expires = 5 * time.Millisecond

// take takes so many messages at most.
func take(list []stored, n int) (taken, rest []stored) {
	for list = unexpired(list); n > 0 && len(list) > 0; list = unexpired(list) {
		taken, list = append(taken, list[0]), list[1:]
		n--
	}
	return taken, list
}

func (s *store) publish() {
	p := s.publisher(message.AMQP091)
	for range 1 + s.rng.IntN(10) {
		name, body, lives := s.one(modelQueues), s.body(), time.Duration(0)
		s.queue(name, object.QueueSpec{Durable: true})
		m := durable(body)
		if s.rng.IntN(5) == 0 {
			lives = time.Duration(1+s.rng.IntN(100)) * time.Second
			m.Expiry = time.Now().Add(lives).UnixMilli()
		}
		s.put(name, body, lives)
		p.send("", name, m)
		p.settle()
	}
}

// consume takes some messages and gives others back.
func (s *store) consume() {
	name := s.one(modelQueues)
	s.queue(name, object.QueueSpec{Durable: true})
	list, rest := take(s.queues[name], s.rng.IntN(8))
	c := s.bench.consume(name, newSink(), hub.ConsumerOptions{Passive: true})
	for _, want := range list {
		if d, _, ok := c.Get(); !ok || string(d.Message.Payload) != want.body {
			s.Fatalf("queue %s gives %t, %q, want %q", name, ok, d.Message.Payload, want.body)
		}
	}
	time.Sleep(expires)
	var left []stored
	for i, m := range list {
		tag := uint64(i + 1)
		if s.rng.IntN(3) > 0 {
			c.Settle(queue.Accept, hub.Range{From: tag, To: tag})
		} else {
			left = append(left, m)
			c.SettleAnnotated(queue.Fail, hub.Range{From: tag, To: tag}, []byte("x"))
		}
	}
	c.Close()
	s.queues[name] = append(left, rest...)
}

// commit moves a message from one queue to all in a transaction.
func (s *store) commit() {
	from := s.one(modelQueues)
	for _, name := range modelQueues {
		s.queue(name, object.QueueSpec{Durable: true})
	}
	c := s.bench.consume(from, newSink(), hub.ConsumerOptions{Passive: true})
	defer c.Close()
	d, _, ok := c.Get()
	if !ok {
		return
	}
	time.Sleep(expires)
	_, s.queues[from] = take(s.queues[from], 1)
	p, body := s.publisher(message.AMQP091), s.body()
	for _, name := range modelQueues {
		p.put(name, durable(body))
		s.put(name, body, 0)
	}
	p.commitAccepting(c, d.Tag)
}

func (s *store) retain() {
	p := s.publisher(message.MQTT)
	for range 1 + s.rng.IntN(10) {
		topic, body := fmt.Sprintf("r/%02d", s.rng.IntN(40)), ""
		if s.rng.IntN(4) > 0 {
			body = s.body()
		}
		p.send("amq.topic", topic, retained(1, body))
		p.settle()
		if _, there := s.retained[topic]; body == "" {
			delete(s.retained, topic)
		} else if there || len(s.retained) < s.config.Limits.RetainedMessages {
			s.retained[topic] = body
		}
	}
}

// expire retains messages that are gone soon.
func (s *store) expire() {
	p := s.publisher(message.MQTT)
	for range 5 {
		topic := fmt.Sprintf("r/%02d", s.rng.IntN(40))
		if _, there := s.retained[topic]; !there && len(s.retained) >= s.config.Limits.RetainedMessages {
			continue
		}
		m := retained(1, "expires")
		m.Expiry = time.Now().Add(time.Second).UnixMilli()
		p.send("amq.topic", topic, m)
		delete(s.retained, topic)
	}
	p.settle()
	time.Sleep(5 * time.Second) // they count until they are removed
}

// listen consumes the messages queued for a client.
func (s *store) listen() {
	client, got := s.one(modelClients), newSink()
	st, _ := s.session(client, false, got)
	if _, there := s.sessions[client]; !there {
		if _, err := st.Subscribe(context.Background(), []hub.Subscription{subscription("to/"+client, 2)}); err != nil {
			s.Fatal(err)
		}
	}
	got.expect(s.T, s.sessions[client]...)
	taken := s.rng.IntN(len(got.got) + 1)
	if taken > 0 {
		st.Settle(queue.Accept, hub.Range{From: 1, To: uint64(taken)})
	}
	if left := len(got.got) - taken; left > 0 && s.rng.IntN(2) == 0 {
		done := make(chan error, 1)
		st.Receive(func(err error) { done <- err }, hub.Range{From: uint64(taken + 1), To: uint64(taken + 1)})
		if err := <-done; err != nil {
			s.Fatal(err)
		}
	}
	if err := st.Close(context.Background()); err != nil {
		s.Fatal(err)
	}
	s.sessions[client] = s.sessions[client][taken:]
	if s.rng.IntN(8) == 0 {
		st, _ := s.session(client, true, newSink())
		if err := st.Close(context.Background()); err != nil {
			s.Fatal(err)
		}
		delete(s.sessions, client)
	}
}

// talk publishes to the clients.
func (s *store) talk() {
	p, client, body := s.publisher(message.MQTT), s.one(modelClients), s.body()
	m := durable(body)
	m.QoS = uint8(1 + s.rng.IntN(2))
	p.send("amq.topic", "to/"+client, m)
	p.settle()
	if list, there := s.sessions[client]; there {
		s.sessions[client] = append(list, body)
	}
}

// disturb uses features that the model lacks; digests are still compared.
func (s *store) disturb() {
	arguments := []object.Arguments{
		{"x-max-priority": 3}, {"x-group-buckets": 8}, {"x-queue-type": "quorum", "x-delivery-limit": 2, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "d-0"},
		{"x-max-length": 5, "x-overflow": "reject-publish"}, {"x-message-ttl": 700, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "d-0"},
	}
	i := s.rng.IntN(len(arguments))
	name := fmt.Sprint("d-", i)
	s.queue(name, object.QueueSpec{Durable: true, Arguments: arguments[i]})
	p := s.publisher(message.AMQP091)
	for range s.rng.IntN(10) {
		m := durable(s.body())
		m.Priority = uint8(s.rng.IntN(5))
		p.send("", name, m)
		p.later(time.Duration(s.rng.IntN(10_000))*time.Millisecond, "", name, durable(s.body()))
	}
	p.settle()
	c := s.bench.consume(name, newSink(), hub.ConsumerOptions{Limit: 20})
	time.Sleep(time.Duration(s.rng.IntN(100)) * time.Millisecond)
	for tag := range uint64(s.rng.IntN(20)) {
		outcome := []queue.Outcome{queue.Accept, queue.Reject, queue.Requeue, queue.Release, queue.Fail}[s.rng.IntN(5)]
		c.Settle(outcome, hub.Range{From: tag + 1, To: tag + 1})
	}
	c.Close()
	w := s.willing("w-0", s.body(), time.Duration(s.rng.IntN(3))*time.Second)
	if s.rng.IntN(2) == 0 {
		s.breaks(w)
	}
}

func (s *store) changePolicy() {
	if s.policy != nil {
		if r := s.apply(deletion(object.KindPolicy, "/", "p", object.DeleteAlways), false); r.Outcome != object.Deleted {
			s.Fatalf("%+v", r)
		}
		s.policy = nil
	}
	key := s.one([]string{"message-ttl", "last-value-key", "max-length", ""})
	if key == "" {
		return
	}
	n := int64(1 + s.rng.IntN(30))
	s.policy = map[string]int64{key: n}
	var value any = n
	switch key {
	case "message-ttl":
		n *= 1000
		s.policy[key], value = n, n
	case "last-value-key":
		value = "k"
	}
	s.want(object.KindPolicy, "/", "p", object.PolicySpec{Pattern: "^m-", Definition: object.Arguments{key: value}})
	for _, name := range modelQueues {
		s.cut(name)
	}
	time.Sleep(10 * time.Millisecond) // queues follow
}

func (s *store) changeLimit() {
	s.config.Limits.RetainedMessages = 1 + s.rng.IntN(40)
	s.hub.Reconfigure(s.config)
}

// Remove deletes a queue.
func (s *store) remove() {
	name := s.one(modelQueues)
	if _, err := s.host.Queues.Delete(context.Background(), s.access, name, 1, false, false); err != nil {
		s.Fatal(err)
	}
	delete(s.queues, name)
}

// tenancy makes a virtual host with something of each kind in it, or deletes it.
func (s *store) tenancy() {
	if _, err := s.hub.VirtualHost("tenant"); err == nil {
		s.tenant(object.DeleteAlways)
		return
	}
	s.tenant("")
	s.inhabit()
}

func (s *store) wait() { time.Sleep(time.Duration(s.rng.IntN(20_000)) * time.Millisecond) }

// restart ends the broker, or the power of its disk, while nothing is on its way, and sometimes while something is.
func (s *store) restart() {
	s.compare()
	time.Sleep(20 * time.Millisecond) // lets the records that no caller waits for reach the log, too
	after := s.disk
	if s.rng.IntN(2) == 0 {
		after = s.disk.PowerLoss(s.rng.Uint64())
		digests.Copy(s.T, s.disk, after)
	}
	if err := s.hub.Close(context.Background()); err != nil {
		s.Fatal(err)
	}
	s.disk = after
	s.bench = open(s.T, s.disk, s.config)
	s.compare()
}

// compare looks at everything that the model has.
func (s *store) compare() {
	s.Helper()
	for _, name := range modelQueues {
		if _, err := s.host.Queues.Get(name, 1); err != nil {
			if len(s.queues[name]) > 0 {
				s.Fatalf("queue %s: %v", name, err)
			}
			continue
		}
		var want []string
		got := s.bodies(name)
		s.queues[name], _ = take(s.queues[name], math.MaxInt)
		for _, m := range s.queues[name] {
			want = append(want, m.body)
		}
		if !slices.Equal(got, want) {
			s.Fatalf("queue %s under %v has\n%q\nwant\n%q", name, s.policy, got, want)
		}
	}
	st, _ := s.session("reader", true, newSink())
	var want []string
	for _, topic := range slices.Sorted(maps.Keys(s.retained)) {
		want = append(want, s.retained[topic])
	}
	if got := finds(st, "r/#"); !slices.Equal(got, want) {
		s.Fatalf("retained are\n%q\nwant\n%q", got, want)
	}
	if err := st.Close(context.Background()); err != nil {
		s.Fatal(err)
	}
}
