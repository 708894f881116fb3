package plugin

import (
	"context"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/plugin/cluster"
)

// A scriptedServer is an API server that answers its first calls with some errors, and the others with success.
type scriptedServer struct {
	client.Client
	answers []error
}

func (s *scriptedServer) answer() (err error) {
	if len(s.answers) > 0 {
		err, s.answers = s.answers[0], s.answers[1:]
	}
	return err
}

func (s *scriptedServer) Get(context.Context, client.ObjectKey, client.Object, ...client.GetOption) error {
	return s.answer()
}

func (s *scriptedServer) Create(context.Context, client.Object, ...client.CreateOption) error {
	return s.answer()
}

func (s *scriptedServer) Update(context.Context, client.Object, ...client.UpdateOption) error {
	return s.answer()
}

func TestPlanRepeatsAnOvertakenDryRun(t *testing.T) {
	queues := schema.GroupResource{Resource: "queues"}
	missing := apierrors.NewNotFound(queues, "q")
	for meanwhile, answers := range map[string][]error{
		"changed": {nil, apierrors.NewConflict(queues, "q", nil)},
		"created": {missing, apierrors.NewAlreadyExists(queues, "q")},
		"deleted": {nil, missing, missing},
	} {
		p := &planner{cluster: &cluster.Cluster{Client: &scriptedServer{answers: answers}}}
		r := &planned{Kind: "Queue", source: new(v1.Queue)}
		if err := p.admit(t.Context(), r); err != nil || r.Message != "" {
			t.Errorf("the plan for an object that is %s meanwhile: %q, %v", meanwhile, r.Message, err)
		}
	}
}
