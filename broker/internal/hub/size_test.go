package hub_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/ruleplan"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/heap"
)

func (b *bench) objectMemory() int64 { return b.hub.Budget().Kinds()[budget.Objects].Bytes }

func TestObjectsCountAsMuchAsTheyHold(t *testing.T) {
	const n = 300
	fs := vfs.NewMemory()
	b := open(t, fs, small())
	binding := `{"source":%q,"destinationType":"queue","destination":"queue-#",%s}`
	all := [][]object.Change{
		wishes(n, object.KindQueue, "/", "queue-#", `{"durable":true}`),
		wishes(n, object.KindQueue, "/", "limited-#", `{"durable":true,"arguments":{"x-max-length":1000,"x-dead-letter-exchange":"dead"}}`),
		wishes(n, object.KindExchange, "/", "exchange-#", `{"type":"topic","durable":true}`),
		wishes(n, object.KindBinding, "/", "", fmt.Sprintf(binding, "amq.topic", `"routingKey":"a.#.b.c"`)),
		wishes(n, object.KindBinding, "/", "", fmt.Sprintf(binding, "amq.headers", `"arguments":{"x-match":"any","id":#,"t":[{"a":1},{"b":2}]}`)),
		wishes(n, object.KindPolicy, "/", "policy-#", `{"pattern":"^tenant-#\\.(a|b)$","definition":{"max-length":1}}`),
	}
	before := b.objectMemory()
	measure := func(changes []object.Change) {
		held, counted, written := heap.Live(), b.objectMemory(), b.hub.Storage().JournalStats().Bytes
		b.outcomes(object.Created, changes...)
		written = b.hub.Storage().JournalStats().Bytes - written // into memory
		held, counted = (heap.Live()-held-int64(written))/n, (b.objectMemory()-counted)/n
		t.Logf("%s %s: %d bytes, counted as %d", changes[0].Kind, changes[0].Spec, held, counted)
		if counted < held*2/3 || counted > 4*held {
			t.Errorf("%s %s holds %d bytes, and counts as %d", changes[0].Kind, changes[0].Spec, held, counted)
		}
	}
	for _, changes := range all {
		measure(changes)
	}
	counted := b.objectMemory()
	b.close()
	if b = open(t, fs, small()); b.objectMemory() != counted {
		t.Errorf("objects count as %d bytes, and as %d after a restart", counted, b.objectMemory())
	}
	b.outcomes(object.Updated, wish(object.KindQueue, "/", "limited-1", `{"durable":true}`))
	for i := range all {
		var deletions []object.Change
		for _, c := range all[len(all)-1-i] {
			deletions = append(deletions, undo(c))
		}
		b.outcomes(object.Deleted, deletions...)
	}
	if left := b.objectMemory() - before; left != 0 {
		t.Errorf("%d bytes are left", left)
	}
	measure(wishes(n, object.KindUser, "", "user-#", `{"tags":["monitoring"]}`)) // last, because users end the guest
}

func TestTheRegularExpressionsOfARuleAreCounted(t *testing.T) {
	b := open(t, vfs.NewMemory(), small())
	s := &object.RuleSpec{User: "u", SQL: "SELECT " + strings.Repeat("regex_match(topic, 'a{1000}b{1000}') AS x, ", 30) + `qos FROM "t"`}
	held := heap.Live()
	plan, err := ruleplan.Compile("r", s)
	if held = heap.Live() - held; err != nil {
		t.Fatal(err)
	}
	b.outcomes(object.Created, wish(object.KindRule, "/", "r", fmt.Sprintf(`{"user": "u", "sql": %q}`, plan.Spec.SQL)))
	if counted := b.objectMemory(); counted < held*2/3 || counted > 4*held {
		t.Errorf("the rule holds %d bytes, and counts as %d", held, counted)
	}
}

