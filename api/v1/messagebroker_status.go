package v1

import (
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// MessageBrokerStatus is the observed state of a broker.
type MessageBrokerStatus struct {
	// ObservedGeneration is the generation to which the conditions refer.
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Conditions are Ready, Available, Reconciling and Stalled, and others while they are relevant.
	// +listType=map
	// +listMapKey=type
	// +optional
	Conditions []metav1.Condition `json:"conditions,omitempty"`
	// Replicas is the number of pods.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2147483647
	// +optional
	Replicas int32 `json:"replicas,omitempty"`
	// ReadyReplicas is the number of ready pods.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2147483647
	// +optional
	ReadyReplicas int32 `json:"readyReplicas,omitempty"`
	// Pods is READY/WANTED.
	// +optional
	Pods string `json:"pods,omitempty"`
	// Mode is Cluster if the pods have a peer listener, whatever their number, and otherwise Standalone.
	// +optional
	Mode Mode `json:"mode,omitempty"`
	// MemberCount is the number of members that the cluster has now, also during hibernation.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2147483647
	// +optional
	MemberCount int32 `json:"memberCount,omitempty"`
	// Members are the pods, if there are several.
	// +listType=atomic
	// +optional
	Members []Member `json:"members,omitempty"`
	// Progress is present while the broker is not Ready and the operator waits. It starts the progress deadline.
	// +optional
	Progress *Progress `json:"progress,omitempty"`
	// Selector is the label selector of the pods.
	// +optional
	Selector string `json:"selector,omitempty"`
	// Version of the running broker.
	// +optional
	Version string `json:"version,omitempty"`
	// Image with which the broker was last ready.
	// +optional
	Image string `json:"image,omitempty"`
	// Endpoints are how clients in the cluster reach the broker.
	// +optional
	Endpoints *Endpoints `json:"endpoints,omitempty"`
	// Binding names the Secret of the default user, as the Service Binding specification says.
	// +optional
	Binding *LocalReference `json:"binding,omitempty"`
	// AdminSecret names the Secret of the administrator.
	// +optional
	AdminSecret *LocalReference `json:"adminSecret,omitempty"`
	// CertificateExpires is the end of the server certificate's validity. It is renewed earlier.
	// +optional
	CertificateExpires *metav1.Time `json:"certificateExpires,omitempty"`
	// CertificateSerial is its serial number, in hexadecimal digits.
	// +optional
	CertificateSerial string `json:"certificateSerial,omitempty"`
	// Configuration compares the wanted configuration with the one in force.
	// +optional
	Configuration *ConfigurationStatus `json:"configuration,omitempty"`
	// Usage is the number and size of the broker's stored items. It is updated after noticeable changes only.
	// +optional
	Usage *Usage `json:"usage,omitempty"`
	// Fleets are the fleets of the spec, once all pods serve them.
	// +listType=atomic
	// +optional
	Fleets []FleetStatus `json:"fleets,omitempty"`
	// Backup is the result of the latest backups.
	// +optional
	Backup *BackupSummary `json:"backup,omitempty"`
}

// Progress is how far a change, or the recovery from an outage, has come.
type Progress struct {
	// Time is when it began or last advanced.
	Time metav1.Time `json:"time"`
	// Remaining is the lowest number so far of pods that have yet to start, restart or end.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2147483647
	Remaining int32 `json:"remaining"`
}

// Mode is whether a broker's pods can form a cluster.
type Mode string

// The modes.
const (
	ModeStandalone Mode = "Standalone"
	ModeCluster    Mode = "Cluster"
)

// Member is a pod in the cluster of a broker.
type Member struct {
	// Name of the pod.
	Name string `json:"name"`
	// Node on which the pod runs.
	// +optional
	Node string `json:"node,omitempty"`
	// State is waiting, copying, voter or leaving.
	// +optional
	State string `json:"state,omitempty"`
	// Leads counts the raft groups that it leads.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2147483647
	// +optional
	Leads int32 `json:"leads,omitempty"`
	// Obstacle says why it does not serve as a voter.
	// +optional
	Obstacle string `json:"obstacle,omitempty"`
}

// ConfigurationStatus compares the broker's active and desired configuration.
type ConfigurationStatus struct {
	// Wanted identifies the desired configuration.
	Wanted string `json:"wanted"`
	// InForce identifies the active configuration. It equals wanted once that is applied.
	// +optional
	InForce string `json:"inForce,omitempty"`
	// Pending are the keys that differ.
	// +listType=set
	// +optional
	Pending []string `json:"pending,omitempty"`
}

// Usage is the number and size of a broker's stored items.
type Usage struct {
	// Connections that are authenticated.
	Connections int64 `json:"connections"`
	// Queues, those of MQTT sessions included.
	Queues int64 `json:"queues"`
	// Messages in queues, delivered and not settled ones included.
	Messages int64 `json:"messages"`
	// StorageUsed is the space used by the broker's data.
	// +optional
	StorageUsed *resource.Quantity `json:"storageUsed,omitempty"`
	// StorageSize is the volume's size.
	// +optional
	StorageSize *resource.Quantity `json:"storageSize,omitempty"`
}

// Endpoints are URLs without credentials.
type Endpoints struct {
	// MQTT is the URL without TLS.
	MQTT string `json:"mqtt"`
	// MQTTS is the URL with TLS.
	MQTTS string `json:"mqtts"`
	// AMQP is the URL without TLS, for AMQP 0-9-1 and 1.0.
	AMQP string `json:"amqp"`
	// AMQPS is the URL with TLS.
	AMQPS string `json:"amqps"`
	// Admin is the URL of the admin API.
	Admin string `json:"admin"`
	// WS is set when spec.webSocket is.
	// +optional
	WS string `json:"ws,omitempty"`
	// WSS is ws with TLS.
	// +optional
	WSS string `json:"wss,omitempty"`
	// STOMP is set when the broker has this listener.
	// +optional
	STOMP string `json:"stomp,omitempty"`
	// STOMPS is stomp with TLS.
	// +optional
	STOMPS string `json:"stomps,omitempty"`
	// STOMPWS, for STOMP over WebSocket, begins with ws://.
	// +optional
	STOMPWS string `json:"stompws,omitempty"`
	// STOMPWSS is stompws with TLS.
	// +optional
	STOMPWSS string `json:"stompwss,omitempty"`
	// OpenWire begins with tcp://, as ActiveMQ's clients expect.
	// +optional
	OpenWire string `json:"openwire,omitempty"`
	// OpenWires is openwire with TLS, and begins with ssl://.
	// +optional
	OpenWires string `json:"openwires,omitempty"`
	// ServiceBus is set once all pods follow spec.serviceBus.
	// +optional
	ServiceBus string `json:"serviceBus,omitempty"`
	// Devices is set once all pods serve spec.fleets.
	// +optional
	Devices string `json:"devices,omitempty"`
	// External are the known URLs of the load balancer and of Ingresses. Those of node ports begin with any node's address.
	// +optional
	// +listType=atomic
	External []string `json:"external,omitempty"`
}
