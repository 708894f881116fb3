package broker

import (
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	adminapi "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// trackProgress records when a broker that waits has last advanced. It returns a message if that is longer ago than the deadline. Only
// a new low of the remaining work counts, so a pod that crashes again and again does not put the deadline off.
func (s *scope) trackProgress(st *v1.MessageBrokerStatus) (overdue string) {
	if s.state.Ready || s.state.Stalled {
		st.Progress = nil
		return ""
	}
	remaining, known := s.remaining()
	if p := st.Progress; p == nil || st.ObservedGeneration != s.broker.Generation || known && remaining < p.Remaining || s.copies(st) {
		st.Progress = &v1.Progress{Time: metav1.NewTime(s.now).Rfc3339Copy(), Remaining: remaining}
	}
	if left := st.Progress.Time.Add(s.broker.ProgressDeadline()).Sub(s.now); left > 0 {
		s.again(left)
		return ""
	}
	return fmt.Sprintf("no progress since %s: %s: %s", st.Progress.Time.UTC().Format(time.RFC3339), s.state.Reason, s.state.Message)
}

// remaining counts the pods that have yet to start, restart or end. While it is not known which pods are outdated, it returns the
// most that a change can need.
func (s *scope) remaining() (n int32, known bool) {
	const stepsPerPod = 3 // it starts, restarts and moves
	if !s.finished("scale") || s.set == nil || s.set.Status.ObservedGeneration < s.set.Generation || !s.set.DeletionTimestamp.IsZero() {
		return stepsPerPod * v1.MaxReplicas, false
	}
	wanted := s.broker.WantedReplicas()
	return int32(s.members.Remaining() + max(0, wanted-len(s.members)) + count(s.pods[wanted:], exists)), true
}

// copies reports whether a restore or a new member has got further with its data, which can take longer than any deadline. The
// message of Ready tells how far each is.
func (s *scope) copies(st *v1.MessageBrokerStatus) bool {
	copying := false
	for i := range s.members {
		m := s.members.Member(i)
		if s.pods[i] != nil && len(resource.Problems(s.pods[i])) == 0 { // a container that has failed begins again
			copying = copying || s.state.Reason == condition.Restoring || m.State == adminapi.MemberCopying && m.Responds
		}
	}
	ready := meta.FindStatusCondition(st.Conditions, condition.Ready)
	return copying && ready != nil && ready.Message != condition.Message(s.state.Message)
}
