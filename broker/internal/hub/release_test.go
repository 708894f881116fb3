package hub_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/transaction"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
)

var releaseName = flag.String("release", "", "TestRelease adds a data directory of this `name` to testdata/released")

// TestRelease writes a data directory with every kind of record, half of it in checkpoints and half behind them, and checks it
// like the released ones. With -release it keeps the directory.
func TestRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs, r := vfs.NewMemory(), releasedDirectory{Made: time.Now().Unix(), User: "ann"}
		b := open(t, fs, small())
		b.user(r.User, object.UserLimits{})
		restartWith := func(shards int) {
			b.close()
			_, err := addShards(t, fs, shards)
			check(t, err)
			b = begin(t, fs, small())
		}
		b.storeEverything(&r, 1)
		restartWith(6)
		b.storeEverything(&r, 2)
		b.hub.Storage().Checkpoint()
		restartWith(7)
		b.storeEverything(&r, 3)
		b.release(&r)
	})
}

// TestReleaseWithItsFirstShards is TestRelease for a standalone node that never got further shards.
func TestReleaseWithItsFirstShards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, r := open(t, vfs.NewMemory(), small()), releasedDirectory{Made: time.Now().Unix(), User: "ann"}
		b.user(r.User, object.UserLimits{})
		b.storeEverything(&r, 1)
		b.hub.Storage().Checkpoint()
		b.storeEverything(&r, 2)
		b.release(&r)
	})
}

// TestReleaseOfAMember is TestRelease for the sole member of a cluster, with watermarks, fences, claims, leases and transient objects.
func TestReleaseOfAMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, r := newCluster(t, 1, func(text string) { t.Error(text) }), releasedDirectory{Made: time.Now().Unix(), User: "ann"}
		f.config = small()
		n := f.open(0, vfstest.NewCrash(), founds)
		f.nodes = []*failoverNode{n}
		n.enter()
		n.bench.user(r.User, object.UserLimits{})
		f.user = r.User
		for round := 1; ; round++ {
			n.storeEverything(&r, round)
			if n.storeForwarded(round); round == 2 {
				break
			}
			n.queue("transient", object.QueueSpec{}) // the checkpoint has it, and the log its deletion
			n.hub.Storage().Checkpoint()
			n.close()
			n = f.replace(n, n.disk)
			n.enter()
		}
		n.release(&r)
	})
}

// storeForwarded leaves a transient exchange, a refusal in a watermark, and an auto-delete queue that is in use.
func (b *bench) storeForwarded(round int) {
	b.Helper()
	check(b.T, b.host.Exchanges.Declare(b.Context(), b.access, hub.ExchangeDeclaration{Name: "transient", Spec: object.ExchangeSpec{Type: object.ExchangeFanout}}))
	full, used := fmt.Sprint("refusing", round), fmt.Sprint("used", round)
	b.queue(used, object.QueueSpec{Durable: true, AutoDelete: true})
	b.consume(used, newSink(), hub.ConsumerOptions{})
	b.queue(full, object.QueueSpec{Durable: true, Arguments: object.Arguments{"x-max-length": 1, "x-overflow": "reject-publish"}})
	p := b.publisher(message.AMQP091)
	p.send("", full, message.Message{Payload: []byte("transient")})
	p.send("", full, durable("refused"))
	p.settle()
}

// release closes the hub, checks that its directory opens whole as a crash would have left it, and writes the files of -release.
func (b *bench) release(r *releasedDirectory) {
	t := b.T
	archive := b.archive()
	contents := r.contents(b)
	b.close()
	r.Digests = recoveredDigests(t, extract(t, archive))
	r.checkContents(t, extract(t, archive), contents)
	if *releaseName == "" || t.Failed() {
		return
	}
	description, err := json.MarshalIndent(r, "", "  ")
	check(t, err)
	for suffix, content := range map[string][]byte{".tar.gz": archive, ".txt": []byte(contents), ".json": append(description, '\n')} {
		f, err := os.OpenFile(releasedFile(*releaseName, suffix), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600) // a released one never changes
		check(t, err)
		_, err = f.Write(content)
		check(t, errors.Join(err, f.Close()))
	}
}

