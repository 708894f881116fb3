package v1

import (
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
)

// Service describes the Service for clients.
// +kubebuilder:validation:XValidation:rule="self.type == 'LoadBalancer' || !(has(self.loadBalancerClass) || has(self.loadBalancerSourceRanges))",message="loadBalancerClass and loadBalancerSourceRanges need type LoadBalancer"
// +kubebuilder:validation:XValidation:rule="self.type != 'ClusterIP' || !(has(self.nodePorts) || has(self.externalTrafficPolicy))",message="nodePorts and externalTrafficPolicy need type NodePort or LoadBalancer"
// +kubebuilder:validation:XValidation:rule="self.type != 'ClusterIP' || !has(self.ports)",message="ports are those that are reached from outside and need type NodePort or LoadBalancer"
// +kubebuilder:validation:XValidation:rule="!has(self.ipFamilies) || self.ipFamilies.size() < 2 || has(self.ipFamilyPolicy) && self.ipFamilyPolicy != 'SingleStack'",message="two ipFamilies need ipFamilyPolicy PreferDualStack or RequireDualStack"
type Service struct {
	// Type of the Service.
	// +kubebuilder:default=ClusterIP
	// +kubebuilder:validation:Enum=ClusterIP;NodePort;LoadBalancer
	// +optional
	Type corev1.ServiceType `json:"type,omitempty"`
	// Ports that the Service BROKER-external exposes. Unset, the clients' ports with TLS and the ports in nodePorts.
	// Inside the cluster all ports are reached.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=13
	// +kubebuilder:validation:items:Enum=mqtt;mqtts;amqp;amqps;https;ws;wss;stomp;stomps;stompws;stompwss;openwire;openwires
	// +listType=set
	// +optional
	Ports []string `json:"ports,omitempty"`
	// Annotations of the Service, such as those that load balancers read.
	// +optional
	Annotations map[string]string `json:"annotations,omitempty"`
	// Labels of the Services for clients.
	// +kubebuilder:validation:MaxProperties=64
	// +kubebuilder:validation:XValidation:rule="!('app.kubernetes.io/name' in self || 'app.kubernetes.io/instance' in self || 'app.kubernetes.io/managed-by' in self)",message="app.kubernetes.io/name, instance and managed-by are the operator's"
	// +optional
	Labels map[string]string `json:"labels,omitempty"`
	// TrafficDistribution of the Services for clients, which keeps clients in their zone or on their node where a pod serves there.
	// +kubebuilder:validation:Enum=PreferClose;PreferSameZone;PreferSameNode
	// +optional
	TrafficDistribution *string `json:"trafficDistribution,omitempty"`
	// LoadBalancerClass chooses the implementation; it cannot be changed while the type is LoadBalancer.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=316
	// +optional
	LoadBalancerClass *string `json:"loadBalancerClass,omitempty"`
	// LoadBalancerSourceRanges are the networks from which the load balancer takes clients, such as 10.0.0.0/8.
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=64
	// +kubebuilder:validation:items:XValidation:rule="isCIDR(self)",message="must be a network such as 10.0.0.0/8 or fd00::/8"
	// +listType=set
	// +optional
	LoadBalancerSourceRanges []string `json:"loadBalancerSourceRanges,omitempty"`
	// ExternalTrafficPolicy Local keeps the addresses of clients, which then reach only the node of the pod.
	// +kubebuilder:validation:Enum=Cluster;Local
	// +optional
	ExternalTrafficPolicy corev1.ServiceExternalTrafficPolicy `json:"externalTrafficPolicy,omitempty"`
	// NodePorts are fixed ports of nodes; those that are unset are given by the cluster.
	// +optional
	NodePorts *NodePorts `json:"nodePorts,omitempty"`
	// IPFamilies of the Services, the first one primary. The broker itself listens on all.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=2
	// +kubebuilder:validation:items:Enum=IPv4;IPv6
	// +listType=set
	// +optional
	IPFamilies []corev1.IPFamily `json:"ipFamilies,omitempty"`
	// IPFamilyPolicy of the Services.
	// +kubebuilder:validation:Enum=SingleStack;PreferDualStack;RequireDualStack
	// +optional
	IPFamilyPolicy *corev1.IPFamilyPolicy `json:"ipFamilyPolicy,omitempty"`
}

