package v1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// BackupSpec asks for one backup of a broker.
// +kubebuilder:validation:XValidation:rule="self.brokerRef == oldSelf.brokerRef && (has(self.s3) ? has(oldSelf.s3) && self.s3 == oldSelf.s3 : !has(oldSelf.s3)) && (has(self.recipients) ? has(oldSelf.recipients) && self.recipients == oldSelf.recipients : !has(oldSelf.recipients))",message="brokerRef, s3 and recipients cannot be changed: a Backup is made once, so create another"
type BackupSpec struct {
	// BrokerRef names the MessageBroker, in the same namespace.
	BrokerRef LocalReference `json:"brokerRef"`
	// S3 is where the backup is stored; unset, spec.backup.s3 of the broker.
	// +optional
	S3 *S3 `json:"s3,omitempty"`
	// Recipients are the public keys of age to which the backup is encrypted; unset, spec.backup.recipients of the broker.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=4096
	// +kubebuilder:validation:items:Pattern=`^age1[a-z0-9]+$`
	// +listType=atomic
	// +optional
	Recipients []string `json:"recipients,omitempty"`
	// Verify restores the backup once, into a volume that is deleted afterwards. The Backup is Ready only when that has succeeded.
	// +optional
	Verify bool `json:"verify,omitempty"`
	// IdentitySecretName is the Secret with a private key of age in "identity", for verify; unset, that of the broker's spec.backup.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	IdentitySecretName string `json:"identitySecretName,omitempty"`
	// DeletionPolicy is the treatment of the stored backup when the object is deleted. The deletion of the namespace deletes no backup.
	// +kubebuilder:default=Retain
	// +kubebuilder:validation:Enum=Retain;Delete
	// +optional
	DeletionPolicy DeletionPolicy `json:"deletionPolicy,omitempty"`
}

// BackupStatus describes the stored backup.
type BackupStatus struct {
	// ObservedGeneration is the generation to which the conditions refer.
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Conditions are Ready, Reconciling and Stalled, and Verified once a restore was tried.
	// +listType=map
	// +listMapKey=type
	// +optional
	Conditions []metav1.Condition `json:"conditions,omitempty"`
	// Name of the backup in the store, once it is there.
	// +optional
	Name string `json:"name,omitempty"`
	// Bytes is its size.
	// +optional
	Bytes int64 `json:"bytes,omitempty"`
	// Time is when it began. It has everything that was confirmed before.
	// +optional
	Time *metav1.Time `json:"time,omitempty"`
	// Warning is what is wrong with it, for example that it lacks a key.
	// +optional
	Warning string `json:"warning,omitempty"`
	// S3 is where it is stored.
	// +optional
	S3 *S3 `json:"s3,omitempty"`
}

// Backup is one backup of a MessageBroker. Creating it makes the backup, and the broker's schedule creates one for each of its backups.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=tbackup,categories=turnstone
// +kubebuilder:selectablefield:JSONPath=`.spec.brokerRef.name`
// +kubebuilder:printcolumn:name="Broker",type=string,JSONPath=`.spec.brokerRef.name`
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Verified",type=string,JSONPath=`.status.conditions[?(@.type=="Verified")].status`
// +kubebuilder:printcolumn:name="Bytes",type=integer,JSONPath=`.status.bytes`
// +kubebuilder:printcolumn:name="Time",type=string,JSONPath=`.status.time`
// +kubebuilder:printcolumn:name="Stored",type=string,JSONPath=`.status.name`,priority=1
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].message`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type Backup struct {
	metav1.TypeMeta `json:",inline"`
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`
	// Spec says which broker is backed up, and where to.
	Spec BackupSpec `json:"spec"`
	// Status describes the stored backup.
	// +kubebuilder:default={"observedGeneration":-1}
	// +optional
	Status BackupStatus `json:"status,omitzero"`
}
