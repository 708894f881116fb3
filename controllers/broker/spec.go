package broker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	adminapi "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// annotationAccepted is the acceptedSpec in the broker's ConfigMap.
const annotationAccepted = "messaging.turnstone.dev/accepted"

// An acceptedSpec has the last valid values of the fields on which nearly every object depends. While the spec has an invalid value,
// the scope's copy of the spec gets the accepted value instead, so that other changes are applied.
type acceptedSpec struct {
	Configuration     *v1.Configuration     `json:"configuration,omitempty"`
	InheritedMetadata *v1.InheritedMetadata `json:"inheritedMetadata,omitempty"`
	LoginSources      []v1.LoginSource      `json:"loginSources,omitempty"`
}

// lastAccepted returns the broker's ConfigMap and its record. Each is nil if there is none.
func (s *scope) lastAccepted(ctx context.Context) (*corev1.ConfigMap, *acceptedSpec, error) {
	wanted := &corev1.ConfigMap{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "ConfigMap"}}
	wanted.Namespace, wanted.Name = s.broker.Namespace, s.broker.Name
	o, found, err := s.observe(ctx, wanted)
	if err != nil || !found {
		return nil, nil, err
	}
	m, accepted := o.(*corev1.ConfigMap), &acceptedSpec{}
	if json.Unmarshal([]byte(m.Annotations[annotationAccepted]), accepted) != nil {
		accepted = nil
	}
	return m, accepted, nil
}

// keepFormer reports that a field keeps its accepted value, and why.
func (s *scope) keepFormer(field string, why error) {
	message := fmt.Sprintf("%v; until then, the former spec.%s stays in force", why, field)
	s.hold(&trouble{condition.InvalidConfiguration, message, true, refusedEvery})
}

// metadata refuses labels and annotations that the broker's objects cannot have: the API server would refuse each of them.
func metadata(ctx context.Context, s *scope) (wait, error) {
	invalid := resource.CheckInherited(s.given.InheritedMetadata)
	if invalid == nil {
		return wait{}, nil
	}
	_, accepted, err := s.lastAccepted(ctx)
	if err != nil {
		return wait{}, err
	}
	if accepted != nil {
		s.broker.Spec.InheritedMetadata = accepted.InheritedMetadata
		s.given = s.Defaults.PodDefaults(s.broker)
	}
	if resource.CheckInherited(s.given.InheritedMetadata) != nil {
		return wait{}, &refusal{condition.InvalidConfiguration, invalid.Error()}
	}
	s.keepFormer("inheritedMetadata", invalid)
	return wait{}, nil
}

// acceptSpec renders the broker's configuration. A configuration that the broker would refuse never reaches it.
func acceptSpec(ctx context.Context, s *scope) (wait, error) {
	before, accepted, err := s.lastAccepted(ctx)
	if err != nil {
		return wait{}, err
	}
	sources, err := s.acceptLoginSources(ctx, before, accepted)
	if err != nil {
		return wait{}, err
	}
	var invalid *refusal
	if err := s.render(ctx, before, sources); !errors.As(err, &invalid) || accepted == nil {
		return wait{}, err
	}
	s.broker.Spec.Configuration = accepted.Configuration
	if err := s.render(ctx, before, sources); err != nil { // the cause is another field, such as listeners
		return wait{}, err
	}
	s.keepFormer("configuration", invalid)
	return wait{}, nil
}

// acceptLoginSources returns the login sources of the spec, or the accepted ones while those are invalid. A chain is taken as a whole,
// because a source that is left out may be one that refuses clients.
func (s *scope) acceptLoginSources(ctx context.Context, before *corev1.ConfigMap, accepted *acceptedSpec) ([]config.LoginSource, error) {
	s.readIssuer(ctx, before)
	sources, invalid := resource.LoginSources(s.broker, s.issuer)
	if invalid == nil {
		return sources, nil
	}
	s.note(condition.LoginSourcesReady, metav1.ConditionFalse, condition.InvalidConfiguration, invalid.Error())
	if accepted != nil {
		s.broker.Spec.LoginSources = accepted.LoginSources
		s.readIssuer(ctx, before)
		if sources, err := resource.LoginSources(s.broker, s.issuer); err == nil {
			s.keepFormer("loginSources", invalid)
			return sources, nil
		}
	}
	return nil, &refusal{condition.InvalidConfiguration, invalid.Error()}
}

// render sets the configuration that the spec asks for, if the pods can change to it from the configuration in a ConfigMap.
func (s *scope) render(ctx context.Context, before *corev1.ConfigMap, sources []config.LoginSource) (err error) {
	if s.config, err = resource.Config(s.broker, sources...); err != nil {
		return &refusal{condition.InvalidConfiguration, err.Error()}
	}
	s.allowLinked(before)
	was, hasRun := configIn(before)
	if s.keepsEncryption && (!hasRun || was.Auth.EncryptionKeyFile != "") {
		resource.UseEncryption(&s.config)
	}
	s.restarting = restartKeys(before, s.config)
	s.unchecked = nil
	if hasRun {
		if live, restart := config.Changed(was, s.config); len(live)+len(restart) == 0 {
			return s.checkPending(ctx)
		}
		if err := s.checkClusterWide(ctx, was); err != nil {
			return err
		}
	}
	if err := s.checkKeys(ctx); err != nil {
		return err
	}
	return s.checkValues(ctx)
}

