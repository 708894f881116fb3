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
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/turnstone-mq/turnstone/api/v1alpha1"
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
		s.replicas = replicasOf(set)
	}
	s.replicas = max(s.replicas, 1)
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
	if set.Spec.Replicas == nil {
		return 1
	}
	return int(*set.Spec.Replicas)
}

// decided returns the broker with the number of pods that its cluster needs now, and with spec.standalone set.
func (s *scope) decided() *v1alpha1.MessageBroker {
	b := s.broker.DeepCopy()
	b.Spec.Replicas, b.Spec.Standalone = new(int32(s.replicas)), new(!s.clustered)
	return b
}

// replicas decides how many pods run, and records that.
func replicas(ctx context.Context, s *scope) (wait, error) {
	wanted := s.broker.WantedReplicas()
	if !s.clustered {
		if wanted > 1 {
			s.requireUpgrade("the pod has no peer listener: set spec.standalone to false, or spec.image to a newer version; either restarts the pod once")
		}
		return wait{}, nil
	}
	if wanted > 0 && max(wanted, s.replicas) > 1 {
		if err := s.scale(ctx, wanted); err != nil {
			return wait{}, err
		}
	}
	for _, claim := range slices.Backward(s.claims) { // the first claim, which is always read, changes last
		if err := s.annotate(ctx, claim, annotationReplicas, strconv.Itoa(s.replicas)); err != nil {
			return wait{}, err
		}
	}
	return wait{}, nil
}

// scale takes the wanted number of pods if the cluster allows it. The first pod must have founded a cluster before others start.
func (s *scope) scale(ctx context.Context, wanted int) error {
	failures, err := s.observePods(ctx, max(wanted, s.replicas))
	if err != nil {
		return err
	}
	present := s.members[:s.replicas]
	founded := s.volume != nil && !s.isOfPredecessor(s.volume) && (s.replicas > 1 || present.HasQuorum() && !present[0].Terminating)
	switch {
	case s.replicas == 1 && hasStatus(failures[0], http.StatusNotFound):
		s.requireUpgrade("its image does not support clusters: set spec.image to a newer version")
		s.members = nil
		return nil
	case wanted > s.replicas && founded, wanted < s.replicas && present.SettledAt(wanted):
		s.replicas = wanted
	}
	s.members = s.members[:s.replicas]
	return nil
}

func (s *scope) requireUpgrade(why string) {
	message := fmt.Sprintf("the broker serves with one pod, and cannot get %d: %s", s.broker.WantedReplicas(), why)
	s.hold(&trouble{condition.UpgradeRequired, message, true, refusedEvery})
}

// observePods reads the first pods, and asks their processes about the cluster. It returns why each has not answered.
func (s *scope) observePods(ctx context.Context, n int) (failures []error, err error) {
	var list corev1.PodList
	if err := s.Live.List(ctx, &list, client.InNamespace(s.broker.Namespace), client.MatchingLabels(resource.Selector(s.broker.Name))); err != nil {
		return nil, fmt.Errorf("list pods: %w", err)
	}
	s.members, s.running = make(replica.Pods, n), make([]*corev1.Pod, n)
	failures = make([]error, n)
	var asking sync.WaitGroup
	for i := range s.members {
		p := &s.members[i]
		p.Name = resource.Pod(s.broker.Name, i)
		p.Address, p.LosesVolume = resource.PeerAddress(s.broker, p.Name), i < len(s.claims) && isDeleted(s.claims[i])
		if at := slices.IndexFunc(list.Items, func(o corev1.Pod) bool { return o.Name == p.Name }); at >= 0 {
			pod := &list.Items[at]
			s.running[i] = pod
			p.Exists, p.Ready, p.Terminating = true, resource.IsReady(pod), !pod.DeletionTimestamp.IsZero()
			p.Node, p.Problems = pod.Spec.NodeName, resource.Problems(pod)
			asking.Go(func() { failures[i] = s.ask(ctx, pod, p) }) // ends with podTimeout
		}
	}
	asking.Wait()
	return failures, nil
}

// ask completes p with the answers of a pod's process.
func (s *scope) ask(ctx context.Context, pod *corev1.Pod, p *replica.Pod) error {
	c, err := s.Connections.ToPod(ctx, s.broker, pod)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, podTimeout)
	defer cancel()
	return askProcess(ctx, c, p)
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
	case hasStatus(err, http.StatusServiceUnavailable), errors.Is(err, adminapi.ErrGone):
		health, err := c.Alive(ctx)
		p.Waiting = health.Waiting
		return err
	case p.Serves():
		p.Problems = append(p.Problems, "its admin API does not answer: "+err.Error())
	}
	return err
}

func hasStatus(err error, status int) bool {
	var answer *adminapi.Error
	return errors.As(err, &answer) && answer.Status == status
}
