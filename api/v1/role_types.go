package v1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// RoleSpec is the wanted state of a Role.
// +kubebuilder:validation:XValidation:rule="self.brokerRef == oldSelf.brokerRef",message="brokerRef cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="self.vhost == oldSelf.vhost",message="vhost cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="(has(self.name) ? [self.name] : []) == (has(oldSelf.name) ? [oldSelf.name] : [])",message="name cannot be changed: delete and recreate the object"
// +kubebuilder:validation:XValidation:rule="has(self.topics) && size(self.topics) > 0 || has(self.configure) || has(self.write) || has(self.read) || has(self.roles) && size(self.roles) > 0 || has(self.noWildcards) && self.noWildcards || !(has(self.users) && size(self.users) > 0 || has(self.serviceAccounts) && size(self.serviceAccounts) > 0)",message="the role allows nothing: set topics, configure, write or read"
type RoleSpec struct {
	// BrokerRef names the broker.
	BrokerRef  BrokerReference `json:"brokerRef"`
	Management `json:",inline"`
	// VHost is the virtual host.
	// +kubebuilder:default="/"
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:XValidation:rule="size(bytes(self)) <= 255 && !self.contains('\u0000')",message="vhost must be at most 255 bytes of UTF-8 without NUL"
	// +optional
	VHost string `json:"vhost,omitempty"`
	// Name in the broker; defaults to metadata.name.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:XValidation:rule="size(bytes(self)) <= 255 && !self.contains('\u0000')",message="name must be at most 255 bytes of UTF-8 without NUL"
	// +optional
	Name string `json:"name,omitempty"`
	// Users are the names in the broker of the users that have the role; * stands for any text, so that sensor-* is every user whose
	// name begins so. A role that only Permissions, other Roles or the grants of login sources give needs none.
	// +optional
	// +kubebuilder:validation:MaxItems=1000
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=255
	// +listType=set
	Users []string `json:"users,omitempty"`
	// ServiceAccounts have the role, with or without a User. Their pods log in with their tokens.
	// +kubebuilder:validation:MaxItems=1000
	// +listType=atomic
	// +optional
	ServiceAccounts []ServiceAccountReference `json:"serviceAccounts,omitempty"`
	// Priority decides between the topic rules of several roles: those of the highest are evaluated first, then those of the smaller name.
	// +optional
	Priority int32 `json:"priority,omitempty"`
	// Configure is a regular expression (RE2) over the names that the users may declare and delete; empty is none.
	// +kubebuilder:validation:MaxLength=4096
	// +kubebuilder:validation:XValidation:rule="''.matches(self) ? true : true",message="configure must be a regular expression in RE2 syntax"
	// +optional
	Configure string `json:"configure,omitempty"`
	// Write matches the names that the users may publish to. Topic rules open the exchange of MQTT without it.
	// +kubebuilder:validation:MaxLength=4096
	// +kubebuilder:validation:XValidation:rule="''.matches(self) ? true : true",message="write must be a regular expression in RE2 syntax"
	// +optional
	Write string `json:"write,omitempty"`
	// Read matches the names that the users may consume from. Topic rules open the exchange of MQTT without it.
	// +kubebuilder:validation:MaxLength=4096
	// +kubebuilder:validation:XValidation:rule="''.matches(self) ? true : true",message="read must be a regular expression in RE2 syntax"
	// +optional
	Read string `json:"read,omitempty"`
	// Topics are rules for topics. They are evaluated in order, and the first that matches a topic decides.
	// +kubebuilder:validation:MaxItems=256
	// +listType=atomic
	// +optional
	Topics []RoleRule `json:"topics,omitempty"`
	// NoWildcards denies every subscription with a wildcard that no earlier role has allowed.
	// +optional
	NoWildcards bool `json:"noWildcards,omitempty"`
	// Roles are further roles that the users of this role have. A role with nothing else is a group.
	// In the virtual host "/", a restricted namespace may set them only if it may have administrators.
	// +kubebuilder:validation:MaxItems=1000
	// +listType=map
	// +listMapKey=name
	// +optional
	Roles []RoleAssignment `json:"roles,omitempty"`
	// DisplayName is a name for people to read.
	// +kubebuilder:validation:MaxLength=1024
	// +kubebuilder:validation:XValidation:rule="size(bytes(self)) <= 1024",message="displayName must be at most 1024 bytes of UTF-8"
	// +optional
	DisplayName string `json:"displayName,omitempty"`
	// Description of the role, for people.
	// +kubebuilder:validation:MaxLength=1024
	// +kubebuilder:validation:XValidation:rule="size(bytes(self)) <= 1024",message="description must be at most 1024 bytes of UTF-8"
	// +optional
	Description string `json:"description,omitempty"`
	// DeletionPolicy is the action in the broker when this object is deleted.
	// +kubebuilder:default=Delete
	// +kubebuilder:validation:Enum=Retain;Delete
	// +optional
	DeletionPolicy DeletionPolicy `json:"deletionPolicy,omitempty"`
}

