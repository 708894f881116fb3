package operator_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

// silence is the transport to pods on a lost node.
type silence struct {
	waiting atomic.Int32
	endless atomic.Bool   // calls outlast their timeouts
	end     chan struct{} // closed at the end of the test
}

func (s *silence) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Hostname() == silentPod {
		s.waiting.Add(1)
		defer s.waiting.Add(-1)
		if <-r.Context().Done(); s.endless.Load() {
			<-s.end
		}
	}
	return nil, errInjected
}

const silentPod = "127.0.0.9"

// backlog is the transport to an API server that never answers requests for the brokers of a wave, and counts them.
type backlog struct {
	next    http.RoundTripper
	waiting *atomic.Int32
}

const wave = "of-a-wave-"

func (b backlog) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.Contains(r.URL.Path, wave) {
		b.waiting.Add(1)
		<-r.Context().Done()
	}
	return b.next.RoundTrip(r)
}

var _ = Describe("An operator with many brokers", func() {
	It("changes a running broker while it creates 100 others", Label("long"), func(ctx SpecContext) {
		n := newNamespace(ctx)
		op := startOperatorWith(n, &pods{}, time.Minute, nil)
		running, _ := op.serving(ctx, n)
		for i := range 100 {
			Expect(api.Create(ctx, &v1.MessageBroker{ObjectMeta: metav1.ObjectMeta{Namespace: n, Name: fmt.Sprint(wave, i)}})).To(Succeed())
		}
		Eventually(op.backlog.Load).Should(BeNumerically(">", 0))
		Expect(api.Patch(ctx, running, merge(`{"spec": {"priorityClassName": "high"}}`))).To(Succeed())
		Eventually(func() string { return template(ctx, running).Spec.PriorityClassName }).Should(Equal("high"))
		Expect(op.backlog.Load()).To(BeNumerically("<=", 8))
	})

	It("applies a change while it waits for the silent pods of 30 others", Label("long"), func(ctx SpecContext) {
		const brokers, silent = 100, 30
		n, lost := newNamespace(ctx), &silence{end: make(chan struct{})}
		startOperatorWith(n, &pods{}, time.Minute, func(http.RoundTripper) http.RoundTripper { return lost })
		DeferCleanup(func() { close(lost.end) })
		all := make([]*v1.MessageBroker, brokers)
		for i := range all {
			all[i] = &v1.MessageBroker{ObjectMeta: metav1.ObjectMeta{Namespace: n, Name: fmt.Sprint("broker", i)}}
			Expect(api.Create(ctx, all[i])).To(Succeed())
		}
		for i, o := range all {
			set := &appsv1.StatefulSet{}
			Eventually(ctx, func() error { return api.Get(ctx, client.ObjectKeyFromObject(o), set) }).WithTimeout(time.Minute).Should(Succeed())
			if i < silent {
				ready(ctx, set)
				Expect(api.Status().Patch(ctx, firstPod(o), merge(`{"status": {"podIP": "`+silentPod+`"}}`))).To(Succeed())
				Expect(api.Patch(ctx, o, merge(`{"spec": {"replicas": 3}}`))).To(Succeed())
			}
		}
		delay := func(ctx context.Context, o *v1.MessageBroker) time.Duration {
			GinkgoHelper()
			began := time.Now()
			Expect(api.Patch(ctx, o, merge(`{"spec": {"priorityClassName": "high"}}`))).To(Succeed())
			Eventually(func() string { return template(ctx, o).Spec.PriorityClassName }).Should(Equal("high"))
			return time.Since(began)
		}
		var longest time.Duration
		for _, o := range all[silent+1:] {
			longest = max(longest, delay(ctx, o))
		}
		AddReportEntry("the longest delay of a change", longest)

		lost.endless.Store(true)
		Eventually(lost.waiting.Load).WithTimeout(time.Minute).Should(BeEquivalentTo(silent))
		delay(ctx, all[silent])
	}, NodeTimeout(5*time.Minute))
})