// checkPending checks a configuration that is in the ConfigMap already while pods have yet to restart for it: it may have been accepted
// for another image. Pods that do not answer, as during those restarts, hold nothing up.
func (s *scope) checkPending(ctx context.Context) error {
	hash := s.config.Hash()
	if !slices.ContainsFunc(s.pods, func(p *corev1.Pod) bool { return serves(p) && p.Annotations[resource.AnnotationConfig] != hash }) {
		return nil
	}
	err := s.checkValues(ctx)
	s.unchecked = nil
	return err
}

// checkValues has the running broker check the whole configuration, if it keeps an image that may know other values than the operator.
//
// Every image validates a configuration that is put ahead of its file, and then refuses it with Conflict if that needs a restart. The
// text has another data directory, so it always needs one, and nothing takes effect.
func (s *scope) checkValues(ctx context.Context) error {
	image, err := s.image(ctx)
	if err != nil || !s.keepsOtherImage(image) {
		return err
	}
	trial := s.config
	trial.DataDir += "-trial"
	m, err := resource.ConfigMap(s.broker, trial)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := s.Connections.To(ctx, s.broker)
	if err == nil {
		_, err = c.TakeConfig(ctx, m.Data[resource.ConfigFile])
	}
	switch answer, _ := errors.AsType[*adminapi.Error](err); {
	case adminapi.HasStatus(err, http.StatusConflict):
	case adminapi.HasStatus(err, http.StatusBadRequest):
		return &refusal{condition.InvalidConfiguration, fmt.Sprintf(
			"image %s refuses the configuration (%s): upgrade the broker with spec.image, or remove the settings", image, strings.TrimPrefix(answer.Message, "text: "))}
	default:
		s.unchecked = err
	}
	return nil
}

// checkClusterWide refuses a change that a rolling restart cannot apply, because the other members would refuse the first pod.
func (s *scope) checkClusterWide(ctx context.Context, was config.Config) error {
	keys := config.ClusterWide(was, s.config)
	if len(keys) == 0 || s.replicas == 1 || s.hibernates() || !slices.ContainsFunc(s.pods, isAlive) {
		return nil
	}
	if differing, known := s.clusterWideInForce(ctx); known && len(differing) == 0 { // it takes back a change that has not reached the pods
		return nil
	}
	return &refusal{condition.InvalidConfiguration, fmt.Sprintf(
		"%s must be equal on all members, so the pods cannot change it one at a time: revert it, or set spec.replicas to 0, wait for the reason Hibernated, and set spec.replicas back",
		strings.Join(keys, ", "))}
}

// clusterWideInForce returns the keys that must be equal on all members and that have another value in the running broker.
func (s *scope) clusterWideInForce(ctx context.Context) (differing []string, known bool) {
	var inForce config.Config
	state, known := s.configState(ctx)
	if !known || json.Unmarshal(state.Config, &inForce) != nil {
		return nil, false
	}
	return config.ClusterWide(inForce, s.config), true
}

// configState asks the running broker for its configuration.
func (s *scope) configState(ctx context.Context) (state adminapi.ConfigState, known bool) {
	if !slices.ContainsFunc(s.pods, serves) {
		return state, false
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := s.Connections.To(ctx, s.broker)
	if err == nil {
		state, err = c.Config(ctx)
	}
	return state, err == nil
}

// checkKeys refuses keys that are newer than the image which the broker keeps: it would not start with them.
func (s *scope) checkKeys(ctx context.Context) error {
	known := s.knownKeys(ctx)
	live, restart := config.Changed(config.Default(), s.config)
	unknown := slices.DeleteFunc(slices.Concat(live, restart), func(key string) bool { return slices.Contains(known, key) })
	if len(known) == 0 || len(unknown) == 0 {
		return nil
	}
	if image, err := s.image(ctx); err != nil || image != s.served {
		return err
	}
	return &refusal{condition.InvalidConfiguration, fmt.Sprintf(
		"image %s does not support the configuration keys %s: upgrade the broker with spec.image, or remove the settings", s.served, strings.Join(unknown, ", "))}
}

// knownKeys returns the configuration keys of the running broker, or else the recorded keys; none if neither is to be had.
func (s *scope) knownKeys(ctx context.Context) []string {
	if state, known := s.configState(ctx); known {
		return keysOf(state)
	}
	if s.volume == nil || s.volume.Annotations[annotationImage] != s.served {
		return nil
	}
	return strings.Fields(s.volume.Annotations[annotationKeys])
}

func keysOf(state adminapi.ConfigState) (names []string) {
	for _, k := range state.Keys {
		names = append(names, k.Name)
	}
	return names
}
