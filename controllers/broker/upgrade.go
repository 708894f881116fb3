package broker

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// turn belongs to the one broker that gets another image automatically, so that an upgrade of the operator does not
// restart all brokers at once.
type turn struct {
	mu     sync.Mutex
	holder types.NamespacedName
}

// take gives a broker the turn if no other has it, and returns the broker that has it then.
func (t *turn) take(b types.NamespacedName) types.NamespacedName {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.holder == (types.NamespacedName{}) {
		t.holder = b
	}
	return t.holder
}

// end takes the turn from a broker, if it has it.
func (t *turn) end(b types.NamespacedName) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.holder == b {
		t.holder = types.NamespacedName{}
	}
}

// lastImage returns the image with which the broker served last; empty if it never did. An image that does not work
// blocks nothing: it is replaced when spec.image is reset, or by another default of the operator.
func (s *scope) lastImage(running *appsv1.StatefulSet) string {
	st := s.broker.Status
	if st.Image == "" && running != nil && servesTemplate(running, st) { // under an older version of the operator, or while it grew
		return resource.ImageOf(running)
	}
	return st.Image
}

// servesTemplate reports whether the template of a StatefulSet has served. Several pods may serve on beside a template that fails.
func servesTemplate(set *appsv1.StatefulSet, st v1.MessageBrokerStatus) bool {
	pods := set.Status
	if replicasOf(set) > 1 {
		return pods.ObservedGeneration == set.Generation && pods.UpdatedReplicas == pods.Replicas && pods.ReadyReplicas > 0
	}
	return st.Version != "" || pods.ReadyReplicas > 0
}

// image returns the image that the broker must run: that of its spec, or else the one with which it served last,
// until its owner lets it follow the operator's.
func (s *scope) image(ctx context.Context) (string, error) {
	was := s.served
	if s.losesVolume() { // the pod is not replaced
		return was, nil
	}
	if s.broker.Spec.Image != "" || was == "" || was == s.Image {
		s.clear(condition.UpgradeAvailable)
		s.turn.end(s.key())
		return cmp.Or(s.broker.Spec.Image, s.Image), nil
	}
	offer := fmt.Sprintf("the operator would run image %s, the broker has %s", s.Image, was)
	if s.broker.Spec.Upgrades != v1.UpgradesAutomatic {
		s.turn.end(s.key())
		s.note(condition.UpgradeAvailable, metav1.ConditionTrue, condition.OwnerDecides, offer+": name it in spec.image, or set spec.upgrades: Automatic")
		return was, nil
	}
	if !s.window.Open && !isUpgrading(s.broker) { // it would keep the turn from the other brokers
		s.note(condition.UpgradeAvailable, metav1.ConditionTrue, condition.OutsideWindow, offer+": it waits for a maintenance window")
		s.again(s.window.Next.Sub(s.now))
		return was, nil
	}
	first, err := s.interrupted(ctx)
	if err != nil {
		return "", err
	}
	if holder := s.turn.take(first); holder != s.key() {
		s.note(condition.UpgradeAvailable, metav1.ConditionTrue, condition.Queued, fmt.Sprintf("%s: it waits for %s, which is being upgraded", offer, holder))
		s.again(pollInterval)
		return was, nil
	}
	s.note(condition.UpgradeAvailable, metav1.ConditionTrue, condition.Upgrading, fmt.Sprintf("the pod restarts with image %s", s.Image))
	return s.Image, nil
}

// isUpgrading reports whether the status of a broker has an upgrade under way.
func isUpgrading(b *v1.MessageBroker) bool {
	return reasonOf(b.Status.Conditions, condition.UpgradeAvailable) == condition.Upgrading
}

// interrupted returns the broker whose upgrade another run of the operator began and did not finish; it is this one
// if there is none.
func (s *scope) interrupted(ctx context.Context) (types.NamespacedName, error) {
	var list v1.MessageBrokerList
	if err := s.Client.List(ctx, &list); err != nil {
		return types.NamespacedName{}, fmt.Errorf("list MessageBrokers: %w", err)
	}
	for i := range list.Items {
		if b := &list.Items[i]; isUpgrading(b) && b.DeletionTimestamp.IsZero() {
			return client.ObjectKeyFromObject(b), nil
		}
	}
	return s.key(), nil
}

// serves records the image of a serving broker, and ends its upgrade.
func (s *scope) serves() {
	if s.applied == "" || s.hibernates() && s.broker.Spec.Image != "" { // no pod has shown that it works
		return
	}
	s.served = s.applied
	if c := s.notes[condition.UpgradeAvailable]; c != nil && c.Reason == condition.Upgrading {
		s.notes[condition.UpgradeAvailable] = nil
		s.turn.end(s.key())
	}
}
