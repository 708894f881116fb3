package topology_test

import (
	"context"
	"encoding/json"
	"net/http"
	"path"
	"slices"
	"sync/atomic"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/topology"
)

// snapshot returns a copy of the data of a broker, which it restarts for that.
func (b *broker) snapshot() *vfs.Memory {
	b.stop()
	defer b.start()
	return b.backup()
}

// restore replaces the data of a broker as the manual does.
func (b *broker) restore(ctx context.Context, backup *vfs.Memory) {
	b.hibernate(ctx)
	b.disk = backup
	b.wake(ctx)
}

var _ = Describe("A credential that has ended", func() {
	var (
		b        *broker
		serves   serving
		operator *operator
		user     *v1.User
	)
	stored := func() object.Object {
		users := b.node.Objects(object.KindUser)
		return users[slices.IndexFunc(users, func(o object.Object) bool { return o.Name == "shop" })]
	}
	login := func(g Gomega) object.UserSpec {
		spec, err := object.Decode[object.UserSpec](stored())
		g.Expect(err).NotTo(HaveOccurred())
		return spec
	}
	// giveKey stores an access key as for a User with spec.accessKey, or else as the command line does.
	giveKey := func(ctx context.Context, isDeclared bool) {
		o := stored()
		if isDeclared {
			o.Ref += " with accessKey"
		}
		var err error
		o.Spec, err = json.Marshal(object.UserSpec{SealedKeys: object.SealedKeys{Primary: "sealed"}})
		Expect(err).NotTo(HaveOccurred())
		Expect(b.node.Apply(ctx, topology.DefaultOwner, object.Change{Object: o})).To(ConsistOf(HaveField("Outcome", object.Updated)))
	}
	declarePump := func(ctx context.Context) *v1.Device {
		policy := &v1.DevicePolicy{ObjectMeta: in(b.namespace, "all"), Spec: v1.DevicePolicySpec{BrokerRef: toBroker}}
		policy.Spec.Statements = []v1.DeviceStatement{{Actions: []string{"connect"}, Resources: []string{"*"}}}
		pump := &v1.Device{ObjectMeta: in(b.namespace, "pump"), Spec: v1.DeviceSpec{BrokerRef: toBroker, Policies: []string{"all"}}}
		create(ctx, policy, pump)
		expectReason(ctx, condition.Synced, pump)
		return pump
	}
	expectOnlyAnotherPassword := func(former object.UserSpec) {
		GinkgoHelper()
		Eventually(login, waitTimeout).Should(HaveField("PasswordHash", Not(Equal(former.PasswordHash))))
		Expect(login(Default)).To(And(HaveField("Previous", BeNil()), HaveField("SealedKeys", BeZero())))
	}
	BeforeEach(func(ctx SpecContext) {
		b = newBroker(ctx)
		b.reportsReady(ctx)
		serves = serving{namespace: b.namespace, releaseAfter: time.Hour}
		operator = serves.start()
		user = &v1.User{ObjectMeta: in(b.namespace, "shop"), Spec: v1.UserSpec{BrokerRef: toBroker}}
		createAndExpect(ctx, condition.Synced, user)
	})

	DescribeTable("does not come back with a restore", func(ctx SpecContext, restartsOperator, isVolumeSnapshot bool) {
		declarePump(ctx)
		token := func() string { return string(secretIn(ctx, b.namespace, topology.DeviceSecret("pump")).Data["token"]) }
		admit := func() (string, error) { return b.node.AdmitDevice(ctx, "/", token()) }
		operator.stop()
		giveKey(ctx, true)
		former, formerToken, backup := login(Default), token(), b.snapshot()
		operator = serves.start()
		patch(ctx, user, `{"spec":{"passwordRevision":1}}`)
		patch(ctx, secretIn(ctx, b.namespace, topology.DeviceSecret("pump")), `{"data":{"token":null}}`)
		expectReason(ctx, condition.Synced, user)
		Eventually(token, waitTimeout).ShouldNot(BeElementOf("", formerToken))
		Eventually(admit, waitTimeout).Should(Equal("pump"))
		Expect(login(Default).Previous).NotTo(BeNil(), "a rotation has an overlap")

		if isVolumeSnapshot {
			b.incarnations[backup] = b.incarnations[b.disk]
		}
		if restartsOperator {
			operator.stop()
		}
		b.restore(ctx, backup)
		if restartsOperator {
			serves.start()
		}
		expectOnlyAnotherPassword(former)
		Eventually(admit, waitTimeout).Should(Equal("pump"))
		Expect(b.node.AdmitDevice(ctx, "/", formerToken)).Error().To(HaveOccurred())
	},
		Entry("of a backup while the operator runs", false, false),
		Entry("of a backup while the operator is away", true, false),
		Entry("of a volume snapshot while the operator runs", false, true),
		Entry("of a volume snapshot while the operator is away", true, true),
	)

	It("is not a key that was set in the broker", func(ctx SpecContext) {
		giveKey(ctx, false)
		b.restore(ctx, b.snapshot())
		Eventually(func(g Gomega) string {
			g.Expect(api.Get(ctx, client.ObjectKeyFromObject(user), user)).To(Succeed())
			return user.Status.Applied.Incarnation
		}, waitTimeout).Should(Equal(b.node.Incarnation()))
		Expect(login(Default).SealedKeys.Primary).To(Equal("sealed"))
	})

	It("has no overlap left once the User says so", func(ctx SpecContext) {
		patchAndExpect(ctx, condition.Synced, user, `{"spec":{"passwordRevision":1}}`)
		Expect(login(Default).Previous).NotTo(BeNil())
		patchAndExpect(ctx, condition.Synced, user, `{"spec":{"rotationOverlap":"0s"}}`)
		Expect(login(Default).Previous).To(BeNil())
	})

	Describe("while the Secret of the password is missing", func() {
		var former object.UserSpec
		var backup *vfs.Memory
		BeforeEach(func(ctx SpecContext) {
			former, backup = login(Default), b.snapshot()
			b.secret(ctx, "given", map[string]string{"password": "given"})
			patchAndExpect(ctx, condition.Synced, user, `{"spec":{"passwordSecretRef":{"name":"given"},"tags":["monitoring"]}}`)
			Expect(api.Delete(ctx, secretIn(ctx, b.namespace, "given"))).To(Succeed())
			expectReason(ctx, condition.SecretNotFound, user)
		})

		It("is disabled as the User says", func(ctx SpecContext) {
			patch(ctx, user, `{"spec":{"disabled":true,"tags":null}}`)
			Eventually(login, waitTimeout).Should(And(HaveField("Disabled", BeTrue()), HaveField("Tags", BeEmpty())))
		})

		It("is disabled after a restore, until the Secret is back", func(ctx SpecContext) {
			b.restore(ctx, backup)
			Eventually(login, waitTimeout).Should(HaveField("Disabled", BeTrue()))
			b.secret(ctx, "given", map[string]string{"password": "given"})
			expectOnlyAnotherPassword(former)
			Expect(login(Default).Disabled).To(BeFalse())
		})
	})

	It("does not pass to a later User with the same name", func(ctx SpecContext) {
		giveKey(ctx, false)
		former := login(Default)
		b.hibernate(ctx)
		removeAndExpectGone(ctx, user)
		next := &v1.User{ObjectMeta: in(b.namespace, "next"), Spec: v1.UserSpec{BrokerRef: toBroker, Name: "shop"}}
		createAndExpect(ctx, condition.BrokerUnavailable, next)
		b.wake(ctx)
		expectReason(ctx, condition.Synced, next)
		expectOnlyAnotherPassword(former)
	})

	It("is disabled after a restore while a later User with the same object name waits", func(ctx SpecContext) {
		backup := b.snapshot()
		removeAndExpectGone(ctx, user)
		next := &v1.User{ObjectMeta: in(b.namespace, "shop"), Spec: v1.UserSpec{BrokerRef: toBroker, Name: "other"}}
		next.Spec.PasswordSecretRef = &v1.PasswordReference{Name: "given"}
		next.Spec.Secret = &v1.UserSecret{Name: "other"}
		b.secret(ctx, "given", map[string]string{"password": "given"})
		createAndExpect(ctx, condition.Synced, next)
		Expect(api.Delete(ctx, secretIn(ctx, b.namespace, "given"))).To(Succeed())
		expectReason(ctx, condition.SecretNotFound, next)
		b.restore(ctx, backup)
		Eventually(login, waitTimeout).Should(HaveField("Disabled", BeTrue()))
	})

	It("has no deleted Permission after a restore", func(ctx SpecContext) {
		p := &v1.Permission{ObjectMeta: in(b.namespace, "shop"), Spec: v1.PermissionSpec{BrokerRef: toBroker, User: "shop", Read: ".*"}}
		createAndExpect(ctx, condition.Synced, p)
		backup := b.snapshot()
		removeAndExpectGone(ctx, p)
		operator.stop()
		b.restore(ctx, backup)
		Expect(b.objects(object.KindPermission)).To(ConsistOf("shop"))
		serves.start()
		Eventually(b.having(object.KindPermission), waitTimeout).Should(BeEmpty())
	})

	It("keeps the logins held while its replacement cannot be read", func(ctx SpecContext) {
		released := func() string { return string(b.node.Objects(object.KindGlobalParameter)[0].Spec) }
		former, formerRelease := login(Default), released()
		b.hibernate(ctx)
		operator.stop()
		b.secret(ctx, "given", map[string]string{"password": "given"})
		patch(ctx, user, `{"spec":{"passwordSecretRef":{"name":"given"},"rotationOverlap":"0s"}}`)
		b.wake(ctx)
		var reads atomic.Int64
		serves.fails = func(r *http.Request) bool { return path.Base(r.URL.Path) == "given" && reads.Add(1) <= 2 }
		serves.start()
		Eventually(released, waitTimeout).ShouldNot(Equal(formerRelease))
		Expect(login(Default).PasswordHash).NotTo(Equal(former.PasswordHash))
	})

	It("is not retained by a User that the broker never had", func(ctx SpecContext) {
		b.hibernate(ctx)
		removeAndExpectGone(ctx, user)
		other := &v1.User{ObjectMeta: in(b.namespace, "other"), Spec: v1.UserSpec{BrokerRef: toBroker, Name: "shop", DeletionPolicy: v1.DeletionRetain}}
		other.Spec.OwnershipPolicy, other.Spec.PasswordSecretRef = v1.OwnershipShared, &v1.PasswordReference{Name: "own"}
		b.secret(ctx, "own", map[string]string{"password": "own"})
		createAndExpect(ctx, condition.BrokerUnavailable, other)
		removeAndExpectGone(ctx, other)
		b.wake(ctx)
		Eventually(b.having(object.KindUser), waitTimeout).ShouldNot(ContainElement("shop"))
	})

	It("of a deleted Device is refused after a restore", func(ctx SpecContext) {
		pump := declarePump(ctx)
		token, backup := string(secretIn(ctx, b.namespace, topology.DeviceSecret("pump")).Data["token"]), b.snapshot()
		removeAndExpectGone(ctx, pump)
		operator.stop()
		b.restore(ctx, backup)
		Expect(b.node.AdmitDevice(ctx, "/", token)).To(Equal("pump"))
		serves.start()
		Eventually(func() error { _, err := b.node.AdmitDevice(ctx, "/", token); return err }, waitTimeout).Should(HaveOccurred())
		Expect(b.objects(object.KindDevice)).To(ConsistOf("pump"), "its object may be about to come")
	})
})
