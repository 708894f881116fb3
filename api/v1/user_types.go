package v1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// UserSpec is the wanted state of a User.
// +kubebuilder:validation:XValidation:rule="self.brokerRef == oldSelf.brokerRef",message="brokerRef cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="(has(self.name) ? [self.name] : []) == (has(oldSelf.name) ? [oldSelf.name] : [])",message="name cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="!(has(self.passwordSecretRef) && has(self.passwordHashSecretRef))",message="passwordSecretRef and passwordHashSecretRef exclude each other: a user has one password"
// +kubebuilder:validation:XValidation:rule="!has(self.passwordRevision) || self.passwordRevision == 0 || !(has(self.passwordSecretRef) || has(self.passwordHashSecretRef))",message="passwordRevision is for generated passwords: change the Secret instead"
// +kubebuilder:validation:XValidation:rule="!has(self.ownershipPolicy) || self.ownershipPolicy != 'Shared' || has(self.passwordSecretRef) || has(self.passwordHashSecretRef) || has(self.serviceAccountName)",message="a Shared user needs passwordSecretRef: a generated password cannot be shared"
// +kubebuilder:validation:XValidation:rule="(has(self.serviceAccountName) ? [self.serviceAccountName] : []) == (has(oldSelf.serviceAccountName) ? [oldSelf.serviceAccountName] : [])",message="serviceAccountName cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="!has(self.serviceAccountName) || !(has(self.name) || has(self.passwordSecretRef) || has(self.passwordHashSecretRef) || has(self.passwordRevision))",message="a service account has its own name and no password: remove name and the fields of passwords"
// +kubebuilder:validation:XValidation:rule="!has(self.accessKey) || !has(self.ownershipPolicy) || self.ownershipPolicy != 'Shared'",message="a Shared user cannot have accessKey: a generated key cannot be shared"
type UserSpec struct {
	// BrokerRef names the broker.
	BrokerRef  BrokerReference `json:"brokerRef"`
	Management `json:",inline"`
	// Name of the user in the broker; unset, that of the object.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:XValidation:rule="size(bytes(self)) <= 255 && !self.contains('\u0000')",message="name must be at most 255 bytes of UTF-8 without NUL"
	// +optional
	Name string `json:"name,omitempty"`
	// ServiceAccountName names a service account of this namespace, whose pods log in as the user with their tokens. The user has no
	// password, and its name in the broker is system:serviceaccount:NAMESPACE:NAME.
	// +kubebuilder:validation:MaxLength=169
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$`
	// +optional
	ServiceAccountName string `json:"serviceAccountName,omitempty"`
	// PasswordSecretRef names the Secret with the password. Unset, a password is generated and stored in the
	// user's own Secret. A changed password takes effect without a restart.
	// +optional
	PasswordSecretRef *PasswordReference `json:"passwordSecretRef,omitempty"`
	// PasswordHashSecretRef names the Secret with a hash of the password, in the form
	// $argon2id$v=19$m=…,t=…,p=…$salt$hash or one of RabbitMQ's behind $rabbit-sha256$ or $rabbit-sha512$. SCRAM is not
	// for such a user, and its binding has no password.
	// +optional
	PasswordHashSecretRef *HashReference `json:"passwordHashSecretRef,omitempty"`
	// PasswordRevision of a generated password: another number generates a new password.
	// +kubebuilder:validation:Minimum=0
	// +optional
	PasswordRevision int32 `json:"passwordRevision,omitempty"`
	// Secret describes the Secret with which applications connect as the user.
	// +optional
	Secret *UserSecret `json:"secret,omitempty"`
	// RotationOverlap is how long the previous password remains valid after a change.
	// +kubebuilder:default="1h"
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Pattern=`^([0-9]{1,5}d)?[^d]*$`
	// +kubebuilder:validation:XValidation:rule="[self.contains('d') ? duration('0s' + self.substring(self.indexOf('d') + 1)) + (timestamp(int(self.split('d')[0]) * 86400) - timestamp(0)) : duration(self)].all(d, d >= duration('0s') && d <= duration('720h'))",message="rotationOverlap must be between 0s and 720h, written like 90s, 1h30m or 7d"
	// +optional
	RotationOverlap *metav1.Duration `json:"rotationOverlap,omitempty"`
	// AccessKey generates a shared access key for clients of Azure Service Bus and AWS IoT Core. The binding then has sharedAccessKey,
	// and connectionString or variables such as AWS_ACCESS_KEY_ID. A MessageBroker needs spec.serviceBus or spec.fleets for it.
	// +optional
	AccessKey *AccessKey `json:"accessKey,omitempty"`
	// ClientIDs are patterns of the MQTT client ids that the user may have: * is any text, %u the user's name in the
	// broker. Without patterns, any client id is allowed.
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=1024
	// +kubebuilder:validation:items:XValidation:rule="size(bytes(self)) <= 1024 && !self.contains('\u0000')",message="a pattern must be at most 1024 bytes of UTF-8 without NUL"
	// +listType=set
	// +optional
	ClientIDs []string `json:"clientIDs,omitempty"`
	// Tags: administrator grants write access to the admin API, monitoring read access. In the virtual hosts where the
	// user has a permission, management grants read access, and policymaker also write access to policies. Other tags are stored,
	// and grant nothing.
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=255
	// +listType=set
	// +optional
	Tags []string `json:"tags,omitempty"`
	// Limits of the user's connections and of their traffic.
	// +optional
	Limits *UserLimits `json:"limits,omitempty"`
	// Disabled refuses the user's logins and ends its connections. Its MQTT sessions stay.
	// +optional
	Disabled bool `json:"disabled,omitempty"`
	// DisplayName is a name for people to read.
	// +kubebuilder:validation:MaxLength=1024
	// +kubebuilder:validation:XValidation:rule="size(bytes(self)) <= 1024",message="displayName must be at most 1024 bytes of UTF-8"
	// +optional
	DisplayName string `json:"displayName,omitempty"`
	// Description of the user, for people.
	// +kubebuilder:validation:MaxLength=1024
	// +kubebuilder:validation:XValidation:rule="size(bytes(self)) <= 1024",message="description must be at most 1024 bytes of UTF-8"
	// +optional
	Description string `json:"description,omitempty"`
	// DeletionPolicy is the action in the broker when this object is deleted: DeleteIfUnused waits until the user has no
	// connections.
	// +kubebuilder:default=Delete
	// +kubebuilder:validation:Enum=Retain;Delete;DeleteIfUnused
	// +optional
	DeletionPolicy DeletionPolicy `json:"deletionPolicy,omitempty"`
}

// AccessKey describes the generated shared access key of a user.
type AccessKey struct {
	// Revision of the key: another number generates a new key. The previous key stays valid until the revision after that.
	// +kubebuilder:validation:Minimum=0
	// +optional
	Revision int32 `json:"revision,omitempty"`
}

// PasswordReference names a key of a Secret in the namespace.
type PasswordReference struct {
	// Name of the Secret.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name"`
	// Key in it.
	// +kubebuilder:default=password
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +optional
	Key string `json:"key,omitempty"`
}

