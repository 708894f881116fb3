package replicas_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	adminapi "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/certificate"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
	"github.com/turnstone-mq/turnstone/internal/testkit/bucket"
)

// A repository is what Git has for a broker: a spec and Secrets.
type repository struct {
	store     *bucket.Store
	spec      map[string]any
	authority certificate.Pair
}

func newRepository(t *testing.T, replicas int32) *repository {
	store := bucket.Start()
	t.Cleanup(store.Close)
	authority, err := certificate.NewAuthority("in Git", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	s3 := v1.S3{Bucket: bucket.Name, Prefix: "shop", Endpoint: store.URL, SecretName: "git"}
	spec := specOf(replicas, v1.DeletionDelete)
	spec["backup"] = v1.BackupSchedule{Schedule: "0 3 * * *", Keep: 1, S3: s3}
	spec["restore"] = v1.Restore{Policy: v1.RestoreIfAvailable, S3: s3}
	spec["tls"] = v1.TLS{Authority: &v1.Authority{SecretRef: &v1.LocalReference{Name: "git"}}}
	spec["credentials"] = v1.Credentials{EncryptionKey: &v1.SecretKeyReference{Name: "git", Key: "encryption"}}
	return &repository{store, spec, authority}
}

// sync applies the MessageBroker before its Secret, and waits until it is Ready.
func (r *repository) sync(c *cluster) {
	c.t.Helper()
	c.create(r.spec)
	c.awaitReason(condition.SecretNotFound, `"git"`)
	secret := named(c, &corev1.Secret{}, "git")
	secret.Data = map[string][]byte{
		"AWS_ACCESS_KEY_ID": []byte("key"), "AWS_SECRET_ACCESS_KEY": []byte("secret"), "encryption": []byte(strings.Repeat("k", 32) + "\n"),
		corev1.TLSCertKey: r.authority.Certificate, corev1.TLSPrivateKeyKey: r.authority.Key,
	}
	c.Expect(api.Create(c.t.Context(), secret)).To(Succeed())
	c.awaitReady()
}

// loseEverything deletes what the deletion of the namespace would.
func (c *cluster) loseEverything() {
	c.t.Helper()
	c.deleteBroker()
	c.Eventually(c.claims).Should(BeEmpty())
	for _, kind := range []client.Object{&corev1.Secret{}, &batchv1.CronJob{}} {
		c.Expect(api.DeleteAllOf(c.t.Context(), kind, client.InNamespace(c.key.Namespace))).To(Succeed())
	}
}

// jobsEnded keeps the ends of Jobs apart, since their times have whole seconds.
var jobsEnded atomic.Int64

// runJob runs the pod of a Job, and ends the Job.
func (c *cluster) runJob(j *batchv1.Job) {
	c.t.Helper()
	ctx := c.t.Context()
	p := named(c, &corev1.Pod{Spec: j.Spec.Template.Spec}, j.Name+"-x")
	p.Labels = map[string]string{batchv1.JobNameLabel: j.Name}
	c.Expect(api.Create(ctx, p)).To(Succeed())
	status, err := c.kubelet.runContainer(ctx, p, p.Spec.Containers[0], nil)
	c.Expect(err).NotTo(HaveOccurred())
	p.Status.ContainerStatuses = []corev1.ContainerStatus{status}
	c.Expect(api.Status().Update(ctx, p)).To(Succeed())
	now := metav1.NewTime(time.Now().Add(time.Duration(jobsEnded.Add(1)) * time.Second))
	j.Status.StartTime = &now
	kinds := []batchv1.JobConditionType{batchv1.JobFailureTarget, batchv1.JobFailed}
	if status.State.Terminated.ExitCode == 0 {
		kinds = []batchv1.JobConditionType{batchv1.JobSuccessCriteriaMet, batchv1.JobComplete}
		j.Status.CompletionTime = &now
	}
	for _, kind := range kinds {
		j.Status.Conditions = append(j.Status.Conditions, batchv1.JobCondition{Type: kind, Status: corev1.ConditionTrue, LastTransitionTime: now})
	}
	c.Expect(api.Status().Update(ctx, j)).To(Succeed())
	c.Expect(client.IgnoreNotFound(c.requestReconcile(ctx))).To(Succeed())
}

// backUp runs the CronJob once, and returns the name of the backup.
func (c *cluster) backUp(job string) string {
	c.t.Helper()
	c.awaitNote(condition.BackupSucceeded, Or(Equal(condition.Scheduled), Equal(condition.BackupStored)))
	before := c.broker().Status.Backup.LastName
	schedule := get(c, named(c, &batchv1.CronJob{}, resource.BackupName(c.key.Name)))
	j := named(c, &batchv1.Job{Spec: schedule.Spec.JobTemplate.Spec}, job)
	j.Labels = schedule.Spec.JobTemplate.Labels
	j.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(schedule, resource.CronJobKind)}
	c.Expect(api.Create(c.t.Context(), j)).To(Succeed())
	c.runJob(j)
	c.Eventually(func() string { return c.broker().Status.Backup.LastName }).ShouldNot(Equal(before))
	return c.broker().Status.Backup.LastName
}

