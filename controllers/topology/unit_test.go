package topology_test

import (
	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

var _ = It("sizes and durations in definitions and arguments reach the broker as numbers", func(ctx SpecContext) {
	b := newBroker(ctx)
	startOperator(nil)
	text := func(s string) apiextensionsv1.JSON { return apiextensionsv1.JSON{Raw: []byte(`"` + s + `"`)} }
	good, bad := newPolicy(b.namespace, "good", "", "5"), newPolicy(b.namespace, "bad", "", "5")
	good.Spec.Definition["message-ttl"], good.Spec.Definition["max-length-bytes"], bad.Spec.Definition["max-length-bytes"] = text("7d"), text("1Gi"), text("500m")
	q := &v1.Queue{ObjectMeta: in(b.namespace, "q"), Spec: v1.QueueSpec{BrokerRef: toBroker}}
	q.Spec.Arguments = map[string]apiextensionsv1.JSON{"x-consumer-timeout": text("1h30m")}
	create(ctx, good, bad, q)
	expectReason(ctx, condition.Synced, good, q)
	Expect(b.has(object.KindPolicy, "good")).To(And(ContainSubstring("604800000"), ContainSubstring("1073741824")))
	Expect(b.has(object.KindQueue, "q")).To(ContainSubstring("5400000"))
	expectReason(ctx, condition.Invalid, bad)
	Expect(sentence(ctx, bad)).To(ContainSubstring(`max-length-bytes: "500m" is not a size in whole bytes, such as 512Mi or 1Gi`))
})
