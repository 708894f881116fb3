package topology_test

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/brokertest"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/subscription"
	"github.com/turnstone-mq/turnstone/controllers/topology"
	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
)

var (
	sequences     = flag.Uint64("sequence.seeds", 8, "how many random sequences of edits are tried; the long tier tries 200")
	firstSequence = flag.Uint64("sequence.seed", seed.First(), "the first of them")
)

// editable has a spec for each kind. NAME is the object's name, and EDIT a digit that differs between its versions.
var editable = map[string]string{
	"VirtualHost":          `{description: vEDIT}`,
	"User":                 `{description: vEDIT}`,
	"Permission":           `{user: anchor-NAME, read: ^EDIT}`,
	"Role":                 `{users: [anchor-NAME], read: ^EDIT}`,
	"TopicPolicy":          `{filter: t/EDIT, maxQoS: 1}`,
	"Policy":               `{pattern: ^pEDIT, definition: {max-length: 1EDIT}}`,
	"OperatorPolicy":       `{pattern: ^pEDIT, definition: {max-length: 1EDIT}}`,
	"Exchange":             `{type: topic}`,
	"Queue":                `{maxLength: 1EDIT}`,
	"Binding":              `{source: amq.topic, destination: anchor, routingKey: NAME.EDIT, filter: {sql: a = EDIT}}`,
	"Link":                 `{user: anchor-NAME, source: {queue: from-NAME}, target: {queue: to-EDIT}}`,
	"Rule":                 `{user: anchor-NAME, sql: 'SELECT * FROM "t/EDIT"', actions: [{republish: {topic: out}}]}`,
	"DevicePolicy":         `{statements: [{actions: [connect], resources: [rEDIT]}]}`,
	"DeviceGroup":          `{description: vEDIT}`,
	"Device":               `{attributes: {version: vEDIT}}`,
	"ProvisioningTemplate": `{vhost: things, body: '{"Resources": {"thing": {"Type": "AWS::IoT::Thing", "Properties": {"ThingName": "tEDIT"}}, "certificate": {"Type": "AWS::IoT::Certificate", "Properties": {"CertificateId": {"Ref": "AWS::IoT::Certificate::Id"}, "Status": "Active"}}}}'}`,
	"Ban":                  `{target: {clientID: NAME-EDIT}}`,
	"Subscription":         `{topic: anchor, maxLength: 1EDIT, rules: [{name: rEDIT}, {name: always, filter: {sql: a = EDIT}}]}`,
}

// Objects with the name retained have the policy Retain.
const retainedName = "retained"

var editedNames = []string{"one", "two", retainedName}

var _ = Describe("Random edits, deletions, hibernations and restores", func() {
	It("cover every kind", func() {
		kinds := []string{"Subscription"}
		for _, k := range object.Kinds {
			kinds = append(kinds, string(k))
		}
		Expect(slices.Collect(maps.Keys(editable))).To(ConsistOf(kinds))
	})

	It("leave the broker with what is declared or retained", Label("long"), func(ctx SpecContext) {
		const atOnce = 4
		next := make(chan uint64)
		var workers sync.WaitGroup
		for range atOnce {
			workers.Go(func() { // ends when next is closed
				for seed := range next {
					runSequence(ctx, seed)
				}
			})
		}
		for seed := *firstSequence; seed < *firstSequence+*sequences && !CurrentSpecReport().Failed(); seed++ {
			next <- seed
		}
		close(next)
		workers.Wait()
	}, SpecTimeout(time.Hour))
})

// A sequence is one random history of a namespace with a broker.
type sequence struct {
	ctx      context.Context
	g        Gomega
	rand     *rand.Rand
	broker   *broker
	operator *operator
	asleep   bool
	backup   *vfs.Memory
	git      map[string]*unstructured.Unstructured // by kind and name
	// mayStay are the resources that objects with the policy Retain have ever declared, and mustStay those that they have left.
	mayStay  map[object.Key]bool
	mustStay map[string][]object.Object
	steps    []string
}

