package operator_test

import (
	"context"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// end runs a CronJob once, as the controllers of Kubernetes would, and has its pod say something.
func end(ctx context.Context, o *v1.MessageBroker, cronJob, job string, at time.Time, ok bool, said string) {
	GinkgoHelper()
	c := &batchv1.CronJob{}
	Expect(api.Get(ctx, client.ObjectKey{Namespace: o.Namespace, Name: cronJob}, c)).To(Succeed())
	j := &batchv1.Job{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: job, Labels: c.Spec.JobTemplate.Labels}, Spec: c.Spec.JobTemplate.Spec}
	j.OwnerReferences = []metav1.OwnerReference{{APIVersion: "batch/v1", Kind: "CronJob", Name: c.Name, UID: c.UID, Controller: new(true)}}
	Expect(api.Create(ctx, j)).To(Succeed())
	when := metav1.NewTime(at.Truncate(time.Second))
	j.Status.StartTime = &when
	kinds := []batchv1.JobConditionType{batchv1.JobFailureTarget, batchv1.JobFailed}
	if ok {
		kinds, j.Status.CompletionTime, j.Status.Succeeded = []batchv1.JobConditionType{batchv1.JobSuccessCriteriaMet, batchv1.JobComplete}, &when, 1
	}
	for _, k := range kinds {
		j.Status.Conditions = append(j.Status.Conditions, batchv1.JobCondition{Type: k, Status: corev1.ConditionTrue, LastTransitionTime: when})
	}
	Expect(api.Status().Update(ctx, j)).To(Succeed())

	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: job + "-x", Labels: map[string]string{batchv1.JobNameLabel: job}}}
	pod.Spec.Containers = []corev1.Container{{Name: "backup", Image: "broker:test"}}
	Expect(api.Create(ctx, pod)).To(Succeed())
	terminated := &corev1.ContainerStateTerminated{Message: said, FinishedAt: when, Reason: "Completed"}
	if !ok {
		terminated.ExitCode, terminated.Reason = 1, "Error"
	}
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "backup", State: corev1.ContainerState{Terminated: terminated}}}
	Expect(api.Status().Update(ctx, pod)).To(Succeed())
}

// store is an object store, whose Secret is called store.
var store = v1.S3{Bucket: "backups", Endpoint: "https://store.example:9000", SecretName: "store"}

var storeKeys = map[string][]byte{"AWS_ACCESS_KEY_ID": []byte("id"), "AWS_SECRET_ACCESS_KEY": []byte("key")}