func TestFullBudgetRefusesOnlyNewObjects(t *testing.T) {
	c := small()
	c.Limits.MemoryBudgetBytes = 512 << 10
	b := open(t, vfs.NewMemory(), c)
	kept, bound := wish(object.KindQueue, "/", "kept", `{"durable":true}`), hub.Binding{Source: "amq.direct", Destination: "kept", Key: "k"}
	b.outcomes(object.Created, kept)
	if err := b.host.Exchanges.Bind(t.Context(), b.access, bound); err != nil {
		t.Fatal(err)
	}
	before := b.objectMemory()
	var err error
	for i := 0; err == nil && i < 1000; i++ {
		_, err = b.host.Queues.Declare(t.Context(), b.access, hub.QueueDeclaration{Exclusive: true, Origin: 7})
	}
	full := b.hub.Budget().Open(budget.Transient, "/")
	full.Add(c.Limits.MemoryBudgetBytes)
	_, ofReplies := b.host.Queues.ConsumeReplies(hub.ConsumerOptions{Sink: newSink(), NoAck: true, Origin: 7})
	for i, err := range []error{
		err, ofReplies,
		b.host.Exchanges.Declare(t.Context(), b.access, hub.ExchangeDeclaration{Name: "x", Spec: object.ExchangeSpec{Type: "direct"}}),
		b.host.Exchanges.Bind(t.Context(), b.access, hub.Binding{Source: "amq.direct", Destination: "kept", Key: "other"}),
	} {
		if !errors.Is(err, budget.ErrExhausted) || errcode.CodeOf(err) != errcode.TooMany {
			t.Errorf("declaration %d: %v", i, err)
		}
	}
	if r := b.outcomes(object.Refused, wish(object.KindPolicy, "/", "p", `{"pattern":"a","definition":{"max-length":1}}`))[0]; !strings.Contains(r.Message, "memoryBudgetBytes") {
		t.Error(r.Message)
	}
	b.outcomes(object.Unchanged, kept)
	b.queue("kept", object.QueueSpec{Durable: true})
	if err := b.host.Exchanges.Bind(t.Context(), b.access, bound); err != nil {
		t.Errorf("an existing binding: %v", err)
	}
	if b.host.Queues.RemoveExclusive(7); b.objectMemory() != before {
		t.Errorf("%d bytes are counted after the connection, and %d before", b.objectMemory(), before)
	}
	b.outcomes(object.Deleted, undo(kept))
	b.queue("few", object.QueueSpec{}) // messages have filled the budget
	full.Close()
	results, err := b.hub.Apply(t.Context(), "", append(wishes(300, object.KindQueue, "new", "q#", "{}"), wish(object.KindVirtualHost, "", "new", "{}")), hub.ApplyOptions{})
	if used := b.hub.Budget().Used(); err != nil || results[0].Outcome != object.Created || used > c.Limits.MemoryBudgetBytes {
		t.Errorf("one request has taken %d bytes: %v, %v", used, results[0], err)
	}
}

func TestRefusedAtomicRequestLeavesItsMemoryToTheNext(t *testing.T) {
	c := small()
	c.Limits.MemoryBudgetBytes = 512 << 10
	d := open(t, vfs.NewMemory(), c).hub.NewDraft()
	tooMany := append(wishes(1000, object.KindRole, "/", "role-#", "{}"), wish(object.KindVirtualHost, "", "/", "{}"))
	tooMany[0].IfRevision = new(uint64)
	if r, err := d.Plan("", tooMany); err != nil || !strings.Contains(r[0].Message, "memoryBudgetBytes") {
		t.Fatal(r[0], err)
	}
	if r, err := d.Plan("", tooMany[990:]); err != nil || r[0].Outcome != object.Created {
		t.Error(r[0], err)
	}
}

func TestFullBudgetRefusesNewUsersExceptAdministrators(t *testing.T) {
	c := small()
	c.Limits.MemoryBudgetBytes = 512 << 10
	b := open(t, vfs.NewMemory(), c)
	b.outcomes(object.Created, wishes(30, object.KindUser, "", "user-#", `{}`)...)
	full := b.hub.Budget().Open(budget.Transient, "/")
	defer full.Close()
	full.Add(c.Limits.MemoryBudgetBytes)
	results, err := b.hub.Apply(t.Context(), "", []object.Change{wish(object.KindUser, "", "new", `{}`)}, hub.ApplyOptions{})
	if err != nil || !strings.Contains(results[0].Message, "no memory") {
		t.Errorf("a new user: %+v, %v", results, err)
	}
	b.outcomes(object.Created, wish(object.KindUser, "", "root", `{"tags":["administrator"]}`))
	b.outcomes(object.Updated, wish(object.KindUser, "", "user-1", `{"tags":["monitoring"]}`))
}
