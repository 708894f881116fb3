package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	adminapi "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/replica"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// The invariant of scaling: every member has a pod. So the number of pods rises before members are added, and falls after they are
// removed. It is recorded in the claims before it takes effect; see annotationReplicas.

// podTimeout limits the question to a pod. Its node may be lost.
const podTimeout = 2 * time.Second

// membership decides whether the pods are members of a cluster, and how many there have been so far.
func membership(ctx context.Context, s *scope) (wait, error) {
	set, err := s.statefulSet(ctx)
	if err != nil {
		return wait{}, err
	}
	if set == nil && s.volume != nil {
		set = resource.NotedPods(s.volume)
	}
	if s.replicas = s.recorded; s.replicas == 0 && set != nil && resource.RunsMembers(set) && !s.isOfPredecessor(set) { // all claims are new
		s.replicas = min(replicasOf(set), v1.MaxReplicas)
	}
	s.replicas = max(s.replicas, 1)
	s.awaitsClass = set != nil && s.changesClass(set) && !s.losesVolume()
	s.clustered = s.replicas > 1 || s.wantsPeers(set)
	return wait{}, nil
}

// wantsPeers reports whether a single pod has a peer listener. A broker that has served without one gets it only on request, because
// that restarts the pod, and older images cannot open the data afterwards.
func (s *scope) wantsPeers(running *appsv1.StatefulSet) bool {
	spec := s.broker.Spec
	image := cmp.Or(spec.Image, s.served)
	grows := s.broker.WantedReplicas() > 1 && (image != s.served || image == s.Image || s.served == "") // an older image may not start with peers
	switch {
	case spec.Storage.Ephemeral:
		return false
	case spec.Standalone != nil:
		return !*spec.Standalone
	case running == nil:
		return s.recorded > 0 || s.served == "" || grows
	}
	restarts := replicasOf(running) == 0 || spec.Image != "" && spec.Image != resource.ImageOf(running)
	return resource.RunsMembers(running) || grows && restarts
}

func replicasOf(set *appsv1.StatefulSet) int {
	return int(ptr.Deref(set.Spec.Replicas, 1))
}

// decided returns the broker with the number of pods that its cluster needs now, and with spec.standalone set.
func (s *scope) decided() *v1.MessageBroker {
	b := s.broker.DeepCopy()
	b.Spec.Replicas, b.Spec.Standalone = new(int32(s.replicas)), new(!s.clustered)
	return b
}

// replicas decides how many pods run, and records that.
func replicas(ctx context.Context, s *scope) (wait, error) {
	wanted := s.broker.WantedReplicas()
	switch {
	case wanted == 0:
	case s.clustered && max(wanted, s.replicas) > 1:
		s.resizeCluster(ctx, wanted)
	case wanted > 1:
		s.requireUpgrade("the pod has no peer listener: set spec.standalone to false, or spec.image to a newer version; either restarts the pod once")
		fallthrough
	default:
		s.members = s.describePods(1)
	}
	if !s.clustered {
		return wait{}, nil
	}
	for _, claim := range slices.Backward(s.claims) { // the first claim, which is always read, changes last
		if err := s.annotate(ctx, claim, annotationReplicas, strconv.Itoa(s.replicas)); err != nil {
			return wait{}, err
		}
	}
	return wait{}, nil
}

// resizeCluster takes the wanted number of pods if the cluster allows it.
func (s *scope) resizeCluster(ctx context.Context, wanted int) {
	s.members, s.asked = s.describePods(max(wanted, s.replicas)), true
	s.askPods(ctx)
	if wanted > s.replicas && s.canGrow(ctx) || wanted < s.replicas && s.members[:s.replicas].SettledAt(wanted) {
		s.replicas = wanted
	}
	s.members = s.members[:s.replicas]
}

// canGrow reports whether further pods could join. The first pod must have founded a cluster, with the configuration that the further
// pods get as far as that must be equal.
func (s *scope) canGrow(ctx context.Context) bool {
	switch {
	case !s.finished("spec") || !s.finished(mounted...) || s.awaitsClass || s.volume == nil || s.isOfPredecessor(s.volume):
		return false
	case s.replicas > 1:
		return true
	case !s.members[:1].HasQuorum() || s.members[0].Terminating:
		return false
	case s.pods[0].Annotations[resource.AnnotationConfig] == s.config.Hash():
		return true
	}
	differing, known := s.clusterWideInForce(ctx)
	return known && len(differing) == 0
}

func (s *scope) requireUpgrade(why string) {
	message := fmt.Sprintf("the broker serves with one pod, and cannot get %d: %s", s.broker.WantedReplicas(), why)
	s.hold(&trouble{condition.UpgradeRequired, message, true, refusedEvery})
}

// askPods asks the members' processes about the cluster.
func (s *scope) askPods(ctx context.Context) {
	var asking sync.WaitGroup
	for i := range s.members {
		if pod := s.pods[i]; pod != nil {
			asking.Go(func() { s.ask(ctx, pod, &s.members[i]) }) // ends with podTimeout
		}
	}
	asking.Wait()
}

// ask completes p with the answers of a pod's process. A pod that does not answer gets no view.
func (s *scope) ask(ctx context.Context, pod *corev1.Pod, p *replica.Pod) {
	if c, err := s.Connections.ToPod(ctx, s.broker, pod); err == nil {
		ctx, cancel := context.WithTimeout(ctx, podTimeout)
		defer cancel()
		askProcess(ctx, c, p) //nolint:errcheck // p has the problems
	}
}

func askProcess(ctx context.Context, c *adminapi.Client, p *replica.Pod) error {
	if !p.Ready {
		var unready *adminapi.Error
		if _, err := c.Ready(ctx); errors.As(err, &unready) && unready.Stuck { // other requests may get no answer
			p.Stuck, p.Problems = true, []string{unready.Message}
			return err
		}
	}
	view, err := c.Members(ctx)
	switch {
	case err == nil:
		p.View = &view
	case adminapi.HasStatus(err, http.StatusServiceUnavailable), errors.Is(err, adminapi.ErrGone):
		health, err := c.Alive(ctx)
		p.Waiting = health.Waiting
		return err
	case p.Serves():
		p.Problems = append(p.Problems, "its admin API does not answer: "+err.Error())
	}
	return err
}
