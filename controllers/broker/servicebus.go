package broker

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// encryptionKey maintains the Secret under whose key a broker with spec.serviceBus or spec.fleets seals secrets. The key is generated once.
// It stays in use without those fields, since the data may have secrets that need it. Other brokers generate a key in their data directories.
func encryptionKey(ctx context.Context, s *scope) (wait, error) {
	if !resource.StoresKeys(s.broker) {
		err := s.Client.Get(ctx, client.ObjectKeyFromObject(resource.Encryption(s.broker, nil)), &corev1.Secret{})
		s.keepsEncryption = err == nil
		return wait{}, client.IgnoreNotFound(err)
	}
	old, err := s.secret(ctx, resource.Encryption(s.broker, nil))
	if err != nil {
		return wait{}, err
	}
	key := old.Data[resource.KeyEncryption]
	if len(key) == 0 {
		key = []byte(object.NewAccessKey())
	}
	_, err = s.keep(ctx, old, resource.Encryption(s.broker, key))
	return wait{}, err
}

// serviceBusEndpoint returns status.endpoints.serviceBus, for which Users with keys wait. It is empty while a pod lacks the encryption key:
// that pod would store their keys under a key of its own, which its successor does not read.
func (s *scope) serviceBusEndpoint() string {
	if s.broker.Spec.ServiceBus == nil || !s.allPods(func(p *corev1.Pod) bool { return resource.MountsEncryption(s.broker, p) }) {
		return ""
	}
	return resource.ServiceBusEndpoint(s.broker)
}

// allPods reports whether all pods have a property of the wanted template, and so do the pods to come.
func (s *scope) allPods(has func(*corev1.Pod) bool) bool {
	lacks := func(p *corev1.Pod) bool { return exists(p) && !has(p) }
	return (count(s.pods, exists) > 0 || s.finished("statefulset")) && !slices.ContainsFunc(s.pods, lacks)
}
