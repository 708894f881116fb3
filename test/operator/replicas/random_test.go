package replicas_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/resource"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

var (
	firstSeed = flag.Uint64("replicas.seed", seed.First(), "the seed of the first random sequence")
	seeds     = flag.Uint64("replicas.seeds", 8, "the number of random sequences")
)

const (
	sequenceSteps = 6
	// maxPause is the longest time that a step gets before the next one interrupts it.
	maxPause = 6 * time.Second
)

// A sequence is a broker that is changed at random. The seed decides its steps, but not their timing.
type sequence struct {
	*cluster
	random *rand.Rand
	images int
	moves  bool // the storage class was changed
}

// The transport of the operator checks its deletions of pods and claims all the time; see callKubernetes.
func TestRandomSequences(t *testing.T) {
	t.Parallel()
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			s := &sequence{cluster: newCluster(t), random: rand.New(rand.NewPCG(seed, 0))}
			s.run()
		})
	}
}

func pick[T any](s *sequence, of ...T) T { return of[s.random.IntN(len(of))] }

func (s *sequence) run() {
	s.start(specOf(pick[int32](s, 1, 3, 3), pick(s, v1.DeletionRetain, v1.DeletionDelete)))
	for range sequenceSteps {
		s.faults.arm(s.random.Uint64())
		pick(s, s.rescale, s.rescale, s.rescale, s.upgrade, s.upgrade, s.deletePod, s.deleteObject, s.deleteObject, s.deleteClaim,
			s.recreate, s.startOperator)()
		s.Consistently(s.clusterIDs, time.Duration(s.random.Int64N(int64(maxPause)))).Should(HaveLen(1))
	}
	s.wake()
	s.expectIntact()
	if b := s.broker(); !b.KeepsData() {
		s.Eventually(s.claims).Should(HaveLen(b.WantedReplicas()))
	}
	s.faults.mu.Lock()
	defer s.faults.mu.Unlock()
	s.t.Logf("%d calls failed", s.faults.count)
}

func (s *sequence) rescale() { s.scale(pick(s, 0, 1, 1, 3, 3, 5)) }

// wake ends a hibernation, and removes what keeps a broker from becoming Ready.
func (s *sequence) wake() {
	b, replicas := s.broker(), pick(s, 1, 3)
	switch {
	case s.moves && b.WantedReplicas() < 3:
		s.scale(3)
	case b.Hibernates():
		s.scale(replicas)
	}
	s.change(`{"configuration": {"additional": null}}`)
	if b.Spec.Image == brokenImage {
		s.change(`{"image": null}`)
	}
}

func (s *sequence) upgrade() {
	s.images++
	switch s.random.IntN(6) {
	case 2:
		s.change(`{"configuration": {"additional": {"limitz": 1}}}`)
	case 3:
		s.moves = true
		s.change(`{"storage": {"storageClassName": "class-%d"}}`, s.images)
	case 0:
		s.change(`{"image": %q}`, brokenImage)
	case 1:
		s.change(`{"configuration": {"mqtt": {"exchange": "mqtt-%d"}}}`, s.images)
	default:
		s.change(`{"image": "broker:1.%d"}`, s.images)
	}
}

func (s *sequence) deletePod() { s.delete(s.pod(pick(s, 0, 0, 1, 2, 4))) }

func (s *sequence) deleteObject() {
	name := s.key.Name
	secret := func(name string) client.Object { return named(s.cluster, &corev1.Secret{}, name) }
	s.delete(pick(s,
		secret(resource.AdminSecret(name)), secret(resource.DefaultUserSecret(name)), secret(resource.AuthoritySecret(name)),
		secret(resource.ServerSecret(name)), secret(resource.PeersName(name)),
		client.Object(named(s.cluster, &corev1.ConfigMap{}, name)), client.Object(named(s.cluster, &policyv1.PodDisruptionBudget{}, name)),
		client.Object(named(s.cluster, &corev1.Service{}, name)), client.Object(named(s.cluster, &corev1.Service{}, resource.NodesService(name))),
		client.Object(named(s.cluster, &appsv1.StatefulSet{}, name)), client.Object(named(s.cluster, &appsv1.StatefulSet{}, name)),
	))
}

// deleteClaim loses one volume of a cluster that can spare it.
func (s *sequence) deleteClaim() {
	if s.wake(); s.broker().WantedReplicas() == 1 {
		s.scale(3)
	}
	s.awaitReady()
	ordinal := pick(s, 0, 0, 1, 2)
	s.delete(s.claim(ordinal))
	if pick(s, true, false) {
		s.delete(s.pod(ordinal))
	}
}

// recreate deletes the MessageBroker with its data retained, and creates it again at once.
func (s *sequence) recreate() {
	policy := s.broker().Spec.Storage.DeletionPolicy
	s.change(`{"storage": {"deletionPolicy": %q}}`, v1.DeletionRetain)
	spec := s.deleteBroker()
	spec.Storage.DeletionPolicy = policy
	if spec.Configuration != nil { // without its ConfigMap, the broker has no former configuration
		spec.Configuration.Additional = nil
	}
	s.create(spec)
}