// ServiceAccountReference names service accounts.
type ServiceAccountReference struct {
	// Name of the service account; * stands for any text.
	// +kubebuilder:validation:MaxLength=169
	// +kubebuilder:validation:Pattern=`^[a-z0-9.*-]+$`
	Name string `json:"name"`
	// Namespace of the service account; unset, that of the Role.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9-]+$`
	// +optional
	Namespace string `json:"namespace,omitempty"`
}

// RoleRule allows topics, or denies them.
// +kubebuilder:validation:XValidation:rule="(has(self.publish) && self.publish) || (has(self.subscribe) && self.subscribe) || (has(self.receive) && self.receive) || (has(self.unsubscribe) && self.unsubscribe)",message="a topic rule must have an action: set publish, subscribe, receive or unsubscribe"
// +kubebuilder:validation:XValidation:rule="!has(self.match) || self.match != 'exact' || !(has(self.publish) && self.publish || has(self.receive) && self.receive)",message="match exact is only for subscribe and unsubscribe"
// +kubebuilder:validation:XValidation:rule="!has(self.receive) || !self.receive || !self.filter.contains('{certificate.')",message="a rule for receive cannot name an attribute of the certificate: write %u or %c"
type RoleRule struct {
	// Filter is an MQTT topic filter. %u stands for the user's name, %c for the MQTT client id, and {certificate.common-name} for that
	// name in the client's certificate; likewise organization, organizational-unit, serial-number, dns-name, email and uri.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	// +kubebuilder:validation:XValidation:rule="self.matches('^(#|([^/+#]*|[+])(/([^/+#]*|[+]))*(/#)?)$') && !self.contains('\u0000')",message="filter must be an MQTT topic filter: + is a whole level, # the whole last one, and NUL is invalid"
	Filter string `json:"filter"`
	// Publish applies the rule to publishing.
	// +optional
	Publish bool `json:"publish,omitempty"`
	// Subscribe applies the rule to subscribing.
	// +optional
	Subscribe bool `json:"subscribe,omitempty"`
	// Deny forbids the topics instead of allowing them.
	// +optional
	Deny bool `json:"deny,omitempty"`
	// Receive concerns a subscription's messages, which are delivered unless a rule denies them.
	// +optional
	Receive bool `json:"receive,omitempty"`
	// Unsubscribe concerns the end of a subscription, which is allowed unless a rule denies it.
	// +optional
	Unsubscribe bool `json:"unsubscribe,omitempty"`
	// Match is how the filter is compared. Unset, a rule allows the subscriptions that it covers, and denies the subscriptions that it
	// overlaps. With exact, it matches only the subscription with the same text, and comes before the role's other rules. With covering, it
	// denies only the subscriptions that it covers, and its wildcards also match topics that begin with $.
	// +kubebuilder:validation:Enum=exact;covering
	// +optional
	Match string `json:"match,omitempty"`
	// Priority moves the rule ahead of the role's rules with a lower priority.
	// +optional
	Priority int64 `json:"priority,omitempty"`
}

// RoleAssignment names a role in the same virtual host. It has no effect while there is no such role.
type RoleAssignment struct {
	// Name of the role in the broker.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	Name string `json:"name"`
	// Priority orders assigned roles whose own priorities are equal: the highest comes first, then the smaller name.
	// +optional
	Priority int64 `json:"priority,omitempty"`
}

// RoleStatus is the observed state of a Role.
type RoleStatus struct {
	TopologyStatus `json:",inline"`
}

// Role grants permissions in a virtual host to many users, in addition to the Permission of each.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=brokerrole;brokerroles,categories=turnstone
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Users",type=string,JSONPath=`.spec.users`
// +kubebuilder:printcolumn:name="VHost",type=string,JSONPath=`.spec.vhost`
// +kubebuilder:printcolumn:name="Broker",type=string,JSONPath=`.spec.brokerRef.name`,priority=1
// +kubebuilder:printcolumn:name="Plan",type=string,JSONPath=`.status.plan.action`,priority=1
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].message`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type Role struct {
	metav1.TypeMeta `json:",inline"`
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	Spec              RoleSpec `json:"spec"`
	// +kubebuilder:default={"observedGeneration":-1}
	// +optional
	Status RoleStatus `json:"status,omitzero"`
}
