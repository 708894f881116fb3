package broker

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/replica"
)

// plannedReasons are the reasons of the condition Available for which a broker serves no clients on purpose.
var plannedReasons = []string{condition.Pending, condition.Hibernated, condition.Rolling}

// isOutage reports whether a condition Available, which may be nil, says that clients should be served and are not.
func isOutage(c *metav1.Condition) bool {
	return c != nil && c.Status == metav1.ConditionFalse && !slices.Contains(plannedReasons, c.Reason)
}

// setAvailable sets whether clients are served. That follows from the pods alone, whatever has become of the steps.
func (s *scope) setAvailable(st *v1.MessageBrokerStatus) {
	if s.pods == nil {
		return
	}
	c := metav1.Condition{Type: condition.ClientsServed, Status: metav1.ConditionTrue, ObservedGeneration: s.broker.Generation}
	c.Reason, c.Message = condition.Available, "clients are served"
	if reason, message := s.unavailable(); reason != "" {
		c.Status, c.Reason, c.Message = metav1.ConditionFalse, s.intended(st, reason), condition.Message(message)
	}
	meta.SetStatusCondition(&st.Conditions, c)
}

// unavailable returns why no clients are served; the reason is empty if they are.
func (s *scope) unavailable() (reason, message string) {
	serving := slices.ContainsFunc(s.pods, serves)
	if len(s.members) > 0 { // they know of a pod that this reconcile has ended
		serving = slices.ContainsFunc(s.members, replica.Pod.Serves)
	}
	switch {
	case s.asked && s.members.View() != nil && !s.members.HasQuorum(), s.asked && !serving:
		state := s.clusterState()
		if state.Reason == condition.Pending {
			return condition.BrokerUnavailable, state.Message
		}
		return state.Reason, state.Message
	case serving && s.health != nil && len(s.health.Problems) > 0 && !s.asked:
		return condition.BrokerUnavailable, strings.Join(s.health.Problems, "; ")
	case serving:
		return "", ""
	case s.hibernates():
		return condition.Hibernated, "no pod serves, as spec.replicas says"
	case len(s.members) > 0 && len(s.members[0].Problems) > 0:
		return condition.BrokerUnavailable, fmt.Sprintf("pod %s: %s", s.members[0].Name, strings.Join(s.members[0].Problems, "; "))
	}
	return condition.BrokerUnavailable, "no pod is ready"
}

// intended returns the planned reason for which no clients are served, or else the reason of the outage. A start lasts until clients
// are served. The restart of a single pod lasts until then too, or until the new pod has a problem.
func (s *scope) intended(st *v1.MessageBrokerStatus, outage string) string {
	if outage == condition.Hibernated || outage == condition.QuorumLost {
		return outage
	}
	switch was := reasonOf(st.Conditions, condition.ClientsServed); {
	case was == condition.Pending, was == condition.Hibernated, was == "" && st.Image == "":
		return condition.Pending
	case len(s.members) != 1:
	case was == condition.Available && s.members[0].Terminating && s.members[0].Outdated:
		return condition.Rolling
	case was == condition.Rolling && (s.members[0].Terminating || len(s.members[0].Problems) == 0):
		return condition.Rolling
	}
	return outage
}
