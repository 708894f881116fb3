package v1

import (
	"cmp"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// Topology is the common interface of the kinds that live inside a broker.
// +kubebuilder:object:generate=false
type Topology interface {
	metav1.Object
	runtime.Object
	// BrokerName returns the name of the MessageBroker in which the object lives; empty where a Secret names the broker.
	BrokerName() string
	// Reference returns the reference to the object's broker.
	Reference() BrokerReference
	// VirtualHost returns the virtual host that the object is in, or represents; empty for objects of the whole broker.
	VirtualHost() string
	// NameInBroker returns the object's name there.
	NameInBroker() string
	// Deletion returns the action in the broker when the object is deleted.
	Deletion() DeletionPolicy
	// Managed returns how the operator synchronises the object with the broker.
	Managed() *Management
	// Common returns the part of the status that every kind has. It may be written to.
	Common() *TopologyStatus
}

// BrokerReference names a broker: a MessageBroker, or one that the operator does not run.
// +kubebuilder:validation:XValidation:rule="has(self.name) != has(self.connectionSecret)",message="brokerRef needs exactly one of name, for a MessageBroker, and connectionSecret, for a broker elsewhere"
// +kubebuilder:validation:XValidation:rule="!has(self.__namespace__) || has(self.name)",message="brokerRef.namespace is that of a MessageBroker and goes with name: a connectionSecret is always in the object's own namespace"
type BrokerReference struct {
	// Name of the MessageBroker.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +optional
	Name string `json:"name,omitempty"`
	// Namespace of the MessageBroker; unset, that of the object. Another one has to be allowed by the MessageBroker's
	// spec.allowedNamespaces.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +optional
	Namespace string `json:"namespace,omitempty"`
	// ConnectionSecret names a Secret in the object's namespace that says how to reach the admin API of a broker which this
	// operator does not run: url (https://HOST:PORT), username and password or token or tls.crt and tls.key, and ca.crt if its
	// certificate is from a private CA.
	// +optional
	ConnectionSecret *LocalReference `json:"connectionSecret,omitempty"`
}

// LocalReference names an object in the same namespace.
type LocalReference struct {
	// Name of the object.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name"`
}

// DeletionPolicy is the treatment of an object in the broker when its Kubernetes object is deleted.
type DeletionPolicy string

// The deletion policies. Each kind admits those that make sense for it.
const (
	// DeletionRetain leaves the object in the broker.
	DeletionRetain DeletionPolicy = "Retain"
	// DeletionDelete deletes it, with its contents.
	DeletionDelete DeletionPolicy = "Delete"
	// DeletionDeleteIfEmpty waits until a queue, or all of a virtual host, holds no messages or other data, or until none wait for a link or a rule.
	DeletionDeleteIfEmpty DeletionPolicy = "DeleteIfEmpty"
	// DeletionDeleteIfUnused waits until a queue has no consumers, an exchange nothing bound from it, a virtual host and a user
	// no connections, and a policy applies to nothing.
	DeletionDeleteIfUnused DeletionPolicy = "DeleteIfUnused"
)

// PlanAnnotation, with any value but "false", turns reconciliation of an object into a dry run: the result is in
// status.plan.
const PlanAnnotation = "messaging.turnstone.dev/plan"

// IsPlanned reports whether the operator must only report the planned change for an object. An unexpected value of the
// annotation more likely means a plan than not, and a plan can be carried out later.
func IsPlanned(o metav1.Object) bool {
	v, ok := o.GetAnnotations()[PlanAnnotation]
	return ok && v != "false"
}

// Management controls how the operator synchronises an object with the broker.
type Management struct {
	// DriftPolicy is the reaction to a change or deletion made directly in the broker: Correct reverts it, Report only
	// sets the condition Drifted with the differences, Ignore does nothing.
	// +kubebuilder:default=Correct
	// +kubebuilder:validation:Enum=Correct;Report;Ignore
	// +optional
	DriftPolicy DriftPolicy `json:"driftPolicy,omitempty"`
	// OwnershipPolicy is Exclusive when only this object may manage the resource in the broker. Several Shared objects
	// with the same content manage it together; it is deleted with the last of them.
	// +kubebuilder:default=Exclusive
	// +kubebuilder:validation:Enum=Exclusive;Shared
	// +optional
	OwnershipPolicy OwnershipPolicy `json:"ownershipPolicy,omitempty"`
	// Adopt takes over a resource that exists in the broker with another owner or other settings, and updates it. Settings
	// that cannot change in place are reported in the condition Ready. A resource without an owner and with equal settings
	// is taken over without this field.
	// +optional
	Adopt bool `json:"adopt,omitempty"`
}

// DriftPolicy is the reaction to drift.
type DriftPolicy string

// The drift policies.
const (
	DriftCorrect DriftPolicy = "Correct"
	DriftReport  DriftPolicy = "Report"
	DriftIgnore  DriftPolicy = "Ignore"
)

// OwnershipPolicy is whether one or several Kubernetes objects manage a resource in a broker.
type OwnershipPolicy string

// The ownership policies.
const (
	OwnershipExclusive OwnershipPolicy = "Exclusive"
	OwnershipShared    OwnershipPolicy = "Shared"
)

// TopologyStatus is the status that every kind inside a broker has.
type TopologyStatus struct {
	// ObservedGeneration is the generation to which the conditions refer.
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Conditions are Ready (the broker has the object with these settings), Reconciling, Stalled and, with driftPolicy
	// Report, Drifted, whose message lists the differences. All but Ready are present only while true.
	// +listType=map
	// +listMapKey=type
	// +optional
	Conditions []metav1.Condition `json:"conditions,omitempty"`
	// Plan is the result of a dry run, present while the object has the annotation messaging.turnstone.dev/plan.
	// +optional
	Plan *Plan `json:"plan,omitempty"`
	// Applied records which generation of this object was last sent to the broker, and to which data directory.
	// +optional
	Applied *Applied `json:"applied,omitempty"`
}

// PlanAction is the change that a dry run would make.
type PlanAction string

// The actions.
const (
	PlanCreate   PlanAction = "create"
	PlanUpdate   PlanAction = "update"   // in place
	PlanRecreate PlanAction = "recreate" // it cannot be changed in place: it must be deleted first
	PlanDelete   PlanAction = "delete"
	PlanAdopt    PlanAction = "adopt" // take it over, and change the fields that differ
	PlanNone     PlanAction = "none"
)

// Plan is the result of a dry run.
type Plan struct {
	// Action is create, update, recreate, delete, adopt or none. For recreate, delete the resource in the broker yourself:
	// the operator never does.
	// +kubebuilder:validation:Enum=create;update;recreate;delete;adopt;none
	Action PlanAction `json:"action"`
	// Message is the reason why there is nothing to do, or why the change is not possible.
	// +optional
	Message string `json:"message,omitempty"`
	// Changes are the fields that would change, by their names in the broker's admin API.
	// +kubebuilder:validation:MaxItems=256
	// +listType=atomic
	// +optional
	Changes []PlannedChange `json:"changes,omitempty"`
	// MessagesLost is the number of messages that would be lost, or that block the deletion.
	// +optional
	MessagesLost int64 `json:"messagesLost,omitempty"`
	// ConsumersCut is the number of consumers that would be cancelled, or that block the deletion.
	// +optional
	ConsumersCut int64 `json:"consumersCut,omitempty"`
	// BindingsLost is the number of bindings that would be deleted too, or that block the deletion.
	// +optional
	BindingsLost int64 `json:"bindingsLost,omitempty"`
	// ConnectionsCut is the number of connections that would be closed, or that block the deletion.
	// +optional
	ConnectionsCut int64 `json:"connectionsCut,omitempty"`
	// DataLost counts the other data that would be lost, or that block the deletion, such as "2 devices, 1 job".
	// +kubebuilder:validation:MaxLength=1024
	// +optional
	DataLost string `json:"dataLost,omitempty"`
}

// PlannedChange is one field that would change. Old and new are JSON; absent where the field is not set.
type PlannedChange struct {
	// Field is its path, such as arguments.x-max-length.
	Field string `json:"field"`
	// Old is its value in the broker.
	// +optional
	Old string `json:"old,omitempty"`
	// New is its value as written here.
	// +optional
	New string `json:"new,omitempty"`
}

// Applied records the state that was last sent to a broker. A later difference counts as drift only for this generation and
// this data directory.
type Applied struct {
	// Generation of the object.
	Generation int64 `json:"generation"`
	// Incarnation identifies the broker's data directory. A broker that lost its data has a new one.
	Incarnation string `json:"incarnation"`
	// DeletionPolicy is the policy that the broker has recorded with the resource.
	// +optional
	DeletionPolicy DeletionPolicy `json:"deletionPolicy,omitempty"`
	// Revision of a resource with secrets in the broker. An earlier one there has come back with a backup.
	// +optional
	Revision int64 `json:"revision,omitempty"`
}

func nameOr(name string, o metav1.Object) string {
	return cmp.Or(name, o.GetName())
}