// awaitNote waits for the reason of a condition, which is empty while there is none, and returns the message.
func (c *cluster) awaitNote(kind string, reason any) (message string) {
	c.t.Helper()
	matcher, ok := reason.(OmegaMatcher)
	if !ok {
		matcher = Equal(reason)
	}
	c.Eventually(func() string {
		found := apimeta.FindStatusCondition(c.broker().Status.Conditions, kind)
		if found == nil {
			return ""
		}
		message = found.Message
		return found.Reason
	}).Should(matcher, kind)
	return message
}

// addLinks makes two links with a password, of which the operator owns the first. No link may reach their peer, which is no address.
func (c *cluster) addLinks() {
	c.t.Helper()
	for name, owner := range map[string]string{"declared": "turnstone-operator", "other": "test"} {
		link, err := object.New(object.KindLink, "/", name, object.LinkSpec{
			User: resource.AdminUser, Source: object.LinkEnd{URLs: []string{peerURL}, Username: "far", Password: "s3cret", Queue: name}, Target: object.LinkEnd{Queue: keptQueue},
		})
		c.Expect(err).NotTo(HaveOccurred())
		c.mustCall(0, func(ctx context.Context, admin *adminapi.Client) error {
			r, err := admin.Apply(ctx, adminapi.ApplyRequest{Owner: owner, Changes: []object.Change{{Object: link}}})
			if err == nil && r.Results[0].Outcome == object.Refused {
				return fmt.Errorf("%+v", r)
			}
			return err
		})
	}
}

// peerURL has a name that the DNS of the tests does not know.
const peerURL = "amqp://peer.invalid"

func (c *cluster) hasLinksPolicy() bool {
	return !apierrors.IsNotFound(api.Get(c.t.Context(), client.ObjectKey{Namespace: c.key.Namespace, Name: c.key.Name + "-links"}, &networkingv1.NetworkPolicy{}))
}

func TestRecoveryFromGit(t *testing.T) {
	t.Parallel()
	for _, replicas := range []int32{1, 3} {
		t.Run(fmt.Sprint(replicas), func(t *testing.T) {
			t.Parallel()
			c, git := newCluster(t), newRepository(t, replicas)
			c.startOperator()
			git.sync(c)
			c.publish()
			c.addLinks()
			c.mustCall(0, func(ctx context.Context, admin *adminapi.Client) error {
				_, err := admin.CreateDevice(ctx, "/", "pump", adminapi.NewDevice{})
				return err
			})
			name := c.backUp("nightly")

			c.loseEverything()
			git.sync(c)
			c.expectMessage()
			c.mustCall(int(replicas)-1, func(ctx context.Context, admin *adminapi.Client) error {
				_, err := admin.Device(ctx, "/", "pump")
				return err
			})
			c.Expect(c.awaitNote(condition.DataRestored, condition.BackupRestored)).To(HaveSuffix(name))
			c.Eventually(c.hasLinksPolicy).Should(BeTrue(), "the links run")
			c.awaitNote(condition.LinksRunning, "")
			trusted := x509.NewCertPool()
			trusted.AppendCertsFromPEM(git.authority.Certificate)
			address := netip.AddrPortFrom(c.kubelet.address(int(replicas)-1), resource.PortAdmin)
			conn, err := tls.Dial("tcp", address.String(), &tls.Config{RootCAs: trusted, ServerName: resource.Host(c.key)})
			c.Expect(err).NotTo(HaveOccurred(), "clients trust it with the authority that they had")
			c.Expect(conn.Close()).To(Succeed())
			c.Expect(git.store.Keys()).NotTo(ContainElement("shop/" + c.backUp("next") + ".unrelated"))
		})
	}
}