var _ = Describe("The backups of a MessageBroker", func() {
	It("are scheduled, and their results reported", func(ctx SpecContext) {
		b := newBench(api)
		o := b.settleNew(ctx, func(s *v1.MessageBrokerSpec) {
			s.Backup = &v1.BackupSchedule{Schedule: "0 3 * * *", Verify: true, S3: store}
			s.NetworkPolicy = &v1.NetworkPolicy{}
		})
		b.pods.start(ctx, o)
		b.settle(ctx, o)
		Expect(readiness(o)).To(because(metav1.ConditionTrue, condition.Available), "the broker serves without backups")
		Expect(note(o, condition.BackupSucceeded)).To(because(metav1.ConditionFalse, condition.SecretNotFound))

		write(ctx, o.Namespace, "store", storeKeys)
		b.settle(ctx, o)
		Expect(note(o, condition.BackupSucceeded)).To(because(metav1.ConditionUnknown, condition.Scheduled))
		Expect(note(o, condition.BackupVerified)).To(because(metav1.ConditionUnknown, condition.Scheduled))
		backup := &batchv1.CronJob{}
		backup.Namespace, backup.Name = o.Namespace, "broker-backup"
		reread(ctx, backup)
		Expect(backup.Spec.JobTemplate.Spec.Template.Spec.Containers[0].Args).To(HaveExactElements(
			"backup", "--url", "https://broker."+o.Namespace+".svc:15671", "--ca", "/etc/turnstone/broker/ca.crt", "--keep", "7",
			"--wait", "2m", "--result", "/dev/termination-log", "s3://backups/"+o.Namespace+"/broker"))
		policy := &networkingv1.NetworkPolicy{}
		policy.Namespace, policy.Name = o.Namespace, "broker-backup"
		Expect(reread(ctx, policy).Spec.Egress).To(HaveLen(3), "names, the store, the broker")
		policy.Name = "broker"
		admitted := reread(ctx, policy).Spec.Ingress[1].From
		Expect(admitted).To(HaveLen(1))
		Expect(admitted[0].PodSelector.MatchLabels).To(Equal(map[string]string{resource.LabelName: "turnstone-backup", resource.LabelInstance: "broker"}))
		version := backup.ResourceVersion
		b.settle(ctx, o)
		Expect(reread(ctx, backup).ResourceVersion).To(Equal(version), "nothing is written twice")

		end(ctx, o, "broker-backup", "first", b.now, true, `{"name":"20260102T030000Z","bytes":1048576,"time":"2026-01-02T03:00:00Z"}`)
		b.settle(ctx, o)
		Expect(note(o, condition.BackupSucceeded)).To(because(metav1.ConditionTrue, condition.BackupStored))
		Expect(o.Status.Backup.LastName).To(Equal("20260102T030000Z"))
		Expect(o.Status.Backup.LastBytes).To(BeEquivalentTo(1 << 20))
		Expect(o.Status.Backup.LastSuccess.Unix()).To(Equal(b.now.Unix()))

		end(ctx, o, "broker-backup", "second", b.now.Add(time.Hour), false, `{"error":"the bucket does not exist"}`)
		end(ctx, o, "broker-verify", "restored", b.now.Add(time.Hour), true, `{"name":"20260102T030000Z"}`)
		b.settle(ctx, o)
		Expect(note(o, condition.BackupSucceeded)).To(because(metav1.ConditionFalse, condition.BackupFailed))
		Expect(note(o, condition.BackupSucceeded).Message).To(Equal("Job second: the bucket does not exist"))
		Expect(note(o, condition.BackupVerified)).To(because(metav1.ConditionTrue, condition.BackupRestored))
		Expect(o.Status.Backup.LastName).To(Equal("20260102T030000Z"), "the last that succeeded")
		Expect(readiness(o)).To(because(metav1.ConditionTrue, condition.Available))

		Expect(api.Delete(ctx, secretOf(ctx, o, "store"))).To(Succeed())
		Expect(note(b.settle(ctx, o), condition.BackupSucceeded)).To(because(metav1.ConditionFalse, condition.SecretNotFound))
		write(ctx, o.Namespace, "store", storeKeys)
		Expect(note(b.settle(ctx, o), condition.BackupSucceeded)).To(because(metav1.ConditionFalse, condition.BackupFailed), "the result outlasts an obstacle")

		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) { s.Replicas = new(int32(0)) })
		Expect(reread(ctx, backup).Spec.Suspend).To(HaveValue(BeTrue()), "there is no pod to back up")

		b.settleChange(ctx, o, func(s *v1.MessageBrokerSpec) { s.Backup = nil })
		Expect(apierrors.IsNotFound(api.Get(ctx, client.ObjectKeyFromObject(backup), backup))).To(BeTrue())
		policy.Name = "broker-backup"
		Expect(apierrors.IsNotFound(api.Get(ctx, client.ObjectKeyFromObject(policy), policy))).To(BeTrue())
		Expect(note(o, condition.BackupSucceeded)).To(Equal(metav1.Condition{}))
		Expect(note(o, condition.BackupVerified)).To(Equal(metav1.Condition{}))
		Expect(o.Status.Backup).To(BeNil())
	}, NodeTimeout(time.Minute))

	It("say why a job has not begun, which would say nothing itself", func(ctx SpecContext) {
		b := newBench(api)
		o := newBroker(ctx, newNamespace(ctx), func(s *v1.MessageBrokerSpec) { s.Backup = &v1.BackupSchedule{Schedule: "0 3 * * *", S3: store} })
		write(ctx, o.Namespace, "store", storeKeys)
		b.settle(ctx, o)
		c := &batchv1.CronJob{}
		Expect(api.Get(ctx, client.ObjectKey{Namespace: o.Namespace, Name: "broker-backup"}, c)).To(Succeed())
		j := &batchv1.Job{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: "tonight", Labels: c.Spec.JobTemplate.Labels}, Spec: c.Spec.JobTemplate.Spec}
		j.OwnerReferences = []metav1.OwnerReference{{APIVersion: "batch/v1", Kind: "CronJob", Name: c.Name, UID: c.UID}}
		Expect(api.Create(ctx, j)).To(Succeed())
		refused := &corev1.Event{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: "refused"}, Reason: "FailedCreate"}
		refused.Message, refused.LastTimestamp = `Error creating: pods "tonight-x" is forbidden: exceeded quota: small.`, metav1.Now()
		refused.InvolvedObject = corev1.ObjectReference{Kind: "Job", Namespace: o.Namespace, Name: j.Name, UID: j.UID}
		Expect(api.Create(ctx, refused)).To(Succeed())
		b.settle(ctx, o)
		Expect(note(o, condition.BackupSucceeded)).To(because(metav1.ConditionUnknown, condition.Scheduled), "pods take their time")
		b.now = b.now.Add(15 * time.Minute)
		b.settle(ctx, o)
		Expect(note(o, condition.BackupSucceeded)).To(because(metav1.ConditionFalse, condition.Pending))
		Expect(note(o, condition.BackupSucceeded).Message).To(Equal(`Job tonight has not begun: its pod cannot be created: Error creating: pods "tonight-x" is forbidden: exceeded quota: small`))

		j.Status.Ready, j.Status.Active, j.Status.StartTime = new(int32(1)), 1, new(metav1.Now())
		Expect(api.Status().Update(ctx, j)).To(Succeed())
		b.settle(ctx, o)
		Expect(note(o, condition.BackupSucceeded)).To(because(metav1.ConditionUnknown, condition.Scheduled))
	}, NodeTimeout(time.Minute))

	DescribeTable("do not displace those from before an empty start", func(ctx SpecContext, image string, canMark bool) {
		b := newBench(api)
		o := newBroker(ctx, newNamespace(ctx), func(s *v1.MessageBrokerSpec) {
			s.Image, s.Backup = image, &v1.BackupSchedule{Schedule: "0 3 * * *", S3: store}
		})
		write(ctx, o.Namespace, "store", storeKeys)
		isSuspended := func() bool {
			b.settle(ctx, b.settle(ctx, o))
			return *reread(ctx, &batchv1.CronJob{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: "broker-backup"}}).Spec.Suspend
		}
		Expect(isSuspended()).To(BeTrue(), "there is no claim")
		began := bind(ctx, o, "any").CreationTimestamp.UTC().Format(time.RFC3339)
		Expect(isSuspended()).To(BeTrue(), "there is no pod")
		pod := firstPod(o)
		pod.Spec.Containers = []corev1.Container{{Name: "broker", Image: image}}
		Expect(api.Create(ctx, pod)).To(Succeed())
		Expect(isSuspended()).To(BeTrue(), "the pod has not started")
		pod.Status.Phase = corev1.PodRunning
		Expect(api.Status().Update(ctx, pod)).To(Succeed())
		Expect(isSuspended()).To(Equal(!canMark), "nothing is known of the prefix")

		end(ctx, o, "broker-backup", "first", b.now, true, `{"earlier":"kept","began":"`+began+`"}`)
		Expect(isSuspended()).To(Equal(!canMark))
		Expect(note(o, condition.BackupSucceeded).Reason == condition.EarlierBackups).To(Equal(!canMark))
		end(ctx, o, "broker-backup", "unaware", b.now.Add(time.Hour), true, `{}`)
		Expect(note(b.settle(ctx, o), condition.DataRestored)).To(because(metav1.ConditionFalse, condition.EarlierBackups))
		end(ctx, o, "broker-backup", "aware", b.now.Add(2*time.Hour), true, `{"began":"`+began+`"}`)
		Expect(isSuspended()).To(BeFalse())
		Expect(note(o, condition.DataRestored)).To(Equal(metav1.Condition{}))
	}, Entry("the operator's image", "broker:test", true, NodeTimeout(time.Minute)), Entry("an older image", "broker:old", false, NodeTimeout(time.Minute)))

	It("begin a new broker", func(ctx SpecContext) {
		b := newBench(api)
		b.Logs = func(_ context.Context, pod types.NamespacedName, container string) (string, error) {
			return "512 of 1024 MiB of " + pod.Name + "/" + container, nil
		}
		o := b.settleNew(ctx, func(s *v1.MessageBrokerSpec) {
			s.Restore = &v1.Restore{Name: "20260102T030000Z", S3: store}
			s.Restore.S3.Prefix = "production/orders"
		})
		Expect(readiness(o)).To(because(metav1.ConditionFalse, condition.SecretNotFound))
		write(ctx, o.Namespace, "store", storeKeys)
		b.settle(ctx, o)
		policy := &networkingv1.NetworkPolicy{}
		policy.Namespace, policy.Name = o.Namespace, "broker"
		Expect(reread(ctx, policy).Spec.Egress).To(HaveLen(2), "the pod reaches the store")
		first := template(ctx, o).Spec.InitContainers[0]
		Expect(first.Args).To(HaveExactElements(
			"restore", "--data", "/var/lib/turnstone/data", "--result", "/dev/termination-log", "s3://backups/production/orders/20260102T030000Z",
			"--owner="+o.Namespace+"/broker"))

		pod := firstPod(o)
		pod.Spec = corev1.PodSpec{InitContainers: []corev1.Container{{Name: "restore", Image: "a"}}, Containers: []corev1.Container{{Name: "broker", Image: "a"}}}
		Expect(api.Create(ctx, pod)).To(Succeed())
		pod.Status.InitContainerStatuses = []corev1.ContainerStatus{{Name: "restore", State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}}}
		Expect(api.Status().Update(ctx, pod)).To(Succeed())
		b.settle(ctx, o)
		Expect(readiness(o)).To(because(metav1.ConditionFalse, condition.Restoring))
		Expect(readiness(o).Message).To(Equal("the pod restores s3://backups/production/orders/20260102T030000Z: 512 of 1024 MiB of broker-0/restore"))

		bind(ctx, o, "any")
		b.pods.start(ctx, o)
		b.settle(ctx, o)
		b.settle(ctx, o)
		Expect(readiness(o)).To(because(metav1.ConditionTrue, condition.Available))
		Expect(reread(ctx, policy).Spec.Egress).To(BeEmpty(), "a broker that serves opens no connection")

		By("ignoring another backup, since the volume has data")
		from, restored := o.Spec.Restore.DeepCopy(), template(ctx, o)
		change(ctx, o, func(s *v1.MessageBrokerSpec) { s.Restore.S3.Bucket = "other" })
		Expect(note(b.settle(ctx, o), condition.DataRestored)).To(because(metav1.ConditionFalse, condition.VolumeHasData))
		Expect(template(ctx, o).Spec.InitContainers[0].Args).To(ContainElement("--if-empty"))

		By("reverting the removal of restore")
		change(ctx, o, func(s *v1.MessageBrokerSpec) { s.Restore = nil })
		Expect(template(ctx, b.settle(ctx, o)).Spec.InitContainers).To(BeEmpty())
		change(ctx, o, func(s *v1.MessageBrokerSpec) { s.Restore = from })
		Expect(template(ctx, b.settle(ctx, o))).To(Equal(restored))
	}, NodeTimeout(time.Minute))

	DescribeTable("stay in the pods when their Backup is deleted", func(ctx SpecContext, isEphemeral bool) {
		b := newBench(api)
		namespace := newNamespace(ctx)
		write(ctx, namespace, "store", storeKeys)
		stored := &v1.Backup{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "seed"}}
		stored.Spec.BrokerRef.Name = "other"
		Expect(api.Create(ctx, stored)).To(Succeed())
		stored.Status.Name, stored.Status.S3 = "20260102T030000Z", store.DeepCopy()
		stored.Status.S3.Prefix = "production/orders"
		Expect(api.Status().Update(ctx, stored)).To(Succeed())
		o := b.settle(ctx, newBroker(ctx, namespace, func(s *v1.MessageBrokerSpec) {
			s.Storage.Ephemeral = isEphemeral
			s.Restore = &v1.Restore{BackupRef: &v1.LocalReference{Name: stored.Name}}
		}))
		before := template(ctx, o)
		Expect(before.Spec.InitContainers).To(HaveLen(1))
		Expect(api.Delete(ctx, stored)).To(Succeed())
		if !isEphemeral {
			bind(ctx, o, "any") // which has no record, like a claim that replaces a lost one
		}
		b.pods.start(ctx, o)
		Expect(template(ctx, b.settle(ctx, o))).To(Equal(before))
		ended(ctx, setOf(ctx, o))
		Expect(template(ctx, b.settle(ctx, o))).To(Equal(before))
		Expect(readiness(o).Reason).NotTo(Equal(condition.BackupNotFound))
	}, Entry("ephemeral", true, NodeTimeout(time.Minute)), Entry("with a new claim", false, NodeTimeout(time.Minute)))

	It("do not empty an ephemeral broker while they are not stored", func(ctx SpecContext) {
		b := newBench(api)
		namespace := newNamespace(ctx)
		write(ctx, namespace, "store", storeKeys)
		o := b.settle(ctx, newBroker(ctx, namespace, func(s *v1.MessageBrokerSpec) { s.Storage.Ephemeral, s.Restore = true, &v1.Restore{S3: store} }))
		b.pods.start(ctx, o)
		before := template(ctx, b.settle(ctx, o))
		change(ctx, o, func(s *v1.MessageBrokerSpec) { s.Restore = &v1.Restore{BackupRef: &v1.LocalReference{Name: "later"}} })
		Expect(template(ctx, b.settle(ctx, o))).To(Equal(before))
		Expect(readiness(o).Reason).To(Equal(condition.BackupNotFound))
	}, NodeTimeout(time.Minute))

	It("are not restored over the data of a broker that began empty", func(ctx SpecContext) {
		b := newBench(api)
		o, running := b.serving(ctx)
		change(ctx, o, func(s *v1.MessageBrokerSpec) { s.Restore = &v1.Restore{S3: store} })
		Expect(template(ctx, b.settle(ctx, o)).Spec.InitContainers[0].Args).To(ContainElement("--if-empty"))
		with := template(ctx, o)
		b.pods.restart(ctx, o, running)
		Expect(readiness(b.settle(ctx, o))).To(because(metav1.ConditionTrue, condition.Available))
		Expect(note(o, condition.DataRestored).Message).To(ContainSubstring("PersistentVolumeClaim data-broker-0 has other data"))
		Expect(template(ctx, b.settle(ctx, o))).To(Equal(with))
	}, NodeTimeout(time.Minute))
})
