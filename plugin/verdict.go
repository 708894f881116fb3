package plugin

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

// A verdict is why a broker is not ready.
type verdict struct {
	Reason  string `json:"reason"`
	Message string `json:"message,omitempty"`
}

// The reasons that the plugin finds by itself.
const (
	reasonUnreachable   = "Unreachable"
	reasonPods          = "PodsNotReady"
	reasonNotServing    = "NotServing"
	reasonNotReconciled = "NotReconciled"
)

// outages are the reasons of the condition Ready that a look at the pods and the broker can refute.
var outages = []string{condition.NoQuorum, condition.Degraded, condition.BrokerUnavailable}

// judge sets the verdict. The stored conditions are as old as the operator's last reconcile, so what the plugin has seen comes first.
// They add only what it cannot see, such as an unfinished change, and the operator's explanation of a fault.
func (s *brokerStatus) judge(b *v1.MessageBroker) {
	const stale = ": the status is out of date. If that lasts, check that the operator runs and reaches the broker"
	seen, stored := s.observed(b), meta.FindStatusCondition(s.Conditions, condition.Ready)
	switch {
	case stored == nil:
		s.Verdict = &verdict{Reason: reasonNotReconciled}
	case stored.Status == metav1.ConditionTrue:
		if s.Verdict = seen; seen != nil && !s.Paused {
			s.Problems = append(s.Problems, "the condition Ready is True, but "+seen.Message+stale)
		} else if seen == nil && !s.Paused && b.Status.ObservedGeneration != b.Generation {
			s.Verdict = &verdict{"Outdated", "the operator has not reconciled the newest generation yet"}
		}
	case seen == nil && s.Live != nil && slices.Contains(outages, stored.Reason):
		s.Problems = append(s.Problems, fmt.Sprintf("the condition Ready says %s, but all pods are ready and the broker serves%s", stored.Reason, stale))
	default:
		s.Verdict = &verdict{stored.Reason, stored.Message}
	}
	s.Ready = s.Verdict == nil
}

// observed returns the fault that the pods and the broker's answer show; nil for none.
func (s *brokerStatus) observed(b *v1.MessageBroker) *verdict {
	wanted := s.DesiredReplicas
	if s.Paused && s.Replicas > 0 { // a new number of replicas waits for the end of the pause
		wanted = s.Replicas
	}
	switch {
	case s.unreachable != "":
		return &verdict{reasonUnreachable, s.unreachable}
	case s.Hibernated, b.Hibernates() && !s.Paused:
		return nil
	case s.unserved != "":
		return &verdict{reasonNotServing, s.unserved}
	case s.ReadyReplicas < wanted:
		return &verdict{reasonPods, fmt.Sprintf("%d of %d pods are ready", s.ReadyReplicas, wanted)}
	}
	for _, m := range s.Members {
		switch {
		case m.Live == nil || m.State == admin.MemberLeaving:
		case m.Obstacle != "":
			return &verdict{condition.Degraded, fmt.Sprintf("member %s: %s", m.Name, m.Obstacle)}
		case !m.Live.Responds || !m.Live.Lease:
			return &verdict{condition.Degraded, fmt.Sprintf("member %s does not serve", m.Name)}
		}
	}
	return nil
}

// state returns the broker's state for the first line.
func (s *brokerStatus) state() (text string) {
	switch v := s.Verdict; {
	case v == nil && s.Hibernated:
		text = "hibernated"
	case v == nil:
		text = "Ready"
	case v.Reason == reasonUnreachable:
		text = v.Message
	case v.Reason == reasonNotReconciled:
		text = "not reconciled yet"
	default:
		text = strings.TrimSuffix(fmt.Sprintf("not Ready: %s: %s", v.Reason, v.Message), ": ")
	}
	if s.unreachable != "" {
		text = "unreachable; " + text
	}
	if s.Paused {
		text = "paused; " + text
	}
	return text
}

// outcome returns the error that gives status its exit code.
func outcome(list []brokerStatus) error {
	ready := true
	for _, s := range list {
		if s.unreachable != "" {
			return fmt.Errorf("MessageBroker %s/%s is unreachable", s.Namespace, s.Name)
		}
		ready = ready && s.Ready && len(s.NotReady) == 0
	}
	return answer(ready, nil)
}
