package resource

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/certificate"
)

// The settings of a member are variables, not keys of the configuration file: an image without clusters ignores them, and
// they are the same for any number of replicas, so scaling restarts nothing. Only TURNSTONE_JOIN takes its value from the ConfigMap,
// so that it can change while the template stays the same.

// PortPeer is the port at which the pods of a broker reach each other.
const PortPeer = 25671

const (
	peersVolume = "peers"
	peersDir    = "/etc/turnstone/peers"
	// keyJoin is in the ConfigMap while the cluster has several pods. The first pod then founds no cluster on an empty volume.
	keyJoin = "join"
)

// PeersName is that of the Secret and of the NetworkPolicy for the connections between a broker's pods.
func PeersName(broker string) string { return broker + "-peers" }

// PodHost returns the DNS name of a pod of a broker.
func PodHost(b *v1.MessageBroker, pod string) string {
	return pod + "." + Host(types.NamespacedName{Namespace: b.Namespace, Name: NodesService(b.Name)})
}

// PeerAddress returns the address by which the cluster knows a pod.
func PeerAddress(b *v1.MessageBroker, pod string) string {
	return net.JoinHostPort(PodHost(b, pod), strconv.Itoa(PortPeer))
}

// isMember reports whether the pods have a peer listener. The caller has decided spec.standalone where it was unset.
func isMember(b *v1.MessageBroker) bool { return b.Spec.Standalone != nil && !*b.Spec.Standalone }

// RunsMembers reports whether the pods of a StatefulSet have a peer listener.
func RunsMembers(s *appsv1.StatefulSet) bool {
	return slices.ContainsFunc(s.Spec.Template.Spec.Volumes, func(v corev1.Volume) bool {
		return v.Name == peersVolume && v.Secret != nil && v.Secret.SecretName == PeersName(s.Spec.Template.Labels[LabelInstance])
	})
}

// makeMember adds the peer listener to a pod, and spreads the pods unless the spec places them.
func makeMember(p *corev1.PodSpec, b *v1.MessageBroker) {
	p.Volumes = append(p.Volumes, secretVolume(peersVolume, PeersName(b.Name), KeyCA, corev1.TLSCertKey, corev1.TLSPrivateKeyKey))
	c := &p.Containers[0]
	c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{Name: peersVolume, MountPath: peersDir, ReadOnly: true})
	c.Ports = append(c.Ports, corev1.ContainerPort{Name: "peer", ContainerPort: PortPeer, Protocol: corev1.ProtocolTCP})
	c.Env = append(c.Env, memberVariables(b)...)
	for i := range p.InitContainers { // the restore
		p.InitContainers[i].Env = append(p.InitContainers[i].Env, memberVariables(b)...)
	}
	spread(p, b)
	if b.Spec.AntiAffinity == v1.AntiAffinityRequired {
		separate(p, b)
	}
}

// separate forbids two pods on one node. The scheduler requires all terms, so the spec's own terms hold too.
func separate(p *corev1.PodSpec, b *v1.MessageBroker) {
	p.Affinity = cmp.Or(p.Affinity, &corev1.Affinity{})
	anti := cmp.Or(p.Affinity.PodAntiAffinity, &corev1.PodAntiAffinity{})
	anti.RequiredDuringSchedulingIgnoredDuringExecution = append(anti.RequiredDuringSchedulingIgnoredDuringExecution,
		corev1.PodAffinityTerm{TopologyKey: corev1.LabelHostname, LabelSelector: &metav1.LabelSelector{MatchLabels: Selector(b.Name)}})
	p.Affinity.PodAntiAffinity = anti
}

func memberVariables(b *v1.MessageBroker) []corev1.EnvVar {
	return []corev1.EnvVar{
		{Name: "TURNSTONE_NAME", ValueFrom: &corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{APIVersion: "v1", FieldPath: "metadata.name"}}},
		{Name: "TURNSTONE_FOUNDER", Value: Pod(b.Name, 0)},
		{Name: "TURNSTONE_JOIN", ValueFrom: &corev1.EnvVarSource{ConfigMapKeyRef: &corev1.ConfigMapKeySelector{
			LocalObjectReference: corev1.LocalObjectReference{Name: b.Name}, Key: keyJoin, Optional: new(true),
		}}},
		{Name: "TURNSTONE_PEER_LISTEN", Value: fmt.Sprintf(":%d", PortPeer)},
		{Name: "TURNSTONE_PEER_ADDRESS", Value: PeerAddress(b, "$(TURNSTONE_NAME)")},
		{Name: "TURNSTONE_PEER_CERTS", Value: peersDir},
	}
}

// spread prefers other zones and other nodes. The nodes are no second constraint: the scheduler does not score a node that lacks
// the key of any constraint, and many clusters have no zones.
func spread(p *corev1.PodSpec, b *v1.MessageBroker) {
	if len(p.TopologySpreadConstraints) > 0 || p.Affinity != nil && p.Affinity.PodAntiAffinity != nil {
		return
	}
	const strongest = 100
	peers := &metav1.LabelSelector{MatchLabels: Selector(b.Name)}
	p.TopologySpreadConstraints = []corev1.TopologySpreadConstraint{
		{MaxSkew: 1, TopologyKey: corev1.LabelTopologyZone, WhenUnsatisfiable: corev1.ScheduleAnyway, LabelSelector: peers},
	}
	p.Affinity = cmp.Or(p.Affinity, &corev1.Affinity{})
	p.Affinity.PodAntiAffinity = &corev1.PodAntiAffinity{PreferredDuringSchedulingIgnoredDuringExecution: []corev1.WeightedPodAffinityTerm{
		{Weight: strongest, PodAffinityTerm: corev1.PodAffinityTerm{TopologyKey: corev1.LabelHostname, LabelSelector: peers}},
	}}
}

// PeersSecret returns the Secret with the certificate that all pods show to each other, and the authorities that they trust.
func PeersSecret(b *v1.MessageBroker, pair certificate.Pair, bundle []byte) *corev1.Secret {
	return tlsSecret(b, PeersName(b.Name), pair, bundle)
}

// PeersPolicy returns the NetworkPolicy that lets the pods of a broker find and reach each other.
func PeersPolicy(b *v1.MessageBroker) *networkingv1.NetworkPolicy {
	n := networkPolicy(b, PeersName(b.Name), networkingv1.PolicyTypeIngress, networkingv1.PolicyTypeEgress)
	peers := []networkingv1.NetworkPolicyPeer{{PodSelector: &n.Spec.PodSelector}}
	n.Spec.Ingress = []networkingv1.NetworkPolicyIngressRule{{From: peers, Ports: tcpPorts(PortPeer)}}
	n.Spec.Egress = []networkingv1.NetworkPolicyEgressRule{toDNS(), {To: peers, Ports: tcpPorts(PortPeer)}}
	return n
}
