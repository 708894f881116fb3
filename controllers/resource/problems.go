package resource

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// Pod returns the name of a broker's pod.
func Pod(broker string, ordinal int) string { return fmt.Sprintf("%s-%d", broker, ordinal) }

// Problems returns why a pod does not serve, from its containers and conditions. A pod that has just started has none.
func Problems(p *corev1.Pod) []string {
	var out []string
	containers := slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses)
	for _, c := range containers {
		switch {
		case c.State.Waiting != nil && !begins(c.State.Waiting):
			out = append(out, strings.TrimSuffix(fmt.Sprintf("container %s waits: %s: %s", c.Name, c.State.Waiting.Reason, c.State.Waiting.Message), ": "))
		case c.State.Terminated != nil && c.State.Terminated.ExitCode != 0:
			out = append(out, fmt.Sprintf("container %s ended: %s", c.Name, ending(c.State.Terminated)))
		}
		if last := c.LastTerminationState.Terminated; last != nil && last.ExitCode != 0 && c.RestartCount > 0 {
			out = append(out, fmt.Sprintf("container %s was restarted %d times; last it ended with %s", c.Name, c.RestartCount, ending(last)))
		}
	}
	if strings.Contains(strings.Join(out, ""), "unknown flag") && HasRestorePolicies(&p.Spec) {
		out = append(out, "the image can neither pause the links of a copy nor skip a restore: upgrade it with spec.image, or set spec.restore.links to Running and its policy to Required")
	}
	for _, c := range p.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Status == corev1.ConditionFalse {
			out = append(out, fmt.Sprintf("not scheduled: %s", c.Message))
		}
	}
	if nodeIsSilent(p) {
		return append(out, fmt.Sprintf("node %s does not answer; when it is gone for good, delete it, or taint it node.kubernetes.io/out-of-service=nodeshutdown:NoExecute, and the pod starts elsewhere", p.Spec.NodeName))
	}
	if !p.DeletionTimestamp.IsZero() {
		out = append(out, "it is being deleted")
	}
	return out
}

// BrokerContainer is the name of the broker's container.
const BrokerContainer = container

// HasFailed reports whether the broker's container of a pod has ended with an error, and has not started again. Its log then shows
// the failed run.
func HasFailed(p *corev1.Pod) bool {
	return slices.ContainsFunc(p.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool {
		end := cmp.Or(c.State.Terminated, c.LastTerminationState.Terminated)
		return c.Name == container && c.State.Running == nil && end != nil && end.ExitCode != 0
	})
}

// ending returns how a container ended, with its termination message.
func ending(t *corev1.ContainerStateTerminated) string {
	text := fmt.Sprintf("%s, exit code %d", t.Reason, t.ExitCode)
	if said := readResult(t.Message).Error; said != "" {
		text += ": " + said
	}
	return text
}

// begins reports whether a container waits because the kubelet is still preparing it, without an error.
func begins(w *corev1.ContainerStateWaiting) bool {
	return w.Message == "" && (w.Reason == "ContainerCreating" || w.Reason == "PodInitializing")
}

// nodeIsSilent reports whether the pod is not ready although its kubelet last reported all containers as ready: then
// the control plane marked it as not ready, because the kubelet does not respond any more.
func nodeIsSilent(p *corev1.Pod) bool {
	isUnready := func(c corev1.ContainerStatus) bool { return !c.Ready }
	if len(p.Spec.ReadinessGates) > 0 || len(p.Status.ContainerStatuses) == 0 || slices.ContainsFunc(p.Status.ContainerStatuses, isUnready) {
		return false
	}
	return slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionFalse
	})
}

// LastSeen returns when an event happened last, from whichever field its reporter uses.
func LastSeen(e corev1.Event) time.Time {
	if e.Series != nil {
		return e.Series.LastObservedTime.Time
	}
	return cmp.Or(e.LastTimestamp.Time, e.EventTime.Time, e.CreationTimestamp.Time)
}