func TestCopyLeavesTheOriginalAlone(t *testing.T) {
	t.Parallel()
	original, git := newCluster(t), newRepository(t, 1)
	original.startOperator()
	git.sync(original)
	original.publish()
	original.addLinks()
	original.backUp("nightly")

	c := newCluster(t)
	c.withTopology = true
	c.startOperator()
	git.sync(c)
	c.expectMessage()
	c.Expect(c.awaitNote(condition.LinksRunning, condition.RestoredCopy)).To(ContainSubstring("paused: 2"))
	c.Expect(c.hasLinksPolicy()).To(BeFalse())
	hasTried := ContainElement(ContainSubstring("connect to " + peerURL))
	c.Expect(read(&original.mu, &original.history)).To(hasTried)
	c.Expect(read(&c.mu, &c.history)).NotTo(hasTried)
	c.Expect(c.awaitNote(condition.BackupSucceeded, condition.PrefixTaken)).To(ContainSubstring(original.key.String()))
	c.Expect(api.Get(t.Context(), client.ObjectKey{Namespace: c.key.Namespace, Name: "broker-backup"}, &batchv1.CronJob{})).NotTo(Succeed())

	user := named(c, &v1.User{}, "shop")
	user.Spec.BrokerRef.Name = c.key.Name
	link := named(c, &v1.Link{}, "declared")
	spec := `{"brokerRef": {"name": "broker"}, "userRef": {"name": "shop"}, "paused": true, "source": {"queue": "in"}, "target": {"queue": "kept"}}`
	c.Expect(json.Unmarshal([]byte(spec), &link.Spec)).To(Succeed())
	c.Expect(errors.Join(api.Create(t.Context(), user), api.Create(t.Context(), link))).To(Succeed())
	c.awaitSynced(link)
	c.Expect(c.requestReconcile(t.Context())).To(Succeed())
	c.Eventually(c.awaitNote).WithArguments(condition.LinksRunning, condition.RestoredCopy).Should(ContainSubstring(`paused: 1, such as Link "other"`))

	c.change(`{"restore": {"links": "Running"}, "backup": {"s3": {"prefix": "copy"}}}`)
	c.awaitNote(condition.LinksRunning, "")
	c.Eventually(c.hasLinksPolicy).Should(BeTrue())
	c.Eventually(func() []string { return read(&c.mu, &c.history) }).Should(hasTried)
	c.awaitReady()
	c.backUp("own")
	c.Expect(c.startedPods()).To(HaveLen(1))
}

func TestBrokerThatBeginsEmptySaysSo(t *testing.T) {
	t.Parallel()
	c, git := newCluster(t), newRepository(t, 1)
	c.startOperator()
	git.sync(c)
	c.publish()
	name := c.backUp("nightly")
	c.loseEverything()

	restore := git.spec["restore"]
	delete(git.spec, "restore")
	git.sync(c)
	var jobs batchv1.JobList
	c.Eventually(func() ([]batchv1.Job, error) {
		err := api.List(t.Context(), &jobs, client.InNamespace(c.key.Namespace))
		return jobs.Items, err
	}).Should(ContainElement(HaveField("Name", ContainSubstring("survey")), &jobs.Items))
	c.runJob(&jobs.Items[0])
	c.Expect(c.awaitNote(condition.DataRestored, condition.EarlierBackups)).To(ContainSubstring(name))
	c.backUp("empty")
	c.loseEverything()

	git.spec["restore"] = restore
	git.sync(c)
	c.expectMessage()
}
