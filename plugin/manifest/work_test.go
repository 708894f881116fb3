package manifest_test

import (
	"reflect"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/topology"
	"github.com/turnstone-mq/turnstone/plugin/manifest"
)

func TestArgumentsOfWorkQueuesBecomeFieldsAndBack(t *testing.T) {
	want := object.QueueSpec{Durable: true, Arguments: object.Arguments{
		object.LockDuration: int64(1), object.DelayedRetryType: object.RetryFailed, object.DelayedRetryMin: int64(2), object.DelayedRetryMax: int64(3),
		object.Scheduling: true, object.ExclusiveGroups: false, object.DuplicateWindow: int64(4), object.DeadLetterQueue: true,
		object.DeadLetterExpired: false, object.ForwardExchange: "", object.ForwardRoutingKey: "next",
	}}
	q, err := manifest.Queue("/", want)
	if err != nil || len(q.Spec.Arguments) > 0 {
		t.Fatalf("arguments without a field: %v, error %v", q.Spec.Arguments, err)
	}
	o, err := topology.Translate(q, nil)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := object.Decode[object.QueueSpec](o); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, error %v", got, err)
	}
}
