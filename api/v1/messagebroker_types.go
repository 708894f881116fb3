package v1

import (
	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// MaxReplicas is the largest spec.replicas.
const MaxReplicas = 5

// MessageBrokerSpec is the wanted state of a broker.
// +kubebuilder:validation:XValidation:rule="!has(self.replicas) || self.replicas <= 1 || !(has(self.standalone) && self.standalone || has(self.storage) && has(self.storage.ephemeral) && self.storage.ephemeral)",message="several replicas need volumes and a peer listener: unset standalone and storage.ephemeral"
// +kubebuilder:validation:XValidation:rule="!(has(self.deviceService) && (!has(self.fleets) || size(self.fleets) == 0)) || oldSelf.hasValue() && has(oldSelf.value().deviceService) && (!has(oldSelf.value().fleets) || size(oldSelf.value().fleets) == 0)",optionalOldSelf=true,message="deviceService needs fleets"
// +kubebuilder:validation:XValidation:rule="!(has(self.listeners) && self.listeners.exists(l, l in ['ws', 'wss']) && !has(self.webSocket)) || oldSelf.hasValue() && has(oldSelf.value().listeners) && oldSelf.value().listeners.exists(l, l in ['ws', 'wss']) && !has(oldSelf.value().webSocket)",optionalOldSelf=true,message="the listeners ws and wss need webSocket"
// +kubebuilder:validation:XValidation:rule="!(has(self.listeners) && self.listeners.exists(l, l in ['stomp', 'stomps']) && !has(self.stomp) && !has(self.activeMQ)) || oldSelf.hasValue() && has(oldSelf.value().listeners) && oldSelf.value().listeners.exists(l, l in ['stomp', 'stomps']) && !has(oldSelf.value().stomp) && !has(oldSelf.value().activeMQ)",optionalOldSelf=true,message="the listeners stomp and stomps need stomp"
// +kubebuilder:validation:XValidation:rule="!(has(self.listeners) && self.listeners.exists(l, l in ['stompws', 'stompwss']) && !(has(self.stomp) ? self.stomp.?webSocket.orValue(false) : has(self.activeMQ))) || oldSelf.hasValue() && has(oldSelf.value().listeners) && oldSelf.value().listeners.exists(l, l in ['stompws', 'stompwss']) && !(has(oldSelf.value().stomp) ? oldSelf.value().stomp.?webSocket.orValue(false) : has(oldSelf.value().activeMQ))",optionalOldSelf=true,message="the listeners stompws and stompwss need stomp.webSocket"
// +kubebuilder:validation:XValidation:rule="!(has(self.listeners) && self.listeners.exists(l, l in ['openwire', 'openwires']) && !has(self.openWire) && !has(self.activeMQ)) || oldSelf.hasValue() && has(oldSelf.value().listeners) && oldSelf.value().listeners.exists(l, l in ['openwire', 'openwires']) && !has(oldSelf.value().openWire) && !has(oldSelf.value().activeMQ)",optionalOldSelf=true,message="the listeners openwire and openwires need openWire"
type MessageBrokerSpec struct {
	// Replicas is the number of pods: 1, 3 or 5, each with all data; or 0 to hibernate the broker, which keeps the data.
	// +kubebuilder:default=1
	// +kubebuilder:validation:XValidation:rule="self in [0, 1, 3, 5]",message="replicas must be 1, 3 or 5, or 0 to hibernate: a majority must agree, so 2 pods survive no more failures than 1, and 4 no more than 3"
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2147483647
	// +optional
	Replicas *int32 `json:"replicas,omitempty"`
	// Standalone runs one pod without a peer listener, which keeps transient messages off the disk. Changing it restarts
	// the pod. Unset, it is false for new brokers and unchanged for others.
	// +optional
	Standalone *bool `json:"standalone,omitempty"`
	// Image of the broker; unset, the operator's default when the broker is created, and afterwards according to
	// upgrades.
	// +kubebuilder:validation:MaxLength=512
	// +optional
	Image string `json:"image,omitempty"`
	// Upgrades handles a new default image, if image is unset: Manual only sets the condition
	// UpgradeAvailable, Automatic upgrades one broker at a time.
	// +kubebuilder:validation:Enum=Manual;Automatic
	// +optional
	Upgrades Upgrades `json:"upgrades,omitempty"`
	// ImagePullPolicy as in a container.
	// +kubebuilder:validation:Enum=Always;IfNotPresent;Never
	// +optional
	ImagePullPolicy corev1.PullPolicy `json:"imagePullPolicy,omitempty"`
	// ImagePullSecrets are Secrets in the namespace to pull the image with.
	// +kubebuilder:validation:MaxItems=16
	// +listType=atomic
	// +optional
	ImagePullSecrets []LocalReference `json:"imagePullSecrets,omitempty"`
	// Resources of the broker's container; unset, 100m CPU and 256Mi of memory are requested and nothing is limited.
	// A value replaces both requests.
	// +optional
	Resources *Resources `json:"resources,omitempty"`
	// Storage is the volume that holds messages and metadata.
	// +kubebuilder:default={}
	// +optional
	Storage Storage `json:"storage,omitzero"`
	// Service describes the Services for clients.
	// +kubebuilder:default={}
	// +optional
	Service Service `json:"service,omitzero"`
	// AdminService adds the Service BROKER-admin for the admin API alone.
	// +optional
	AdminService *AdminService `json:"adminService,omitempty"`
	// Management exposes the broker's web page. Changing it restarts nothing.
	// +optional
	Management *ManagementPage `json:"management,omitempty"`
	// NetworkPolicy restricts who may connect, where the cluster enforces it. Unset, only
	// the admin port is restricted.
	// +optional
	NetworkPolicy *NetworkPolicy `json:"networkPolicy,omitempty"`
	// Listeners beside that of the admin API; unset, all. Changing them restarts the pod.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=12
	// +kubebuilder:validation:items:Enum=mqtt;mqtts;amqp;amqps;ws;wss;stomp;stomps;stompws;stompwss;openwire;openwires
	// +listType=set
	// +optional
	Listeners []string `json:"listeners,omitempty"`
	// WebSocket serves MQTT over WebSocket, on ports 8083 and, with TLS, 8084. Setting and removing it restarts the pod.
	// +optional
	WebSocket *WebSocket `json:"webSocket,omitempty"`
	// STOMP serves STOMP, on ports 61613 and, with TLS, 61614. Changing it restarts the pods.
	// +optional
	STOMP *STOMP `json:"stomp,omitempty"`
	// OpenWire, set to {}, serves ActiveMQ's clients, on ports 61616 and, with TLS, 61617. Setting and removing it restarts the pods.
	// +optional
	OpenWire *OpenWire `json:"openWire,omitempty"`
	// ActiveMQ gives virtual hosts the destinations of ActiveMQ. It implies openWire and, unless stomp is set, stomp with webSocket.
	// Changing it restarts the pods.
	// +optional
	ActiveMQ *ActiveMQ `json:"activeMQ,omitempty"`
	// ServiceBus lets amqp and amqps serve Azure Service Bus too, and adds port 443. Setting and removing it
	// restarts the pods.
	// +optional
	ServiceBus *ServiceBus `json:"serviceBus,omitempty"`
	// Fleets of devices, which connect to the Service BROKER-devices on port 8883, 8443 or 443. Changing them restarts the pods.
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:XValidation:rule="self.filter(f, !has(f.hostNames) || size(f.hostNames) == 0).size() <= 1",message="only one fleet may lack hostNames: it gets all other clients"
	// +listType=map
	// +listMapKey=vhost
	// +optional
	Fleets []Fleet `json:"fleets,omitempty"`
	// DeviceService exposes BROKER-devices, with the fields of the same names as in service.
	// +optional
	DeviceService *DeviceService `json:"deviceService,omitempty"`
	// TLS configures the server certificate and client certificates. Unset, a generated certificate authority issues
	// the server certificate.
	// +optional
	TLS *TLS `json:"tls,omitempty"`
	// Configuration of the broker; unset keys have the broker's defaults.
	// +optional
	Configuration *Configuration `json:"configuration,omitempty"`
	// GlobalParameters are values that the broker keeps for tools, by name. Only cluster_name has an effect on the broker.
	// +kubebuilder:validation:MaxProperties=64
	// +optional
	GlobalParameters map[string]apiextensionsv1.JSON `json:"globalParameters,omitempty"`
	// SecurityContext has the user and groups of the pods, also those of backups; unset, 65532. Changing it restarts the pods.
	// +optional
	SecurityContext *SecurityContext `json:"securityContext,omitempty"`
	// NodeSelector as in a pod.
	// +optional
	NodeSelector map[string]string `json:"nodeSelector,omitempty"`
	// Tolerations as in a pod.
	// +kubebuilder:validation:MaxItems=64
	// +listType=atomic
	// +optional
	Tolerations []corev1.Toleration `json:"tolerations,omitempty"`
	// PriorityClassName as in a pod.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	PriorityClassName string `json:"priorityClassName,omitempty"`
	// Affinity as in a pod.
	// +optional
	Affinity *corev1.Affinity `json:"affinity,omitempty"`
	// TopologySpreadConstraints as in a pod.
	// +kubebuilder:validation:MaxItems=16
	// +listType=atomic
	// +optional
	TopologySpreadConstraints []corev1.TopologySpreadConstraint `json:"topologySpreadConstraints,omitempty"`
	// AntiAffinity keeps the pods on different nodes. If none is free, a pod shares one with Preferred, the default, and
	// waits with Required. Changing it restarts the pods.
	// +kubebuilder:validation:Enum=Preferred;Required
	// +optional
	AntiAffinity AntiAffinity `json:"antiAffinity,omitempty"`
	// Probes changes the timing of the broker's probes. Changing it restarts the pods.
	// +optional
	Probes *Probes `json:"probes,omitempty"`
	// PodDisruptionBudget configures the budget that lets one pod be evicted at a time.
	// +optional
	PodDisruptionBudget *PodDisruptionBudget `json:"podDisruptionBudget,omitempty"`
	// MaintenanceWindows are the times at which the operator may begin to restart pods that serve; unset, any time.
	// +kubebuilder:validation:MaxItems=16
	// +listType=atomic
	// +optional
	MaintenanceWindows []MaintenanceWindow `json:"maintenanceWindows,omitempty"`
	// ProgressDeadline is how long a change or an outage may go without progress before the broker is Stalled, and how long an object
	// in it may wait; unset, 10m.
	// +optional
	ProgressDeadline Duration `json:"progressDeadline,omitempty"`
	// PodTemplate is a strategic merge patch of the pod's template, such as for variables, volumes or sidecars. The broker's
	// container is called broker. A patch may not grant privileges on the node or of another service account, nor change the
	// broker's command, image or mounts.
	// +kubebuilder:validation:Type=object
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:pruning:PreserveUnknownFields
	// +optional
	PodTemplate *apiextensionsv1.JSON `json:"podTemplate,omitempty"`
	// AllowedNamespaces are the other namespaces whose objects may refer to the broker; unset, none may.
	// +optional
	AllowedNamespaces *AllowedNamespaces `json:"allowedNamespaces,omitempty"`
	// InheritedMetadata is labels and annotations that are added to all objects of the broker. Changing it restarts nothing.
	// +optional
	InheritedMetadata *InheritedMetadata `json:"inheritedMetadata,omitempty"`
	// ServiceAccount of the pods; unset, one without permissions.
	// +optional
	ServiceAccount *ServiceAccount `json:"serviceAccount,omitempty"`
	// Credentials are Secrets with the first users' passwords and the encryption key; unset, those are generated. Changed passwords
	// need no restart.
	// +optional
	Credentials *Credentials `json:"credentials,omitempty"`
	// LoginSources admit clients without a password in the broker, and are asked in order. Changes, also of their Secrets,
	// need no restart.
	// +kubebuilder:validation:MaxItems=32
	// +listType=map
	// +listMapKey=name
	// +optional
	LoginSources []LoginSource `json:"loginSources,omitempty"`
	// Routes lead from Gateways to listeners of MQTT, AMQP, STOMP, OpenWire and devices.
	// +kubebuilder:validation:MaxItems=9
	// +listType=map
	// +listMapKey=listener
	// +optional
	Routes []ListenerRoute `json:"routes,omitempty"`
	// Backup stores backups of the broker, made while it runs.
	// +optional
	Backup *BackupSchedule `json:"backup,omitempty"`
	// Restore fills a new broker with the data of a backup, which may come from another broker. A volume with data stays as it is.
	// +optional
	Restore *Restore `json:"restore,omitempty"`
}

// Upgrades is whether a broker follows the operator's default image.
type Upgrades string

// The upgrade policies; unset is Manual.
const (
	UpgradesManual    Upgrades = "Manual"
	UpgradesAutomatic Upgrades = "Automatic"
)

// MessageBroker is a message broker for MQTT, AMQP, STOMP and OpenWire.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:metadata:labels="servicebinding.io/provisioned-service=true"
// +kubebuilder:subresource:scale:specpath=.spec.replicas,statuspath=.status.replicas,selectorpath=.status.selector
// +kubebuilder:resource:shortName=mb,categories=turnstone
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Replicas",type=string,JSONPath=`.status.pods`
// +kubebuilder:printcolumn:name="Version",type=string,JSONPath=`.status.version`
// +kubebuilder:printcolumn:name="Connections",type=integer,JSONPath=`.status.usage.connections`
// +kubebuilder:printcolumn:name="Messages",type=integer,JSONPath=`.status.usage.messages`
// +kubebuilder:printcolumn:name="Available",type=string,JSONPath=`.status.conditions[?(@.type=="Available")].status`,priority=1
// +kubebuilder:printcolumn:name="Mode",type=string,JSONPath=`.status.mode`,priority=1
// +kubebuilder:printcolumn:name="Members",type=integer,JSONPath=`.status.memberCount`,priority=1
// +kubebuilder:printcolumn:name="Used",type=string,JSONPath=`.status.usage.storageUsed`,priority=1
// +kubebuilder:printcolumn:name="Certificate",type=string,JSONPath=`.status.certificateExpires`,priority=1
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].message`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:validation:XValidation:rule="size(self.metadata.name) <= 40 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')",message="the name of a MessageBroker must be a DNS label of at most 40 characters that begins with a letter: it names the Services and pods"
type MessageBroker struct {
	metav1.TypeMeta `json:",inline"`
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	// +kubebuilder:default={}
	// +optional
	Spec MessageBrokerSpec `json:"spec,omitzero"`
	// +kubebuilder:default={"observedGeneration":-1}
	// +optional
	Status MessageBrokerStatus `json:"status,omitzero"`
}

// WantedReplicas returns spec.replicas with its default.
func (b *MessageBroker) WantedReplicas() int {
	if b.Spec.Replicas == nil {
		return 1
	}
	return int(*b.Spec.Replicas)
}

// Hibernates reports whether the broker is to keep its data and run no pod.
func (b *MessageBroker) Hibernates() bool { return b.WantedReplicas() == 0 }

// KeepsData reports whether the volume and the credentials outlive the MessageBroker.
func (b *MessageBroker) KeepsData() bool {
	return !b.Spec.Storage.Ephemeral && b.Spec.Storage.DeletionPolicy != DeletionDelete
}

// Paused reports whether the operator is to write nothing for the broker, nor into it.
func (b *MessageBroker) Paused() bool { return b.Annotations[AnnotationPaused] == "true" }

// AnnotationPaused, with the value "true", has the operator write nothing for a MessageBroker and the objects that live in it but that
// they are paused.
const AnnotationPaused = "messaging.turnstone.dev/paused"