// NetworkPolicy describes the NetworkPolicy of the broker's pods. Policies are additive: no other one can deny traffic that this one
// allows.
type NetworkPolicy struct {
	// Enabled false creates no NetworkPolicy: only your own apply.
	// +kubebuilder:default=true
	// +optional
	Enabled *bool `json:"enabled,omitempty"`
	// From are the peers, as in a NetworkPolicy, that may connect to the ports of clients and devices; empty allows all.
	// +kubebuilder:validation:MaxItems=64
	// +listType=atomic
	// +optional
	From []networkingv1.NetworkPolicyPeer `json:"from,omitempty"`
	// AdminFrom are the peers that may connect to the port of the admin API and of the metrics, beside the namespace of the operator;
	// empty adds none.
	// +kubebuilder:validation:MaxItems=64
	// +listType=atomic
	// +optional
	AdminFrom []networkingv1.NetworkPolicyPeer `json:"adminFrom,omitempty"`
	// LoginServers are the peers to which the broker may connect while a login source has a server; empty allows all.
	// +kubebuilder:validation:MaxItems=64
	// +listType=atomic
	// +optional
	LoginServers []networkingv1.NetworkPolicyPeer `json:"loginServers,omitempty"`
}

// NodePorts are ports of the cluster's nodes. The valid range is a setting of the cluster.
type NodePorts struct {
	// MQTT is the port for MQTT.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +optional
	MQTT int32 `json:"mqtt,omitempty"`
	// MQTTS is the port for MQTT with TLS.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +optional
	MQTTS int32 `json:"mqtts,omitempty"`
	// AMQP is the port for AMQP.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +optional
	AMQP int32 `json:"amqp,omitempty"`
	// AMQPS is the port for AMQP with TLS.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +optional
	AMQPS int32 `json:"amqps,omitempty"`
	// Admin is the port for the admin API.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +optional
	Admin int32 `json:"admin,omitempty"`
	// WS is the port for WebSocket.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +optional
	WS int32 `json:"ws,omitempty"`
	// WSS is the port for WebSocket with TLS.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +optional
	WSS int32 `json:"wss,omitempty"`
	// STOMP is the port for STOMP.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +optional
	STOMP int32 `json:"stomp,omitempty"`
	// STOMPS is the port for STOMP with TLS.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +optional
	STOMPS int32 `json:"stomps,omitempty"`
	// STOMPWS is the port for STOMP over WebSocket.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +optional
	STOMPWS int32 `json:"stompws,omitempty"`
	// STOMPWSS is the port for STOMP over WebSocket with TLS.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +optional
	STOMPWSS int32 `json:"stompwss,omitempty"`
	// OpenWire is the port for OpenWire.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +optional
	OpenWire int32 `json:"openwire,omitempty"`
	// OpenWires is the port for OpenWire with TLS.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +optional
	OpenWires int32 `json:"openwires,omitempty"`
}

// WebSocket configures MQTT over WebSocket.
type WebSocket struct {
	// Path that requests must have; unset, any will do. Changing it restarts the pod.
	// +kubebuilder:validation:Pattern=`^/[^?#\s]*$`
	// +kubebuilder:validation:MaxLength=255
	// +optional
	Path string `json:"path,omitempty"`
	// Origins of pages that may connect, such as *.example.com; none is all. Changing it restarts the pod.
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=253
	// +listType=atomic
	// +optional
	Origins []string `json:"origins,omitempty"`
	// Ingress exposes it outside the cluster.
	// +optional
	Ingress *Ingress `json:"ingress,omitempty"`
	// Gateway exposes it by an HTTPRoute of the Gateway API.
	// +optional
	Gateway *Gateway `json:"gateway,omitempty"`
}

// ServiceBus configures how clients of Azure Service Bus come in.
type ServiceBus struct {
	// VHost is for users with permissions in several virtual hosts; unset, /.
	// +kubebuilder:validation:MaxLength=255
	// +optional
	VHost string `json:"vhost,omitempty"`
}