// archive returns the journal as a crash would leave it now.
func (b *bench) archive() []byte {
	b.Helper()
	time.Sleep(time.Second) // for records that no caller waits for
	image, err := b.hub.Storage().Image()
	check(b.T, err)
	var archive bytes.Buffer
	z := gzip.NewWriter(&archive)
	files := tar.NewWriter(z)
	err = image.Each(func(name string, size int64, content io.Reader) error {
		if err := files.WriteHeader(&tar.Header{Name: "journal/" + name, Size: size, Mode: 0o600}); err != nil {
			return err
		}
		_, err := io.Copy(files, content)
		return err
	})
	check(b.T, errors.Join(err, files.Close(), z.Close()))
	return archive.Bytes()
}

// storeEverything stores a bit of everything, under names that end with the number of a round.
func (b *bench) storeEverything(r *releasedDirectory, round int) {
	b.Helper()
	b.access = b.login(r.User, "", "/")
	name := func(what string) string { return fmt.Sprint(what, round) }
	b.storeQueues(name)
	b.storeTransactions(name)
	b.storeTopics(name)
	b.storeProducers(name)
	b.storeWork(name)
	b.storeServices(name)
	r.Details = true
	r.Sessions = append(r.Sessions, b.storeSessions(name)...)
	b.tenant("")
	b.inhabit()
	b.tenant(object.DeleteAlways)
	time.Sleep(time.Second)
}

// amqpMessage returns a durable message of AMQP 0-9-1 that a whole broker can read: its properties have their flags.
func amqpMessage(body string) message.Message {
	m := durable(body)
	m.Properties = []byte{0, 0}
	return m
}

func (b *bench) storeQueues(name func(string) string) {
	b.Helper()
	b.want(object.KindExchange, "/", name("unbound"), object.ExchangeSpec{Type: object.ExchangeFanout, Durable: true})
	p := b.publisher(message.AMQP091)
	for what, spec := range map[string]object.QueueSpec{
		"plain":      {Durable: true},
		"deleted":    {Durable: true},
		"expiring":   {Durable: true, Arguments: object.Arguments{"x-message-ttl": (240 * time.Hour).Milliseconds()}},
		"priorities": {Durable: true, Arguments: object.Arguments{"x-max-priority": int64(9)}},
		"groups":     {Durable: true, Arguments: object.Arguments{"x-group-buckets": int64(8)}},
		"values":     lastValues(true),
		"dying":      letters(name("unbound")),
	} {
		b.queue(name(what), spec)
		for i, body := range []string{"a:1", "b:1", "a:2!"} {
			m := amqpMessage(body)
			m.Priority = uint8(i)
			p.send("", name(what), m)
		}
	}
	p.settle()
	b.reject(name("dying"))
	b.apply(deletion(object.KindQueue, "/", name("deleted"), object.DeleteAlways), false)
	c := b.consume(name("plain"), newSink(), hub.ConsumerOptions{Passive: true})
	first, _, _ := c.Get()
	second, _, _ := c.Get()
	c.Settle(queue.Accept, hub.Range{From: first.Tag, To: first.Tag})
	c.SettleAnnotated(queue.Fail, hub.Range{From: second.Tag, To: second.Tag}, []byte("failed"))
	c.Close()
}

// storeWork leaves messages of a work queue in each state, one in its sub-queue, and the state of a group.
func (b *bench) storeWork(name func(string) string) {
	b.Helper()
	const long = 240 * time.Hour
	arguments := workArguments(object.Arguments{object.DuplicateWindow: (100 * time.Hour).Milliseconds(), object.DelayedRetryMin: long.Milliseconds()})
	work := b.queue(name("work"), object.QueueSpec{Durable: true, Arguments: arguments}).Work()
	p := b.publisher(message.AMQP091)
	for _, body := range []string{"done", "dead", "deferred", "failed", "ready", "done", dueIn(long, "later")} {
		p.send("", name("work"), amqpMessage(body))
	}
	p.settle()
	tokens := b.takeLocked(name("work"), 4)
	var changes []hub.LockChange
	for i, o := range []queue.Outcome{queue.Accept, queue.Reject, queue.Defer, queue.Fail} {
		changes = append(changes, hub.LockChange{Token: tokens[i], Outcome: o})
	}
	_, err := work.Settle(changes)
	check(b.T, err)
	grouped := b.queue(name("grouped"), object.QueueSpec{Durable: true, Arguments: object.Arguments{object.ExclusiveGroups: true}})
	check(b.T, grouped.Work().SetGroupState("a", 0, []byte(name("state"))))
}

