package broker

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// annotationOrigin is the origin of the data. It is on all claims, so that it outlasts the loss of one.
const annotationOrigin = "messaging.turnstone.dev/origin"

// An origin is how the data of a broker began. Data from before the operator recorded that has the zero value.
type origin struct {
	// Time is when the first volume was created. Pending is set until its pod has restored a backup, or has not.
	Time    time.Time `json:"time"`
	Pending bool      `json:"pending,omitempty"`
	// Backup is the name of the restored backup; empty if the data began empty. Place is where the restore looked for it.
	Backup string `json:"backup,omitempty"`
	Place  string `json:"place,omitempty"`
	// Owner is the broker that made the backup, if that is known. IsCopy means that nothing shows it to be this broker.
	Owner  string `json:"owner,omitempty"`
	IsCopy bool   `json:"isCopy,omitempty"`
	// Surveyed is the place of spec.backup, once it is known that Earlier is its newest backup from before Time, or that it has none.
	Surveyed string `json:"surveyed,omitempty"`
	Earlier  string `json:"earlier,omitempty"`
}

// beganEmpty returns when the data began empty; zero if it did not, or if that is unknown.
func (o origin) beganEmpty() time.Time {
	if o.Pending || o.Backup != "" {
		return time.Time{}
	}
	return o.Time
}

// traceOrigin reads the data's origin, and records the origin of new data.
func traceOrigin(ctx context.Context, s *scope) (wait, error) {
	s.readOrigin()
	return wait{}, s.recordOrigin(ctx)
}

// readOrigin sets the origin from the claims and the first pod. Without claims, the data begins with each pod.
func (s *scope) readOrigin() {
	for i, claim := range s.claims {
		isOfMember := i == 0 || recordedReplicas(claim) > i
		if s.lasts(claim) && isOfMember && json.Unmarshal([]byte(claim.Annotations[annotationOrigin]), &s.origin) == nil {
			break
		}
	}
	pod := s.pods[0]
	switch {
	case s.broker.Spec.Storage.Ephemeral && pod != nil:
		s.origin = origin{Time: pod.CreationTimestamp.UTC(), Pending: true}
	case s.origin.Time.IsZero() && s.lasts(s.volume) && s.volume.Annotations[annotationImage] == "" && s.recorded == 0:
		s.origin = origin{Time: s.volume.CreationTimestamp.UTC(), Pending: true}
	}
	if s.origin.Pending && pod != nil {
		if said, hasEnded := resource.RestoreResult(pod); hasEnded {
			s.origin = s.originOf(said)
			if s.broker.Spec.Storage.Ephemeral && said.Owner == "" && !resource.HasRestorePolicies(&pod.Spec) {
				s.origin.IsCopy = false // the pod is from an earlier operator, under which the broker has used this prefix
			}
		}
	}
}

func (s *scope) originOf(restored resource.JobResult) origin {
	o := origin{Time: s.origin.Time, Backup: restored.Name, Owner: restored.Owner}
	if r := s.broker.Spec.Restore; r != nil {
		o.Place = resource.Place(s.broker, r.S3)
		o.IsCopy = o.Backup != "" && cmp.Or(o.Owner, resource.Prefix(s.broker, r.S3)) != resource.BackupOwner(s.broker)
		if o.Backup == "" && r.Policy == v1.RestoreIfAvailable {
			o.Surveyed = o.Place
		}
	}
	return o
}

func (s *scope) recordOrigin(ctx context.Context) error {
	if s.origin.Time.IsZero() {
		return nil
	}
	text, err := json.Marshal(s.origin)
	if err != nil {
		return err
	}
	for _, claim := range s.claims {
		if !s.lasts(claim) {
			continue
		}
		if err := s.annotate(ctx, claim, annotationOrigin, string(text)); err != nil {
			return err
		}
	}
	return nil
}

// noteOrigin sets the condition DataRestored.
func (s *scope) noteOrigin() {
	o, spec := s.origin, s.broker.Spec
	hasOtherData := s.volume != nil && s.volume.Annotations[annotationImage] != "" && !s.isRestored()
	switch {
	case s.notes[condition.DataRestored] != nil: // an earlier step knows more
	case o.Earlier != "" && spec.Backup != nil && o.Surveyed == resource.Place(s.broker, spec.Backup.S3):
		s.note(condition.DataRestored, metav1.ConditionFalse, condition.EarlierBackups, fmt.Sprintf(
			"the broker began empty at %s although prefix %s has backups, which stay, and a restore takes %s: to get that data, set spec.restore, hibernate "+
				"the broker and delete its claims; to keep the present data, choose another spec.backup.s3.prefix, or delete the earlier backups",
			o.Time.Format(time.RFC3339), resource.Prefix(s.broker, spec.Backup.S3), o.Earlier))
	case spec.Restore != nil && spec.Restore.Policy != v1.RestoreIfAvailable && hasOtherData:
		s.note(condition.DataRestored, metav1.ConditionFalse, condition.VolumeHasData, fmt.Sprintf(
			"%s is not restored, since PersistentVolumeClaim %s has other data: to replace that data, hibernate the broker and delete its claims",
			resource.RestoreSource(s.broker), s.volume.Name))
	case o.Backup != "":
		s.note(condition.DataRestored, metav1.ConditionTrue, condition.BackupRestored, "the data began with backup "+o.Backup)
	default:
		s.clear(condition.DataRestored)
	}
}