func runSequence(ctx context.Context, seed uint64) {
	defer GinkgoRecover()
	s := &sequence{
		ctx: ctx, rand: rand.New(rand.NewPCG(seed, 2)), broker: makeBroker(ctx),
		git: map[string]*unstructured.Unstructured{}, mayStay: map[object.Key]bool{}, mustStay: map[string][]object.Object{},
	}
	s.g = NewGomega(func(text string, _ ...int) {
		Fail(fmt.Sprintf("-args -sequence.seed %d -sequence.seeds 1: %s\nafter %s", seed, text, strings.Join(s.steps, "; ")))
	})
	defer s.broker.stop()
	s.broker.reportsReady(ctx)
	s.broker.apply(ctx, "", object.KindQueue, "/", "anchor", object.QueueSpec{Durable: true}, "")
	s.broker.apply(ctx, "", object.KindExchange, "/", "anchor", object.ExchangeSpec{Type: "fanout", Durable: true}, "")
	s.broker.apply(ctx, "", object.KindVirtualHost, "", brokertest.FleetHost, object.VirtualHostSpec{}, "")
	for _, name := range editedNames {
		s.broker.apply(ctx, "", object.KindUser, "", "anchor-"+name, object.UserSpec{NoPassword: true}, "")
	}
	s.startOperator()
	defer func() { s.operator.stop() }()
	kinds := slices.Sorted(maps.Keys(editable))
	s.rand.Shuffle(len(kinds), func(i, j int) { kinds[i], kinds[j] = kinds[j], kinds[i] })
	for range 40 {
		s.step(kinds[s.rand.IntN(4)], editedNames[s.rand.IntN(len(editedNames))]) // few kinds, so that objects are changed again
	}
	s.converge()
}

func (s *sequence) startOperator() {
	s.operator = serving{namespace: s.broker.namespace, releaseAfter: 2 * time.Second, subscriptions: true}.start()
}

func (s *sequence) note(words ...string) { s.steps = append(s.steps, strings.Join(words, " ")) }

func (s *sequence) step(kind, name string) {
	switch n := s.rand.IntN(20); {
	case n < 10:
		s.apply(kind, name)
	case n < 14:
		s.delete(kind, name)
	case n < 16:
		s.converge()
	case n == 16 && !s.asleep:
		s.note("hibernate and back up")
		s.broker.hibernate(s.ctx)
		s.asleep, s.backup = true, s.broker.backup()
	case n == 17 && s.backup != nil:
		s.note("restore")
		s.broker.stop()
		s.broker.disk = copyOf(s.backup)
		s.broker.wake(s.ctx)
		s.asleep = false
		clear(s.mustStay)
	case n == 18:
		s.note("restart the operator")
		s.operator.stop()
		s.startOperator()
	}
}

func (s *sequence) apply(kind, name string) {
	edit := fmt.Sprint(s.rand.IntN(3))
	s.note("apply", kind, name, edit)
	var spec map[string]any
	s.g.Expect(yaml.Unmarshal([]byte(strings.NewReplacer("NAME", name, "EDIT", edit).Replace(editable[kind])), &spec)).To(Succeed())
	spec["brokerRef"] = map[string]any{"name": s.broker.name}
	if name == retainedName {
		spec["deletionPolicy"] = "Retain"
	} else if s.rand.IntN(2) == 0 {
		spec["deletionPolicy"] = "Delete"
	}
	o := &unstructured.Unstructured{Object: map[string]any{"spec": spec}}
	o.SetGroupVersionKind(v1.GroupVersion.WithKind(kind))
	o.SetNamespace(s.broker.namespace)
	o.SetName(name)
	if s.git[kind+name] == nil {
		s.g.Eventually(s.isGone, time.Minute, 20*time.Millisecond).WithArguments(o).Should(BeTrue(), "%s %s is not deleted", kind, name)
	}
	s.g.Expect(api.Apply(s.ctx, client.ApplyConfigurationFromUnstructured(o), client.FieldOwner("git"))).To(Succeed())
	s.git[kind+name] = o
	delete(s.mustStay, kind+name)
	for _, r := range s.resourcesOf(o) {
		s.mayStay[r.Key] = s.mayStay[r.Key] || name == retainedName
	}
}

