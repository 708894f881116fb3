package broker

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	adminapi "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// configuration applies the ConfigMap with the configuration that acceptSpec has rendered.
func configuration(ctx context.Context, s *scope) (wait, error) {
	if s.unchecked != nil {
		return wait{condition.BrokerUnavailable, fmt.Sprintf("the changed configuration waits until the running broker has checked it: %v", s.unchecked), waitingEvery}, nil
	}
	m, err := resource.ConfigMap(s.decided(), s.config)
	if err != nil {
		return wait{}, err
	}
	s.issuer.AddTo(m)
	s.text, s.content = m.Data[resource.ConfigFile], contentHash(m.Data)
	accepted, err := json.Marshal(acceptedSpec{s.broker.Spec.Configuration, s.broker.Spec.InheritedMetadata, s.broker.Spec.LoginSources})
	if err != nil {
		return wait{}, err
	}
	metav1.SetMetaDataAnnotation(&m.ObjectMeta, annotationAccepted, string(accepted))
	return wait{}, s.apply(ctx, m)
}

// configIn returns the configuration in a ConfigMap, unless there is no ConfigMap or another client has spoiled it.
func configIn(m *corev1.ConfigMap) (config.Config, bool) {
	c := config.Default()
	ok := m != nil && yaml.Unmarshal([]byte(m.Data[resource.ConfigFile]), &c) == nil
	return c, ok
}

// restartKeys returns the keys that differ from the previous configuration and need a restart.
func restartKeys(before *corev1.ConfigMap, wanted config.Config) []string {
	was, ok := configIn(before)
	if !ok {
		return nil
	}
	_, keys := config.Changed(was, wanted)
	return keys
}

// contentHash identifies the configuration file as the broker does.
func contentHash(data map[string]string) string {
	sum := sha256.Sum256([]byte(data[resource.ConfigFile]))
	return hex.EncodeToString(sum[:])
}

// confirmAll is confirm for all pods. The status shows one that lacks the configuration, if there is any.
func (s *scope) confirmAll(ctx context.Context, all []*adminapi.Client) error {
	var behind *v1.ConfigurationStatus
	for _, c := range all {
		if err := s.confirm(ctx, c); err != nil {
			return err
		}
		if s.inForce.InForce != s.inForce.Wanted {
			behind = s.inForce
		}
	}
	s.inForce = cmp.Or(behind, s.inForce)
	return nil
}

// confirm reads from the broker how much of the configuration is in force, and reports the rest.
func (s *scope) confirm(ctx context.Context, c *adminapi.Client) error {
	state, err := c.Config(ctx)
	if err != nil {
		return err
	}
	s.keys = keysOf(state)
	s.capability.answer = new(slices.Contains(state.Abilities, adminapi.AbilityRestorePolicies))
	if state, err = s.hand(ctx, c, state); err != nil {
		return err
	}
	if state.Content == "" && state.Problem == "" && len(state.Pending) == 0 && holdsConfig(state, s.config) {
		state.Content = s.content // it was started with it
	}
	s.inForce = &v1.ConfigurationStatus{Wanted: short(s.content), InForce: short(state.Content), Pending: state.Pending}
	switch {
	case state.Content == s.content:
		s.inForce.Pending = nil
		s.clear(condition.ConfigurationPending)
		return nil
	case state.Problem != "":
		s.note(condition.ConfigurationPending, metav1.ConditionTrue, condition.Unreadable, "the broker keeps the former configuration: "+state.Problem)
	case len(state.Pending) > 0:
		s.note(condition.ConfigurationPending, metav1.ConditionTrue, condition.Restart, atStart(state.Pending)+" when the pod restarts")
	default:
		s.note(condition.ConfigurationPending, metav1.ConditionTrue, condition.NotReadYet, "the broker has not read the configuration yet: the kubelet brings it to the pod within a minute or two")
	}
	if s.notes[condition.RestartPending] == nil { // which can last for days
		s.again(expandingEvery)
	}
	return nil
}

// hand sends the configuration to a broker that has another one, which applies live keys at once: the kubelet
// updates its file in a minute or two, and the next start reads that file.
func (s *scope) hand(ctx context.Context, c *adminapi.Client, state adminapi.ConfigState) (adminapi.ConfigState, error) {
	if state.Content == s.content || len(state.Pending) > 0 || namesNewFiles(state, s.config) {
		return state, nil
	}
	taken, err := c.TakeConfig(ctx, s.text)
	switch refused, _ := errors.AsType[*adminapi.Error](err); {
	case err == nil:
		return taken, nil
	case adminapi.HasStatus(err, http.StatusConflict): // keys that need a restart: the current pod is about to be replaced
	case adminapi.HasStatus(err, http.StatusBadRequest):
		state.Problem = refused.Message
	default:
		return state, err
	}
	return state, nil
}

// holdsConfig reports whether the configuration in force is the wanted one, key by key.
func holdsConfig(state adminapi.ConfigState, wanted config.Config) bool {
	var inForce config.Config
	if json.Unmarshal(state.Config, &inForce) != nil {
		return false
	}
	if wanted.Limits.MemoryBytes == 0 { // the broker determines it
		wanted.Limits.MemoryBytes = inForce.Limits.MemoryBytes
	}
	live, _ := config.Changed(inForce, wanted)
	return len(live) == 0 && state.Hash == wanted.Hash()
}

// announce reports a restart for the configuration before it begins.
func (s *scope) announce(ctx context.Context, running, wanted *appsv1.StatefulSet) error {
	was, is := running.Spec.Template.Annotations[resource.AnnotationConfig], wanted.Spec.Template.Annotations[resource.AnnotationConfig]
	if was == is || s.hibernates() || running.Spec.Replicas != nil && *running.Spec.Replicas == 0 {
		return nil
	}
	s.note(condition.ConfigurationPending, metav1.ConditionTrue, condition.Restart, "the pod restarts: "+atStart(s.restarting)+" at a start only")
	before := s.broker.DeepCopy()
	if !s.window.Open || !meta.SetStatusCondition(&s.broker.Status.Conditions, *s.notes[condition.ConfigurationPending]) {
		return nil
	}
	if err := s.Client.Status().Patch(ctx, s.broker.DeepCopy(), client.MergeFrom(before), Owner); err != nil { // the answer would undo acceptSpec
		return fmt.Errorf("announce the restart: %w", err)
	}
	s.emitEvent(corev1.EventTypeNormal, condition.Restart, "the pod restarts for its configuration")
	return nil
}

// atStart returns the message that keys take effect at the restart.
func atStart(keys []string) string {
	switch len(keys) {
	case 0:
		return "keys of its configuration take effect"
	case 1:
		return keys[0] + " takes effect"
	}
	return strings.Join(keys, ", ") + " take effect"
}

// short returns the first digits of a hash, enough for people to compare.
func short(hash string) string { return hash[:min(len(hash), 12)] }