// ManagementPage describes the access to the web page on the admin listener.
type ManagementPage struct {
	// Ingress, as in webSocket, exposes the page and the admin API; networkPolicy.adminFrom must list its controller.
	// +optional
	Ingress *Ingress `json:"ingress,omitempty"`
}

// Ingress describes the Ingress of a listener.
type Ingress struct {
	// ClassName of the controller; unset, the cluster's default.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +optional
	ClassName *string `json:"className,omitempty"`
	// Host that clients name.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Host string `json:"host"`
	// TLSSecretRef names the Secret with the certificate that the Ingress shows; unset, it serves without TLS.
	// +optional
	TLSSecretRef *LocalReference `json:"tlsSecretRef,omitempty"`
	// Annotations of the Ingress, such as timeouts.
	// +optional
	Annotations map[string]string `json:"annotations,omitempty"`
}

// Gateway describes the HTTPRoute of the WebSocket listener.
type Gateway struct {
	// ParentRefs are the Gateways to attach to.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +listType=atomic
	ParentRefs []GatewayReference `json:"parentRefs"`
	// Hostnames that clients name; none is all of the Gateway.
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=253
	// +listType=set
	// +optional
	Hostnames []string `json:"hostnames,omitempty"`
}

// ListenerRoute passes traffic from Gateways through to a listener.
// +kubebuilder:validation:XValidation:rule="!has(self.hostnames) || self.listener in ['mqtts', 'amqps', 'stomps', 'openwires', 'iots']",message="hostnames require TLS: only mqtts, amqps, stomps, openwires and iots have them"
type ListenerRoute struct {
	// Listener that gets the traffic; iots is the listener of fleets.
	// +kubebuilder:validation:Enum=mqtt;mqtts;amqp;amqps;stomp;stomps;openwire;openwires;iots
	Listener string `json:"listener"`
	// ParentRefs are the Gateways to attach to.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +listType=atomic
	ParentRefs []GatewayReference `json:"parentRefs"`
	// Hostnames make it a TLSRoute, for clients that name one of them in their TLS handshake. Without them it is a TCPRoute, which has a port of the
	// Gateway for itself.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=253
	// +listType=set
	// +optional
	Hostnames []string `json:"hostnames,omitempty"`
}

// GatewayReference names a Gateway.
type GatewayReference struct {
	// Name of the Gateway.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name"`
	// Namespace of the Gateway; unset, that of the MessageBroker.
	// +kubebuilder:validation:MaxLength=63
	// +optional
	Namespace string `json:"namespace,omitempty"`
	// SectionName is a listener of the Gateway; unset, all.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	SectionName string `json:"sectionName,omitempty"`
}

// AdminService describes the Service of the admin API.
// +kubebuilder:validation:XValidation:rule="self.type == 'LoadBalancer' || !has(self.loadBalancerSourceRanges)",message="loadBalancerSourceRanges needs type LoadBalancer"
type AdminService struct {
	// Type of the Service.
	// +kubebuilder:default=ClusterIP
	// +kubebuilder:validation:Enum=ClusterIP;NodePort;LoadBalancer
	// +optional
	Type corev1.ServiceType `json:"type,omitempty"`
	// Annotations of the Service.
	// +optional
	Annotations map[string]string `json:"annotations,omitempty"`
	// Labels of the Service.
	// +kubebuilder:validation:MaxProperties=64
	// +kubebuilder:validation:XValidation:rule="!('app.kubernetes.io/name' in self || 'app.kubernetes.io/instance' in self || 'app.kubernetes.io/managed-by' in self)",message="app.kubernetes.io/name, instance and managed-by are the operator's"
	// +optional
	Labels map[string]string `json:"labels,omitempty"`
	// TrafficDistribution of the Service, which keeps clients in their zone or on their node where a pod serves there.
	// +kubebuilder:validation:Enum=PreferClose;PreferSameZone;PreferSameNode
	// +optional
	TrafficDistribution *string `json:"trafficDistribution,omitempty"`
	// LoadBalancerSourceRanges are the networks that may connect.
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=64
	// +kubebuilder:validation:items:XValidation:rule="isCIDR(self)",message="must be a network such as 10.0.0.0/8 or fd00::/8"
	// +listType=set
	// +optional
	LoadBalancerSourceRanges []string `json:"loadBalancerSourceRanges,omitempty"`
}
