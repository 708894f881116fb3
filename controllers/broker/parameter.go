package broker

import (
	"context"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	adminapi "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

// parameterOwner owns the parameters of spec.globalParameters in the broker. It differs from the owner of package topology.
const parameterOwner = "turnstone-messagebroker"

// parameters gives the broker exactly the global parameters of the spec, and leaves other owners' parameters alone. The condition records that it has any.
func parameters(ctx context.Context, s *scope) (wait, error) {
	wanted := s.broker.Spec.GlobalParameters
	if s.admin == nil || len(wanted) == 0 && s.condition(condition.ParametersApplied) == nil {
		return wait{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	refusals, err := s.applyParameters(ctx)
	switch {
	case err != nil:
		s.note(condition.ParametersApplied, metav1.ConditionFalse, condition.BrokerUnavailable, "cannot apply spec.globalParameters: "+err.Error())
		s.again(degradedEvery)
	case len(refusals) > 0:
		no := &trouble{condition.InvalidConfiguration, "spec.globalParameters: " + strings.Join(refusals, "; "), true, refusedEvery}
		s.note(condition.ParametersApplied, metav1.ConditionFalse, no.reason, no.message)
		s.hold(no)
	case len(wanted) > 0:
		s.note(condition.ParametersApplied, metav1.ConditionTrue, condition.Synced, "the broker has spec.globalParameters")
	default:
		s.clear(condition.ParametersApplied)
	}
	return wait{}, nil
}

func (s *scope) applyParameters(ctx context.Context) (refusals []string, _ error) {
	present, err := s.admin.Objects(ctx, parameterOwner, object.KindGlobalParameter)
	if err != nil {
		return nil, err
	}
	wanted := s.broker.Spec.GlobalParameters
	var changes []object.Change
	for _, o := range present.Objects {
		if _, stays := wanted[o.Name]; !stays {
			changes = append(changes, object.Change{Object: object.Object{Key: o.Key}, Delete: object.DeleteAlways})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		o, err := object.New(object.KindGlobalParameter, "", name, object.GlobalParameterSpec{Value: wanted[name].Raw})
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(present.Objects, func(has object.Object) bool { return isSame(has, o) }) {
			changes = append(changes, object.Change{Object: o, Adopt: object.AdoptUnowned})
		}
	}
	if len(changes) == 0 {
		return nil, nil
	}
	response, err := s.admin.Apply(ctx, adminapi.ApplyRequest{Owner: parameterOwner, Changes: changes})
	for _, r := range response.Results {
		if r.Outcome == object.Refused || r.Outcome == object.Conflict {
			refusals = append(refusals, r.Message)
		}
	}
	return refusals, err
}

func isSame(a, b object.Object) bool {
	differences, err := object.Differences(a, b)
	return a.Key == b.Key && err == nil && len(differences) == 0
}
