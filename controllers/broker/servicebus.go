package broker

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/turnstone-mq/turnstone/controllers/resource"
)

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
