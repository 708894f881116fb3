package broker

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/replica"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// members makes the pods the members of the cluster, restarts outdated ones one at a time, and reports what is missing. The later
// steps run as long as any pod serves.
func members(ctx context.Context, s *scope) (wait, error) {
	s.clear(condition.PodsSpread)
	s.clear(condition.CPURequested)
	if s.set == nil && !s.finished("statefulset") { // the cause is reported already
		return wait{condition.Pending, "there is no StatefulSet", 0}, nil
	}
	unobserved := s.findOutdated()
	s.deferRestarts()
	s.checkSpread()
	s.checkRequests()
	refused := s.sendWish(ctx)
	held, err := s.restartNext(ctx)
	if err != nil {
		return wait{}, err
	}
	if err := s.explainPods(ctx); err != nil {
		return wait{}, err
	}
	if len(s.members) < 2 && !s.losesVolume() {
		if w := s.awaitSinglePod(ctx, unobserved); w.reason != "" {
			return w, nil
		}
	}
	if !s.asked {
		return wait{}, nil
	}
	if p := s.members[0]; len(s.members) == 1 && p.Outdated && p.Deferred && !s.awaitsClass {
		s.hold(&trouble{condition.OutsideWindow, fmt.Sprintf(
			"pod %s must restart before the broker can grow, and no maintenance window is open: wait for one, or remove spec.maintenanceWindows", p.Name), true, refusedEvery})
		return wait{}, nil
	}
	if unobserved {
		s.hold(&trouble{condition.Pending, notObserved, false, waitingEvery})
	}
	state := s.clusterState()
	if left := s.surplus(); state.Ready && left != "" {
		state = condition.Waiting(condition.Scaling, left)
	}
	was := reasonOf(s.broker.Status.Conditions, condition.Ready)
	if state.Reason == condition.Degraded && (was == condition.Rolling || was == condition.Scaling) && !s.members.HasFailure() {
		state.Reason = was // a change lasts until its last pod serves
	}
	state.Message += refused + held
	return s.reportMembers(state)
}

func (s *scope) clusterState() condition.State {
	force := fmt.Sprintf("kubectl turnstone force-new-cluster %s --namespace %s --accept-data-loss --pod", s.broker.Name, s.broker.Namespace)
	return s.members.State(s.broker.WantedReplicas(), force)
}

const notObserved = "the StatefulSet was not reconciled since its last change"

// awaitSinglePod waits until one pod serves with the current template, or until a hibernating broker has none.
func (s *scope) awaitSinglePod(ctx context.Context, unobserved bool) wait {
	w := wait{condition.Pending, s.surplus(), pollInterval} // pods are not watched
	if s.hibernates() {
		if unobserved {
			w.message = notObserved
		}
		if w.message == "" {
			return wait{}
		}
		return w
	}
	switch p := s.members[0]; {
	case unobserved:
		w.message = notObserved
	case !p.Exists || p.Terminating || p.Outdated && !p.Deferred:
		w.message = "0 of 1 pods run the current template"
	case w.message != "":
		w.reason = condition.Scaling
	case !p.Ready:
		w.message = "0 of 1 pods are ready"
	default:
		return wait{}
	}
	if pod := s.pods[0]; pod != nil {
		if restoring := s.restoring(ctx, pod); restoring.reason != "" {
			return restoring
		}
	}
	if p := s.members[0]; len(p.Problems) > 0 {
		w.message += fmt.Sprintf("; pod %s: %s", p.Name, strings.Join(p.Problems, "; "))
	}
	return w
}

