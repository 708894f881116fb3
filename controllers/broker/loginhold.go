package broker

import (
	"context"
	"encoding/json"
	"slices"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// holdLogins gives the ConfigMap the file of an object.LoginHold, which package topology ends. Each hibernation renews the hold, also while
// the configuration cannot be applied. A broker gets its first hold only while no pod runs, so that a rolling restart refuses no client.
func holdLogins(ctx context.Context, s *scope) (wait, error) {
	m, _, err := s.lastAccepted(ctx)
	if err != nil || m == nil {
		return wait{}, err
	}
	var present object.LoginHold
	wanted := object.LoginHold{Broker: string(s.broker.UID), Generation: s.broker.Generation}
	hasHold := json.Unmarshal([]byte(m.Data[object.LoginHoldFile]), &present) == nil && present.Broker == wanted.Broker
	isWrong := m.Data[object.LoginHoldFile] != "" && !hasHold
	isDue := s.hibernates() || isWrong || !hasHold && !slices.ContainsFunc(s.pods, runs)
	if !isDue || present == wanted {
		return wait{}, nil
	}
	text, err := json.Marshal(wanted)
	if err != nil {
		return wait{}, err
	}
	patch, err := json.Marshal(map[string]any{"data": map[string]string{object.LoginHoldFile: string(text)}})
	if err != nil {
		return wait{}, err
	}
	return wait{}, s.patch(ctx, "patch", m, client.RawPatch(types.MergePatchType, patch), recordOwner)
}