func (s *sequence) isGone(o *unstructured.Unstructured) bool {
	return apierrors.IsNotFound(api.Get(s.ctx, client.ObjectKeyFromObject(o), o.DeepCopy()))
}

func (s *sequence) delete(kind, name string) {
	o := s.git[kind+name]
	if o == nil {
		return
	}
	if name == retainedName && !s.asleep {
		s.converge()
		s.mustStay[kind+name] = s.resourcesOf(o)
	}
	s.note("delete", kind, name)
	s.g.Expect(api.Delete(s.ctx, o)).To(Succeed())
	delete(s.git, kind+name)
}

// resourcesOf returns what an object declares.
func (s *sequence) resourcesOf(o *unstructured.Unstructured) (resources []object.Object) {
	typed, err := all.New(o.GroupVersionKind())
	s.g.Expect(err).NotTo(HaveOccurred())
	text, err := o.MarshalJSON()
	s.g.Expect(err).NotTo(HaveOccurred())
	s.g.Expect(json.Unmarshal(text, typed)).To(Succeed())
	var parts []v1.Topology
	if sub, ok := typed.(*v1.Subscription); ok {
		parts = subscription.Parts(sub)
	} else {
		parts = append(parts, typed.(v1.Topology))
	}
	for _, part := range parts {
		r, err := topology.Translate(part, nil)
		s.g.Expect(err).NotTo(HaveOccurred())
		resources = append(resources, r)
	}
	return resources
}

// converge wakes the broker, and waits until it has what is declared or retained, and all objects say so.
func (s *sequence) converge() {
	s.note("converge")
	if s.asleep {
		s.broker.wake(s.ctx)
		s.asleep = false
	}
	wanted := slices.Concat(slices.Collect(maps.Values(s.mustStay))...)
	for _, o := range s.git {
		wanted = append(wanted, s.resourcesOf(o)...)
	}
	s.g.Eventually(func() []string { return append(s.differences(wanted), s.unready()...) }, time.Minute, 50*time.Millisecond).Should(BeEmpty())
}

func (s *sequence) differences(wanted []object.Object) (differences []string) {
	has := map[object.Key]object.Object{}
	for _, kind := range object.Kinds {
		for _, o := range s.broker.node.Objects(kind) {
			if o.Owner == topology.DefaultOwner {
				has[o.Key] = o
			}
		}
	}
	for _, w := range wanted {
		if fields, err := object.Differences(has[w.Key], w); err != nil || len(fields) > 0 || has[w.Key].Owner == "" {
			differences = append(differences, fmt.Sprint(w.Key, " differs or is missing: ", fields, err))
		}
		delete(has, w.Key)
	}
	for key, o := range has {
		if !s.mayStay[key] {
			differences = append(differences, fmt.Sprint(key, " is left of ", o.Ref))
		}
	}
	return differences
}

func (s *sequence) unready() (names []string) {
	for name, o := range s.git {
		fresh := o.DeepCopy()
		s.g.Expect(api.Get(s.ctx, client.ObjectKeyFromObject(o), fresh)).To(Succeed())
		var status v1.TopologyStatus
		text, err := json.Marshal(fresh.Object["status"])
		s.g.Expect(err).NotTo(HaveOccurred())
		s.g.Expect(json.Unmarshal(text, &status)).To(Succeed())
		if status.ObservedGeneration != fresh.GetGeneration() || !condition.IsReady(status.Conditions) {
			names = append(names, fmt.Sprint(name, " is not Ready: ", status.Conditions))
		}
	}
	return names
}
