package broker

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/replica"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// startTime is how long the name of a new pod may be unknown to the other pods: DNS caches a missing name for up to 30 s.
const startTime = 45 * time.Second

// listPods reads the pods. The status rests on them, and not on the counts of the StatefulSet, which may be missing or new.
func listPods(ctx context.Context, s *scope) (wait, error) {
	var list corev1.PodList
	if err := s.Live.List(ctx, &list, client.InNamespace(s.broker.Namespace), client.MatchingLabels(resource.Selector(s.broker.Name))); err != nil {
		return wait{}, fmt.Errorf("list pods: %w", err)
	}
	s.pods = make([]*corev1.Pod, v1.MaxReplicas)
	for i := range s.pods {
		if at := slices.IndexFunc(list.Items, func(p corev1.Pod) bool { return p.Name == resource.Pod(s.broker.Name, i) }); at >= 0 {
			s.pods[i] = &list.Items[at]
		}
	}
	return wait{}, nil
}

// These predicates take the elements of scope.pods, which may be nil.

func exists(p *corev1.Pod) bool  { return p != nil }
func isAlive(p *corev1.Pod) bool { return p != nil && p.DeletionTimestamp.IsZero() }
func runs(p *corev1.Pod) bool    { return p != nil && (resource.Runs(p) || resource.IsReady(p)) }
func serves(p *corev1.Pod) bool  { return isAlive(p) && resource.IsReady(p) }

func count(pods []*corev1.Pod, matches func(*corev1.Pod) bool) (n int) {
	for _, p := range pods {
		if matches(p) {
			n++
		}
	}
	return n
}

// describePods returns what Kubernetes knows of the first pods.
func (s *scope) describePods(n int) replica.Pods {
	all := make(replica.Pods, n)
	for i, pod := range s.pods[:n] {
		p := &all[i]
		p.Name = resource.Pod(s.broker.Name, i)
		p.Address = resource.PeerAddress(s.broker, p.Name)
		if i < len(s.claims) {
			p.LosesVolume, p.Misplaced = isDeleted(s.claims[i]), n > 1 && s.mustMove(s.claims[i])
		}
		if pod != nil {
			p.Exists, p.Ready, p.Terminating = true, resource.IsReady(pod), !pod.DeletionTimestamp.IsZero()
			p.Node, p.Problems = pod.Spec.NodeName, resource.Problems(pod)
			p.Starting = s.now.Sub(pod.CreationTimestamp.Time) < startTime
		}
	}
	return all
}

// explainPods adds the causes that only events have: why a pod cannot be created, or why its claim gets no volume.
func (s *scope) explainPods(ctx context.Context) error {
	var refusals []string
	if slices.ContainsFunc(s.members, func(p replica.Pod) bool { return !p.Exists }) && s.set != nil {
		var err error
		if refusals, err = s.eventsOf(ctx, s.set.UID, "FailedCreate"); err != nil {
			return err
		}
	}
	for i := range s.members {
		p := &s.members[i]
		if at := slices.IndexFunc(refusals, func(why string) bool { return strings.Contains(why, p.Name) }); at >= 0 && !p.Exists {
			outlived := strings.Contains(refusals[at], "is being deleted") && !p.LosesVolume // the event is about an earlier claim
			if !outlived {
				p.Problems = []string{"it cannot be created: " + refusals[at]}
			}
		}
		if i < len(s.claims) && isUnbound(s.claims[i]) && !p.Ready {
			why, err := s.explainClaim(ctx, s.claims[i])
			if err != nil {
				return err
			}
			p.Problems = append(p.Problems, why)
		}
		if line := s.lastWords(ctx, s.pods[i]); line != "" {
			p.Problems = append(slices.Clip(p.Problems), "its last line was: "+line)
		}
	}
	return nil
}

// lastWords returns the last line that a broker has logged before it failed; empty if it has not failed. A termination message would have
// that line too, but asking for one changes the template, and so would restart every pod.
func (s *scope) lastWords(ctx context.Context, pod *corev1.Pod) string {
	if pod == nil || s.Logs == nil || !resource.HasFailed(pod) {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, podTimeout)
	defer cancel()
	line, _ := s.Logs(ctx, client.ObjectKeyFromObject(pod), resource.BrokerContainer) // the other problems are reported without it
	return line
}

// eventsOf returns the messages of an object's events, the newest first. An empty reason selects all events.
func (s *scope) eventsOf(ctx context.Context, object types.UID, reason string) (messages []string, err error) {
	fields := client.MatchingFields{"involvedObject.uid": string(object)}
	if reason != "" {
		fields["reason"] = reason
	}
	var list corev1.EventList
	if err := s.Live.List(ctx, &list, client.InNamespace(s.broker.Namespace), fields); err != nil {
		return nil, fmt.Errorf("list events: %w", err)
	}
	slices.SortStableFunc(list.Items, func(a, b corev1.Event) int { return resource.LastSeen(b).Compare(resource.LastSeen(a)) })
	for _, e := range list.Items {
		messages = append(messages, trimmed(e.Message))
	}
	return messages, nil
}
