package replicas_test

import (
	"testing"

	. "github.com/onsi/gomega"
	batchv1 "k8s.io/api/batch/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

func (c *cluster) requestBackup(name string, spec v1.BackupSpec) *v1.Backup {
	c.t.Helper()
	spec.BrokerRef.Name = c.key.Name
	o := named(c, &v1.Backup{Spec: spec}, name)
	c.Expect(api.Create(c.t.Context(), o)).To(Succeed())
	return o
}

// runTask waits for the Job of a task, and runs it.
func (c *cluster) runTask(o *v1.Backup, task resource.Task) {
	c.t.Helper()
	j := named(c, &batchv1.Job{}, resource.TaskName(o, task))
	c.Eventually(func() error { return api.Get(c.t.Context(), client.ObjectKeyFromObject(j), j) }).Should(Succeed())
	c.runJob(j)
}

// awaitBackup waits for a reason of a Backup's condition Ready, and returns the message.
func (c *cluster) awaitBackup(o *v1.Backup, reason string) (message string) {
	c.t.Helper()
	c.Eventually(func() string {
		ready := apimeta.FindStatusCondition(get(c, o).Status.Conditions, condition.Ready)
		if ready == nil {
			return ""
		}
		message = ready.Message
		return ready.Reason
	}).Should(Equal(reason))
	return message
}

func (c *cluster) awaitGone(o client.Object) {
	c.t.Helper()
	c.Eventually(func() bool { return apierrors.IsNotFound(api.Get(c.t.Context(), client.ObjectKeyFromObject(o), o)) }).Should(BeTrue())
}

func TestBackupIsStoredVerifiedAndRestored(t *testing.T) {
	t.Parallel()
	c, git := newCluster(t), newRepository(t, 1)
	c.startOperator()
	git.sync(c)
	c.publish()
	o := c.requestBackup("before-upgrade", v1.BackupSpec{Verify: true})
	c.awaitBackup(o, condition.BackupRunning)
	admitted := get(c, named(c, &networkingv1.NetworkPolicy{}, resource.TaskName(o, resource.TaskStore)+"-in"))
	c.runTask(o, resource.TaskStore)
	c.runTask(o, resource.TaskVerify)
	c.awaitBackup(o, condition.BackupStored)
	c.awaitGone(admitted)
	c.Expect(apimeta.IsStatusConditionTrue(o.Status.Conditions, condition.Verified)).To(BeTrue())
	c.Expect(o.Status).To(And(HaveField("Bytes", Not(BeZero())), HaveField("Time", Not(BeNil())), HaveField("Warning", BeEmpty())))

	c.backUp("first")
	first := get(c, named(c, &v1.Backup{}, "first"))
	newest := c.backUp("second")
	c.Expect(c.awaitBackup(named(c, &v1.Backup{}, "second"), condition.BackupStored)).To(HaveSuffix(newest))
	c.awaitGone(first)
	c.Expect(git.store.Keys()).To(ConsistOf("shop/"+o.Status.Name, "shop/"+o.Status.Name+".pinned", "shop/"+newest), "keep is 1")

	c.loseEverything()
	c.delete(o)
	c.awaitGone(o)
	// recreate makes the Backup again without its status, as Velero does.
	recreate := func(namespace, name string, policy v1.DeletionPolicy) *v1.Backup {
		saved := &v1.Backup{Namespace: namespace, Name: name, Annotations: o.Annotations, Spec: v1.BackupSpec{BrokerRef: o.Spec.BrokerRef, DeletionPolicy: policy}}
		c.Expect(api.Create(t.Context(), saved)).To(Succeed())
		return saved
	}
	saved := recreate(o.Namespace, o.Name, "")
	c.Expect(c.awaitBackup(saved, condition.BackupStored)).To(HaveSuffix(o.Status.Name))
	clone := recreate(o.Namespace, "another", "")
	c.awaitBackup(clone, condition.BrokerNotFound)
	c.delete(clone)

	drill := newCluster(t)
	drill.startOperator()
	copied := recreate(drill.key.Namespace, o.Name, v1.DeletionDelete)
	drill.awaitBackup(copied, condition.BackupStored)
	drill.delete(copied)
	drill.awaitGone(copied) // without a Job, which would have to be run here

	git.spec["restore"] = v1.Restore{BackupRef: &v1.LocalReference{Name: o.Name}}
	git.sync(c)
	c.expectMessage()
	c.Expect(c.awaitNote(condition.DataRestored, condition.BackupRestored)).To(HaveSuffix(o.Status.Name))

	name, started := o.Status.Name, c.startedPods()
	c.delete(o)
	c.awaitGone(o)
	c.Expect(git.store.Keys()).To(ContainElement("shop/"+name), "the default keeps the data")
	c.change(`{"progressDeadline": "9m"}`)
	c.awaitReady()
	c.Expect(c.startedPods()).To(Equal(started))
}

func TestBackupFailsAndIsDeleted(t *testing.T) {
	t.Parallel()
	c, git := newCluster(t), newRepository(t, 1)
	c.startOperator()
	o := c.requestBackup("early", v1.BackupSpec{DeletionPolicy: v1.DeletionDelete})
	c.awaitBackup(o, condition.BrokerNotFound)
	git.sync(c)
	c.runTask(o, resource.TaskStore)
	c.awaitBackup(o, condition.BackupStored)

	elsewhere := o.Status.S3.DeepCopy()
	elsewhere.Bucket = "missing"
	failed := c.requestBackup("failed", v1.BackupSpec{S3: elsewhere, DeletionPolicy: v1.DeletionDelete})
	c.runTask(failed, resource.TaskStore)
	c.Expect(c.awaitBackup(failed, condition.BackupFailed)).To(ContainSubstring("NoSuchBucket"))
	c.delete(failed)
	c.awaitGone(failed)

	c.deleteBroker()
	c.delete(o)
	c.runTask(o, resource.TaskDelete)
	c.awaitGone(o)
	c.Expect(git.store.Keys()).To(BeEmpty())
}