// prefixTaken returns why the broker must not store backups in a place: it is, or may turn out to be, a copy of the broker whose backups
// are there. For a backup without an owner, spec.restore.links: Running says that the broker is no copy.
func (s *scope) prefixTaken(store v1.S3) *trouble {
	o, r := s.origin, s.broker.Spec.Restore
	place, prefix := resource.Place(s.broker, store), resource.Prefix(s.broker, store)
	mayBeCopy := r != nil && resource.Place(s.broker, r.S3) == place && prefix != resource.BackupOwner(s.broker)
	switch {
	case mayBeCopy && !s.hasData() && (o.Pending || o.Time.IsZero()):
		return &trouble{condition.Restoring, "backups wait until the restore shows whose backups prefix " + prefix + " has", false, pollInterval}
	case !o.IsCopy || o.Place != place:
		return nil
	case o.Owner != "":
		return &trouble{condition.PrefixTaken, fmt.Sprintf("prefix %s has the backups of %s, of which this broker is a copy: choose another s3.prefix", prefix, o.Owner), true, 0}
	case r == nil || r.Links != v1.LinksRunning:
		return &trouble{condition.PrefixTaken, fmt.Sprintf("the restored backup names no broker, so prefix %s may be another broker's: choose another s3.prefix, "+
			"or set spec.restore.links to Running if this broker replaces the original", prefix), true, 0}
	}
	return nil
}

// awaitsOrigin reports whether new volumes have yet to show how their data begins. A Job that started meanwhile would wait for the broker,
// and then store a backup of empty data without its mark.
func (s *scope) awaitsOrigin() bool {
	isKnown := !s.origin.Time.IsZero() || s.lasts(s.volume) || s.recorded > 0 || slices.ContainsFunc(s.pods, serves)
	return !s.broker.Spec.Storage.Ephemeral && (s.origin.Pending || !isKnown)
}

// unmarked returns why the broker must not store backups in a place: its image cannot mark them, so a restore would prefer them to the
// backups from before the data began empty.
func (s *scope) unmarked(store v1.S3) *trouble {
	o, schedule, image := s.origin, s.broker.Spec.Backup, s.subject().Image
	place, prefix := resource.Place(s.broker, store), resource.Prefix(s.broker, store)
	switch {
	case o.beganEmpty().IsZero() || s.volume == nil || s.isCapable(image) || schedule == nil || resource.Place(s.broker, schedule.S3) != place:
		return nil
	case o.Surveyed != place:
		return &trouble{condition.Scheduled, "backups wait until a Job shows whether prefix " + prefix + " has earlier backups", false, pollInterval}
	case o.Earlier != "":
		return &trouble{condition.EarlierBackups, fmt.Sprintf("backups are suspended, since image %s cannot mark them as unrelated to the earlier backups in "+
			"prefix %s: upgrade the broker with spec.image, choose another s3.prefix, or delete the earlier backups", image, prefix), false, refusedEvery}
	}
	return nil
}

// survey finds out by a Job whether a broker has begun empty although the place of spec.backup has backups. While that suspends the
// backups, whose results would show a change, the Job is made again whenever it has expired.
func (s *scope) survey(ctx context.Context, jobs []batchv1.Job) error {
	b, began := s.Defaults.Fill(s.broker), s.origin.beganEmpty()
	if began.IsZero() || s.volume == nil || s.origin.Surveyed == resource.Place(b, b.Spec.Backup.S3) && s.unmarked(b.Spec.Backup.S3) == nil {
		return nil
	}
	wanted := resource.Survey(b, s.Image, began)
	i := slices.IndexFunc(jobs, func(j batchv1.Job) bool { return j.Name == wanted.Name })
	if i < 0 {
		s.again(pollInterval)
		return s.createSurvey(ctx, wanted)
	}
	end := endOf(&jobs[i])
	if end == nil {
		s.again(pollInterval)
		return nil
	}
	said, err := s.saidBy(ctx, end)
	switch {
	case err != nil:
		return err
	case !end.ok:
		s.note(condition.DataRestored, metav1.ConditionUnknown, condition.BackupFailed, fmt.Sprintf(
			"the broker began empty, and Job %s cannot tell whether its prefix has backups: %s", end.name, said.Error))
		return nil
	}
	return s.noteEarlier(ctx, said)
}

func (s *scope) createSurvey(ctx context.Context, j *batchv1.Job) error {
	if s.OpenShift {
		resource.AnyUser(&j.Spec.Template.Spec)
	}
	s.own(j)
	no, err := refused(client.IgnoreAlreadyExists(s.Client.Create(ctx, j, Owner)), "the broker began empty, and no Job can tell whether its prefix has backups")
	if no != nil {
		s.note(condition.DataRestored, metav1.ConditionUnknown, no.reason, no.message)
	}
	return err
}

// noteEarlier records the newest backup in the place of spec.backup from before the data began empty, if the Job knew when that was.
func (s *scope) noteEarlier(ctx context.Context, said resource.JobResult) error {
	if began := s.origin.beganEmpty(); began.IsZero() || said.Began.Unix() != began.Unix() {
		return nil
	}
	s.origin.Surveyed = resource.Place(s.broker, s.broker.Spec.Backup.S3)
	s.origin.Earlier = said.Earlier
	return s.recordOrigin(ctx)
}