// HashReference names a key of a Secret in the namespace.
type HashReference struct {
	// Name of the Secret.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name"`
	// Key in it.
	// +kubebuilder:default=passwordHash
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +optional
	Key string `json:"key,omitempty"`
}

// UserStatus is the observed state of a User.
type UserStatus struct {
	TopologyStatus `json:",inline"`
	// Username in the broker.
	// +optional
	Username string `json:"username,omitempty"`
	// Binding names the Secret with the user's connection details, per the Service Binding specification. It tracks the
	// password, the endpoints and the CA.
	// +optional
	Binding *LocalReference `json:"binding,omitempty"`
	// PasswordVersion identifies the Secret content last applied.
	// +optional
	PasswordVersion string `json:"passwordVersion,omitempty"`
}

// User is an account of the broker, with its password, limits and tags.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:metadata:labels="servicebinding.io/provisioned-service=true"
// +kubebuilder:resource:shortName=tuser,categories=turnstone
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Username",type=string,JSONPath=`.status.username`
// +kubebuilder:printcolumn:name="Broker",type=string,JSONPath=`.spec.brokerRef.name`,priority=1
// +kubebuilder:printcolumn:name="Plan",type=string,JSONPath=`.status.plan.action`,priority=1
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].message`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type User struct {
	metav1.TypeMeta `json:",inline"`
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	Spec              UserSpec `json:"spec"`
	// +kubebuilder:default={"observedGeneration":-1}
	// +optional
	Status UserStatus `json:"status,omitzero"`
}

// VirtualHost implements Topology.
func (o *User) VirtualHost() string { return "" }

// NameInBroker implements Topology.
func (o *User) NameInBroker() string {
	if o.Spec.ServiceAccountName != "" {
		return ServiceAccountUser(o.Namespace, o.Spec.ServiceAccountName)
	}
	return nameOr(o.Spec.Name, o)
}
