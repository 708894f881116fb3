package metrics

import (
	"context"
	"maps"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

// The states of an object. Each has exactly one.
const (
	ready       = "ready"
	reconciling = "reconciling" // or waiting
	stalled     = "stalled"     // a user has to change something
	unknown     = "unknown"     // this generation was not reconciled yet
)

// Standing is the state of an object of a kind.
type Standing struct{ Kind, State, Reason string }

// collector counts objects when it is scraped: MessageBrokers and Backups in the cache, and objects in brokers by a function of their
// controller. It keeps only these two sources, which are set once the operator is the leader: other replicas have no counts.
type collector struct {
	reader                           atomic.Pointer[client.Reader]
	lives                            atomic.Pointer[func() map[Standing]int]
	count, broker, available, backup *prometheus.Desc
}

var objects = &collector{
	count: prometheus.NewDesc("turnstone_operator_objects",
		"Objects by kind, state (ready, reconciling, stalled, unknown) and reason.", []string{"kind", "state", "reason"}, nil),
	broker: prometheus.NewDesc("turnstone_operator_broker_ready",
		"1 for a MessageBroker that is Ready, else 0.", []string{"broker_namespace", "broker", "reason"}, nil),
	available: prometheus.NewDesc("turnstone_operator_broker_available",
		"1 for a MessageBroker that serves clients, else 0; absent while that is unknown.", []string{"broker_namespace", "broker", "reason"}, nil),
	backup: prometheus.NewDesc("turnstone_operator_backup_succeeded",
		"0 for a MessageBroker whose newest backup, or the newest verification of one, failed, else 1; absent without backups.",
		[]string{"broker_namespace", "broker"}, nil),
}

// Objects registers the count of the MessageBrokers in a manager's cache and of the objects in brokers, as long as it leads.
func Objects(m manager.Manager) error {
	return m.Add(manager.RunnableFunc(func(ctx context.Context) error {
		var reader client.Reader = m.GetClient()
		objects.reader.Store(&reader)
		<-ctx.Done()
		objects.reader.CompareAndSwap(&reader, nil)
		return nil
	}))
}

// Lives sets the function that counts the objects in brokers, which are not in the cache; it replaces an earlier one.
func Lives(count func() map[Standing]int) { objects.lives.Store(&count) }

// StandingOf returns the state of an object of a kind.
func StandingOf(kind string, o runtime.Object) Standing {
	state, reason := stateOf(o)
	return Standing{kind, state, reason}
}

// Describe implements prometheus.Collector.
func (c *collector) Describe(to chan<- *prometheus.Desc) {
	to <- c.count
	to <- c.broker
	to <- c.available
	to <- c.backup
}

// Collect implements prometheus.Collector.
func (c *collector) Collect(to chan<- prometheus.Metric) {
	reader := c.reader.Load()
	if reader == nil {
		return
	}
	const timeout = 2 * time.Second // do not wait for a cache that is not filled yet
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	counts := c.brokers(ctx, *reader, to)
	for kind, list := range map[string]client.ObjectList{"Backup": &v1.BackupList{}, "Subscription": &v1.SubscriptionList{}} {
		if (*reader).List(ctx, list, client.UnsafeDisableDeepCopy) == nil {
			meta.EachListItem(list, func(o runtime.Object) error { //nolint:errcheck // it is a list
				counts[StandingOf(kind, o)]++
				return nil
			})
		}
	}
	if lives := c.lives.Load(); lives != nil {
		maps.Copy(counts, (*lives)())
	}
	for s, n := range counts {
		to <- prometheus.MustNewConstMetric(c.count, prometheus.GaugeValue, float64(n), s.Kind, s.State, s.Reason)
	}
}

// brokers counts the MessageBrokers, and reports metrics of each. Unknown values are left out.
func (c *collector) brokers(ctx context.Context, from client.Reader, to chan<- prometheus.Metric) map[Standing]int {
	counts := map[Standing]int{}
	list := &v1.MessageBrokerList{}
	if from.List(ctx, list, client.UnsafeDisableDeepCopy) != nil {
		return counts
	}
	for i := range list.Items {
		b := &list.Items[i]
		s := StandingOf("MessageBroker", b)
		counts[s]++
		value := map[bool]float64{true: 1}[s.State == ready]
		to <- prometheus.MustNewConstMetric(c.broker, prometheus.GaugeValue, value, b.Namespace, b.Name, s.Reason)
		if a := meta.FindStatusCondition(b.Status.Conditions, condition.ClientsServed); a != nil && a.Status != metav1.ConditionUnknown {
			value := map[bool]float64{true: 1}[a.Status == metav1.ConditionTrue]
			to <- prometheus.MustNewConstMetric(c.available, prometheus.GaugeValue, value, b.Namespace, b.Name, a.Reason)
		}
		if meta.FindStatusCondition(b.Status.Conditions, condition.BackupSucceeded) != nil {
			to <- prometheus.MustNewConstMetric(c.backup, prometheus.GaugeValue, backedUp(b), b.Namespace, b.Name)
		}
	}
	return counts
}

// backedUp is 0 if the newest backup of a broker or its newest verification failed, else 1.
func backedUp(b *v1.MessageBroker) float64 {
	for _, kind := range []string{condition.BackupSucceeded, condition.BackupVerified} {
		if meta.IsStatusConditionFalse(b.Status.Conditions, kind) {
			return 0
		}
	}
	return 1
}

// stateOf reads the conditions of an object.
func stateOf(o runtime.Object) (state, reason string) {
	conditions := conditionsOf(o)
	c := meta.FindStatusCondition(conditions, condition.Ready)
	switch {
	case c == nil || c.ObservedGeneration < o.(metav1.Object).GetGeneration():
		return unknown, ""
	case c.Status == metav1.ConditionTrue:
		return ready, c.Reason
	case meta.IsStatusConditionTrue(conditions, condition.Stalled):
		return stalled, c.Reason
	}
	return reconciling, c.Reason
}

func conditionsOf(o runtime.Object) []metav1.Condition {
	switch o := o.(type) {
	case *v1.MessageBroker:
		return o.Status.Conditions
	case *v1.Backup:
		return o.Status.Conditions
	case *v1.Subscription:
		return o.Status.Conditions
	case v1.Topology:
		return o.Common().Conditions
	}
	return nil
}
