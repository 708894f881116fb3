package undecodable

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/turnstone-mq/turnstone/controllers/condition"
)

// Stall writes an object's Reason to its status, into which conditions and observedGeneration point.
func Stall(ctx context.Context, c client.Client, recorder events.EventRecorder, o client.Object, conditions *[]metav1.Condition, observedGeneration *int64) error {
	before := o.DeepCopyObject().(client.Object)
	if !condition.Set(conditions, o.GetGeneration(), condition.Stuck(condition.Invalid, Reason(o))) {
		return nil
	}
	*observedGeneration = o.GetGeneration()
	recorder.Eventf(o, nil, corev1.EventTypeWarning, condition.Invalid, "Decode", "%s", condition.Note(Reason(o)))
	if err := c.Status().Patch(ctx, o, client.MergeFrom(before)); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("write status: %w", err)
	}
	return nil
}
