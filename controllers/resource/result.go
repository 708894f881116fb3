package resource

import (
	"cmp"
	"encoding/json"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// JobResult is the termination message of the broker's program after a backup or restore.
type JobResult struct {
	Name  string `json:"name"`
	Bytes int64  `json:"bytes"`
	Error string `json:"error,omitempty"`
	// Warning is what is wrong with a backup that succeeded.
	Warning string `json:"warning,omitempty"`
	// Time is when the backup began. Pinned means that the schedule does not delete it.
	Time   time.Time `json:"time"`
	Pinned bool      `json:"pinned,omitempty"`
	// Oldest is the oldest backup of the same data that the schedule has left; empty from an older image.
	Oldest string `json:"oldest,omitempty"`
	// Earlier is the newest backup from before the data began empty, at Began. Began is zero if the program did not know that time.
	Earlier string    `json:"earlier,omitempty"`
	Began   time.Time `json:"began,omitzero"`
	// Owner is the BackupOwner of a restored backup, if it has one. Held means that the restore has paused links and rules.
	Owner string `json:"owner,omitempty"`
	Held  bool   `json:"held,omitempty"`
}

// Ending returns the condition with which a Job has succeeded or failed; nil if it has not ended.
func Ending(j *batchv1.Job) *batchv1.JobCondition {
	for i, c := range j.Status.Conditions {
		if c.Status == corev1.ConditionTrue && (c.Type == batchv1.JobComplete || c.Type == batchv1.JobFailed) {
			return &j.Status.Conditions[i]
		}
	}
	return nil
}

// readResult parses the termination message of a container. One that is no result is the end of its log, and so the error.
func readResult(message string) (r JobResult) {
	message = strings.TrimSpace(message)
	if json.Unmarshal([]byte(message), &r) != nil {
		return JobResult{Error: message}
	}
	return r
}

// ResultOf returns the result of the newest pod of a job. If that left none, the result says how it ended.
func ResultOf(pods []corev1.Pod) (r JobResult) {
	r.Error = "its pod is gone: nothing more is known"
	var at metav1.Time
	for i := range pods {
		for _, c := range pods[i].Status.ContainerStatuses {
			if end := c.State.Terminated; end != nil && !end.FinishedAt.Before(&at) {
				r, at = readResult(end.Message), end.FinishedAt
				if end.ExitCode != 0 {
					r.Error = cmp.Or(r.Error, strings.Join(Problems(&pods[i]), "; "))
				}
			}
		}
		if at.IsZero() { // none of them started
			r.Error = cmp.Or(strings.Join(Problems(&pods[i]), "; "), r.Error)
		}
	}
	return r
}
