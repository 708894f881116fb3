package topology_test

import (
	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

var _ = Describe("a Permission with userRef", func() {
	DescribeTable("is not given to a user of another owner", func(ctx SpecContext, password *v1.PasswordReference, want string) {
		b := newBroker(ctx)
		b.apply(ctx, "another", object.KindUser, "", "app", object.UserSpec{Password: "theirs"}, "")
		u := &v1.User{ObjectMeta: in(b.namespace, "app"), Spec: v1.UserSpec{BrokerRef: toBroker, PasswordSecretRef: password}}
		p := &v1.Permission{ObjectMeta: in(b.namespace, "app"), Spec: v1.PermissionSpec{BrokerRef: toBroker, UserRef: &v1.LocalReference{Name: "app"}, Read: ".*"}}
		create(ctx, u, p)
		startOperator(nil)
		expectReason(ctx, want, u)
		expectReason(ctx, condition.Missing, p)
		Expect(b.has(object.KindPermission, "app")).To(Equal("nothing"))
	},
		Entry("when it is created together with its User", nil, condition.ResourceConflict),
		Entry("while its User waits for a Secret", &v1.PasswordReference{Name: "late"}, condition.SecretNotFound),
	)

	It("follows when its User gets its Secret", func(ctx SpecContext) {
		b := newBroker(ctx)
		u := &v1.User{ObjectMeta: in(b.namespace, "app"), Spec: v1.UserSpec{BrokerRef: toBroker, PasswordSecretRef: &v1.PasswordReference{Name: "late"}}}
		p := &v1.Permission{ObjectMeta: in(b.namespace, "app"), Spec: v1.PermissionSpec{BrokerRef: toBroker, UserRef: &v1.LocalReference{Name: "app"}, Read: ".*"}}
		create(ctx, u, p)
		startOperator(nil)
		expectReason(ctx, condition.Missing, p)
		b.secret(ctx, "late", map[string]string{"password": "ours"})
		expectReason(ctx, condition.Synced, u, p)
	})
})