// storeServices stores a document, a link and a rule.
func (b *bench) storeServices(name func(string) string) {
	b.Helper()
	b.count(name("owner"), 10)
	b.count("shared", 10)
	b.want(object.KindLink, "/", name("link"), object.LinkSpec{
		User: b.access.User(), Source: object.LinkEnd{Queue: name("plain")}, Target: object.LinkEnd{Queue: name("values")}, Paused: true,
	})
	b.want(object.KindRule, "/", name("rule"), object.RuleSpec{
		User: b.access.User(), SQL: `SELECT * FROM "ruled/#"`, Actions: []object.RuleAction{{Queue: &object.RuleEnqueue{Name: name("plain")}}},
	})
}

// storeTransactions commits a transaction, and leaves two open: one is decided. These have delayed messages alone, so that
// their outcome does not change the contents.
func (b *bench) storeTransactions(name func(string) string) {
	b.Helper()
	p := b.publisher(message.AMQP091)
	check(b.T, p.Hold())
	for _, q := range txQueues {
		b.queue(q, object.QueueSpec{Durable: true})
		p.put(q, amqpMessage(name("committed")))
	}
	check(b.T, p.Commit(nil))
	host := hub.StateOf(b.host)
	for _, outcome := range []string{"decided", "open"} {
		var id record.TransactionID
		copy(id[:], name(outcome))
		var parts transaction.Transaction
		for _, key := range txQueues {
			check(b.T, host.AdmitDelayed(1))
			m := amqpMessage(outcome)
			m.Key, m.Encoding = key, message.AMQP091
			part := parts.Part(host.Store().ShardFor("/", key))
			part.Delays = append(part.Delays, shard.Enqueue{Message: &m, Delay: &shard.Delay{Host: host.State(), Due: time.Now().Add(240 * time.Hour).UnixMilli()}})
		}
		for _, part := range parts {
			check(b.T, <-part.Prepare(id, parts[0].Shard))
		}
		if outcome == "decided" {
			check(b.T, <-parts[0].Shard.Decide(id))
		}
	}
}

// storeTopics stores retained and delayed messages.
func (b *bench) storeTopics(name func(string) string) {
	b.Helper()
	p := b.publisher(message.MQTT)
	for _, topic := range []string{"state/a", "state/b", "state/c", "state/cleared"} {
		p.send("amq.topic", topic, retained(1, name("replaced")))
		p.send("amq.topic", name(topic), retained(1, name("kept")))
	}
	p.send("amq.topic", "state/cleared", retained(1, ""))
	p.later(240*time.Hour, "amq.topic", name("state/later"), retained(1, "later"))
	p.later(time.Millisecond, "amq.topic", name("state/soon"), retained(1, "soon"))
	p.settle()
}

func (b *bench) storeProducers(name func(string) string) {
	b.Helper()
	p := b.publisher(message.AMQP091)
	route, err := p.Route(nil, []byte(name("plain")))
	check(b.T, err)
	for _, what := range []string{"producer", "ended"} {
		producer, err := b.host.OpenProducer(b.Context(), b.access.Identity(), name(what), hub.NeverExpires, nil)
		check(b.T, err)
		for _, tag := range []string{"settled", "unsettled"} {
			m := amqpMessage(what + " " + tag)
			m.Exchange, m.Key, m.Encoding = route.Exchange, route.Key, message.AMQP091
			p.token++
			_, err = p.PublishTagged(route, &m, nil, p.token, producer, tag)
			check(b.T, err)
		}
		p.settle()
		producer.Settle([]string{"settled"})
		if what == "ended" {
			check(b.T, producer.End(b.Context()))
		}
	}
}

// storeSessions returns the clients whose sessions the contents list.
func (b *bench) storeSessions(name func(string) string) []string {
	b.Helper()
	for _, clean := range []bool{false, true} {
		s, _ := b.session(name("ended"), clean, newSink())
		check(b.T, leave(s))
	}
	b.willing(name("connected"), "will", 240*time.Hour)
	b.breaks(b.willing(name("lost"), "will", 240*time.Hour))
	session := func(what, filter string) *hub.Session {
		s, _ := b.session(name(what), false, newSink())
		b.subscribes(s, filter, 2)
		return s
	}
	check(b.T, leave(session("away", name("exact"))))
	check(b.T, leave(session("member", "$share/group/"+name("exact"))))
	receiver, sender := session("receiver", name("exact")), session("sender", "nothing")
	p := b.publisher(message.MQTT)
	p.once(sender, 6, name("exact"), "released")
	p.once(sender, 7, name("exact"), "not released")
	p.settle()
	check(b.T, errors.Join(<-release(sender, 6), <-received(receiver, 1, 1), leave(sender)))
	return []string{name("away"), name("member"), name("sender")}
}
