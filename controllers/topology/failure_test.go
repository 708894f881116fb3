package topology_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/internal/testkit/apicalls"
)

// life is everything that objects can go through: they are made, planned, shared, adopted, in other namespaces and in a
// broker elsewhere, and deleted again.
type life struct {
	broker *broker
	guest  string
}

func newLife(ctx context.Context) *life {
	GinkgoHelper()
	l := &life{broker: newBroker(ctx), guest: newNamespace(ctx, "guest")}
	change(ctx, &v1.MessageBroker{ObjectMeta: in(l.broker.namespace, l.broker.name)}, func(mb *v1.MessageBroker) {
		mb.Spec.AllowedNamespaces = &v1.AllowedNamespaces{Names: []string{l.guest}}
	})
	l.broker.connection(ctx, l.guest, "there")
	return l
}

func (l *life) live(ctx context.Context) {
	GinkgoHelper()
	ns := l.broker.namespace
	l.broker.apply(ctx, "somebody", object.KindPolicy, "/", "adopted", object.PolicySpec{Pattern: "^a", Definition: object.Arguments{"max-length": 5}}, "")
	one, two, adopted := newPolicy(ns, "one", "common", "5"), newPolicy(ns, "two", "common", "5"), newPolicy(ns, "adopted", "", "5")
	one.Spec.Management, two.Spec.Management, adopted.Spec.Adopt = shared, shared, true
	planning := &v1.Exchange{ObjectMeta: in(ns, "planned"), Spec: v1.ExchangeSpec{BrokerRef: toBroker}}
	planning.SetAnnotations(underPlan())
	user := &v1.User{ObjectMeta: in(ns, "app"), Spec: v1.UserSpec{BrokerRef: toBroker}}
	guest := &v1.Queue{ObjectMeta: in(l.guest, "guest"), Spec: v1.QueueSpec{BrokerRef: v1.BrokerReference{Name: l.broker.name, Namespace: ns}}}
	there := &v1.Queue{ObjectMeta: in(l.guest, "there"), Spec: v1.QueueSpec{BrokerRef: v1.BrokerReference{ConnectionSecret: &v1.LocalReference{Name: "there"}}}}
	objects := []v1.Topology{one, two, adopted, user, guest, there}
	create(ctx, append(objects, planning)...)
	expectReason(ctx, condition.Synced, objects...)
	expectPlan(ctx, planning, v1.PlanCreate)
	carryOut(ctx, planning)
	expectReason(ctx, condition.Synced, planning)
	change(ctx, planning, func(x *v1.Exchange) { x.SetAnnotations(underPlan()) })
	remove(ctx, append(objects, planning)...)
	expectGone(ctx, objects...)
	expectPlan(ctx, planning, v1.PlanDelete)
	carryOut(ctx, planning)
	expectGone(ctx, planning)
	// Secrets go with their users, which is the work of the garbage collector, which does not run here.
	Expect(client.IgnoreNotFound(api.Delete(ctx, &corev1.Secret{ObjectMeta: in(ns, "app-user-credentials")}))).To(Succeed())
	Expect(l.broker.has(object.KindPolicy, "common")).To(Equal("nothing"))
	Expect(l.broker.objects(object.KindQueue)).To(BeEmpty())
}

var _ = Describe("An API that fails", func() {
	It("at any call once does not keep anything from getting there", Label("long"), func(ctx SpecContext) {
		l := newLife(ctx)
		f := &failures{}
		startOperator(f.between)
		l.live(ctx)
		calls := f.calls.Load()
		// Each pass fails calls that lie so far apart that reconciles can succeed between them, and all passes fail each once.
		const stride = 24
		for n := range int64(stride) {
			f.arm(n, stride, calls)
			l.live(ctx)
		}
		AddReportEntry("calls", fmt.Sprintf("%d in a life, %d failed in all", calls, f.failed.Load()))
		// How many calls a life takes depends on how many reconciles it is seen in.
		Expect(f.failed.Load()).To(BeNumerically(">=", 2*stride))
	}, SpecTimeout(8*time.Minute))

	It("with a conflict at every write is not asked hotly, and all gets there when it is over", Label("long"), func(ctx SpecContext) {
		l := newLife(ctx)
		c := &conflicts{}
		c.on.Store(true)
		serving{namespace: l.broker.namespace, wrap: c.between}.start() // whose writes alone are counted
		q := &v1.Queue{ObjectMeta: in(l.broker.namespace, "q"), Spec: v1.QueueSpec{BrokerRef: toBroker}}
		create(ctx, q)
		Eventually(c.writes.Load, waitTimeout).Should(BeNumerically(">=", 4)) // by then the queue waits longer each time
		before := c.writes.Load()
		Consistently(func() int64 { return c.writes.Load() - before }, "3s").Should(BeNumerically("<=", 3))
		Expect(l.broker.objects(object.KindQueue)).To(BeEmpty(), "without a finalizer nothing is made")
		c.on.Store(false)
		expectReason(ctx, condition.Synced, q)
		c.on.Store(true)
		remove(ctx, q)
		Eventually(func() []string { return l.broker.objects(object.KindQueue) }, waitTimeout).Should(BeEmpty())
		Consistently(gone(ctx, q), "500ms").Should(BeFalse())
		c.on.Store(false)
		expectGone(ctx, q)
	})
})

var errInjected = errors.New("injected")

// failures lets calls fail: those whose numbers, from when it was armed, are first, first+stride and so on, up to a last one.
type failures struct {
	calls, failed       atomic.Int64
	first, stride, last atomic.Int64
}

func (f *failures) arm(first, stride, calls int64) {
	now := f.calls.Load()
	f.last.Store(0)
	f.first.Store(now + 1 + first)
	f.stride.Store(stride)
	f.last.Store(now + 1 + first + stride*(calls/stride))
}

func (f *failures) next() error {
	n := f.calls.Add(1)
	if first := f.first.Load(); n >= first && n <= f.last.Load() && (n-first)%f.stride.Load() == 0 {
		f.failed.Add(1)
		return errInjected
	}
	return nil
}

func (f *failures) between(c client.WithWatch) client.Client { return before(c, f.next, f.next) }

// conflicts fails writes with a conflict while it is on.
type conflicts struct {
	on     atomic.Bool
	writes atomic.Int64
}

func (c *conflicts) between(w client.WithWatch) client.Client {
	return before(w, func() error { return nil }, func() error {
		c.writes.Add(1)
		if c.on.Load() {
			return apierrors.NewConflict(schema.GroupResource{Resource: "any"}, "any", errInjected)
		}
		return nil
	})
}

// before is a client that asks before each call whether it fails.
func before(c client.WithWatch, read, write func() error) client.Client {
	return apicalls.Before(c, func(verb string, _ any) error {
		switch verb {
		case "get", "list":
			return read()
		case "create", "patch", "patch status":
			return write()
		}
		return nil
	})
}