// surplus describes the pods that are no members and have yet to end; it is empty if there are none.
func (s *scope) surplus() string {
	var names []string
	for _, p := range s.pods[len(s.members):] {
		if p != nil {
			names = append(names, p.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("waiting for %s to terminate; should a pod's node be lost, delete the node or give it the taint %s",
		strings.Join(names, ", "), corev1.TaintNodeOutOfService)
}

// degradedEvery is how often a cluster is asked while no change is under way, but some of it is missing.
const degradedEvery = 5 * time.Second

// reportMembers keeps the broker from being Ready unless its cluster is. The steps end if no pod can answer the later ones. Those
// go on if no pod has accepted the operator, because they know the remedy.
func (s *scope) reportMembers(state condition.State) (wait, error) {
	if state.Ready {
		return wait{}, nil
	}
	no := &trouble{state.Reason, state.Message, state.Stalled, degradedEvery}
	if state.Reason == condition.Scaling || state.Reason == condition.Rolling {
		no.after = waitingEvery
	}
	s.again(no.after)
	switch {
	case slices.ContainsFunc(s.members, replica.Pod.Serves) && (s.members.HasQuorum() || s.members.View() == nil):
		s.hold(no)
		return wait{}, nil
	case no.stuck:
		return wait{}, &refusal{no.reason, no.message}
	}
	return wait{no.reason, no.message, no.after}, nil
}

func (s *scope) checkSpread() {
	if node, pods := s.members.SharedNode(); node != "" {
		s.note(condition.PodsSpread, metav1.ConditionFalse, condition.SharedNode, fmt.Sprintf(
			"pods %s run on node %s, and fail together: add nodes if there are too few, then evict one of the pods; spec.antiAffinity: Required prevents this", strings.Join(pods, ", "), node))
	}
}

// checkRequests warns of a member that a busy node may starve. It reads the pods, to which a LimitRange may have added a request.
func (s *scope) checkRequests() {
	requestsCPU := func(c corev1.Container) bool { return !c.Resources.Requests.Cpu().IsZero() }
	mayStarve := func(p *corev1.Pod) bool { return p != nil && !slices.ContainsFunc(p.Spec.Containers, requestsCPU) }
	if len(s.members) > 1 && slices.ContainsFunc(s.pods[:len(s.members)], mayStarve) {
		s.note(condition.CPURequested, metav1.ConditionFalse, condition.NoRequest,
			"pods request no CPU, so that a busy node can starve them until the cluster loses its quorum: set spec.resources.requests.cpu")
	}
}

// sendWish tells the cluster its members. It returns a failure as the end of a message; the next reconcile tries again.
func (s *scope) sendWish(ctx context.Context) string {
	wish := s.members.Wish(s.broker.WantedReplicas())
	if wish == nil || s.set == nil || len(wish) > replicasOf(s.set) { // every member has a pod
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	speaker := s.members.Speaker()
	c, err := s.Connections.ToPod(ctx, s.broker, s.pods[speaker])
	if err != nil {
		return "; " + err.Error()
	}
	view, err := c.SetMembers(ctx, wish)
	if err != nil {
		return "; " + err.Error()
	}
	s.members[speaker].View = &view
	s.emitEvent(corev1.EventTypeNormal, condition.Scaling, replica.Change(len(wish)))
	return ""
}

// memberCount returns the number of members as the cluster has them, or else the number of pods that it needs.
func (s *scope) memberCount() int32 {
	if s.members.View() == nil {
		return int32(s.replicas)
	}
	return int32(s.members.Voters())
}

// memberStatus returns the members for the status; nil for a single pod.
func (s *scope) memberStatus() (all []v1.Member) {
	if s.replicas < 2 {
		return nil
	}
	all = make([]v1.Member, s.replicas)
	for i := range all {
		all[i].Name = resource.Pod(s.broker.Name, i)
	}
	for i, p := range s.members { // none during hibernation
		m := s.members.Member(i)
		all[i].Node, all[i].State, all[i].Leads, all[i].Obstacle = p.Node, m.State, int32(len(m.Leads)), condition.Note(s.members.Obstacle(i))
	}
	return all
}

// removedClaims deletes the claims of removed members when their pods have ended, unless the broker keeps its data.
func removedClaims(ctx context.Context, s *scope) (wait, error) {
	set := s.set
	if s.recorded == 0 || s.broker.KeepsData() || set == nil || set.Status.ObservedGeneration < set.Generation ||
		replicasOf(set) > s.replicas || count(s.pods[s.replicas:], exists) > 0 {
		return wait{}, nil
	}
	var removed []*corev1.PersistentVolumeClaim
	for i := s.replicas; i < v1.MaxReplicas; i++ {
		claim, err := s.claimOf(ctx, i)
		if err != nil {
			return wait{}, err
		}
		if n := recordedReplicas(claim); n == 0 || n > i { // there is none, or nothing shows that its member was removed
			break
		}
		removed = append(removed, claim)
	}
	for _, claim := range slices.Backward(removed) { // the search finds the rest after an interruption
		if err := s.Client.Delete(ctx, claim, client.Preconditions{UID: &claim.UID}); client.IgnoreNotFound(err) != nil {
			return wait{}, fmt.Errorf("delete PersistentVolumeClaim %s: %w", claim.Name, err)
		}
	}
	return wait{}, nil
}
