package operator_test

import (
	"context"
	"os"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

// userRoles makes the roles of config/rbac/user_roles.yaml.
func userRoles(ctx context.Context) (roles []rbacv1.ClusterRole) {
	GinkgoHelper()
	f, err := os.Open("../../config/rbac/user_roles.yaml")
	Expect(err).NotTo(HaveOccurred())
	defer f.Close() //nolint:errcheck // it was only read
	for d := yaml.NewYAMLOrJSONDecoder(f, 4096); ; {
		var r rbacv1.ClusterRole
		if d.Decode(&r) != nil {
			return roles
		}
		Expect(api.Create(ctx, &r)).To(Succeed())
		DeferCleanup(func(ctx SpecContext) { Expect(api.Delete(ctx, &r)).To(Succeed()) })
		roles = append(roles, r)
	}
}

var _ = Describe("People with the role edit or view in a namespace", func() {
	// The controller-manager, which is not there, adds the rules of labelled roles to edit and view, and those of view to edit.
	It("may use every kind but brokers, or see all", func(ctx SpecContext) {
		n, roles := newNamespace(ctx), userRoles(ctx)
		as := func(person string, aggregated ...string) client.Client {
			GinkgoHelper()
			for _, r := range roles {
				for _, to := range aggregated {
					if r.Labels["rbac.authorization.k8s.io/aggregate-to-"+to] != "true" {
						continue
					}
					b := &rbacv1.RoleBinding{ObjectMeta: metav1.ObjectMeta{Namespace: n, Name: person + "-" + to}}
					b.RoleRef = rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: r.Name}
					b.Subjects = []rbacv1.Subject{{APIGroup: rbacv1.GroupName, Kind: rbacv1.UserKind, Name: person}}
					Expect(api.Create(ctx, b)).To(Succeed())
				}
			}
			c := rest.CopyConfig(config)
			c.Impersonate.UserName = person
			own, err := client.New(c, client.Options{Scheme: scheme})
			Expect(err).NotTo(HaveOccurred())
			return own
		}
		editor, viewer, unprivileged := as("editor", "edit", "view"), as("viewer", "view"), as("nobody")
		q := newQueue(n, "q")
		Eventually(func() error { return editor.Create(ctx, q) }).Should(Succeed(), "the API server learns of roles by and by")
		Eventually(func() error { return viewer.Get(ctx, client.ObjectKeyFromObject(q), q) }).Should(Succeed())
		Expect(apierrors.IsForbidden(unprivileged.Get(ctx, client.ObjectKeyFromObject(q), q))).To(BeTrue())
		Expect(apierrors.IsForbidden(viewer.Delete(ctx, q))).To(BeTrue())
		Expect(editor.List(ctx, &v1.MessageBrokerList{}, client.InNamespace(n))).To(Succeed())
		b := &v1.MessageBroker{ObjectMeta: metav1.ObjectMeta{Namespace: n, Name: "b"}}
		Expect(apierrors.IsForbidden(editor.Create(ctx, b))).To(BeTrue(), "a user who may write brokers may mount any Secret")
		Expect(editor.Delete(ctx, q)).To(Succeed())
	}, NodeTimeout(time.Minute))
})
