package topology_test

import (
	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

var _ = It("the filter and the action of a Binding reach the broker as arguments", func(ctx SpecContext) {
	b := newBroker(ctx)
	startOperator(nil)
	q := &v1.Queue{ObjectMeta: in(b.namespace, "q"), Spec: v1.QueueSpec{BrokerRef: toBroker}}
	filtered := func(name string, f v1.BindingFilter) *v1.Binding {
		return &v1.Binding{ObjectMeta: in(b.namespace, name), Spec: v1.BindingSpec{BrokerRef: toBroker, Source: "amq.fanout", Destination: "q", Filter: &f}}
	}
	good := filtered("good", v1.BindingFilter{SQL: "n > @n", Parameters: map[string]apiextensionsv1.JSON{"n": {Raw: []byte(`{"double":2}`)}}})
	good.Spec.Action, good.Spec.RuleName = &v1.BindingAction{SQL: "REMOVE n"}, "r"
	bad := filtered("bad", v1.BindingFilter{Selector: "n ="})
	create(ctx, q, good, bad)
	expectReason(ctx, condition.Synced, q, good)
	want := object.BindingSpec{Source: "amq.fanout", DestinationType: object.DestinationQueue, Destination: "q", Arguments: object.Arguments{
		object.FilterSQL: "n > @n", object.FilterParameters: map[string]any{"n": map[string]any{"double": int64(2)}}, object.ActionSQL: "REMOVE n", object.RuleName: "r",
	}}
	Expect(b.has(object.KindBinding, want.Name())).To(ContainSubstring("REMOVE n"))
	expectReason(ctx, condition.Invalid, bad)
	Expect(sentence(ctx, bad)).To(ContainSubstring("position 4"))
})
