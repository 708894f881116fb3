package v1

import "k8s.io/apimachinery/pkg/api/resource"

// Storage describes the broker's volume.
// +kubebuilder:validation:XValidation:rule="(has(self.ephemeral) && self.ephemeral) == (has(oldSelf.ephemeral) && oldSelf.ephemeral)",message="storage.ephemeral cannot be changed: the data would be lost"
type Storage struct {
	// Size of the volume. It grows where the storage class allows it. A size that was not granted can be taken back; a volume that
	// has grown stays as large when the size is set back.
	// +kubebuilder:default="10Gi"
	// +kubebuilder:validation:XValidation:rule="quantity(string(self)).compareTo(quantity('512Mi')) >= 0",message="storage.size must be at least 512Mi: the journal needs room for its segments"
	// +optional
	Size resource.Quantity `json:"size,omitzero"`
	// StorageClassName of the volume; unset, the cluster's default class. When it is set to another class, several replicas
	// move to new volumes one pod at a time.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	StorageClassName *string `json:"storageClassName,omitempty"`
	// VolumeAttributesClassName of the volumes, such as for their IOPS. A change restarts no pod. Without it the volumes keep their class.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +optional
	VolumeAttributesClassName *string `json:"volumeAttributesClassName,omitempty"`
	// DeletionPolicy is the treatment of the volume and the generated credentials when the MessageBroker is deleted.
	// With Retain, a new MessageBroker of the same name uses them again.
	// +kubebuilder:default=Retain
	// +kubebuilder:validation:Enum=Retain;Delete
	// +optional
	DeletionPolicy DeletionPolicy `json:"deletionPolicy,omitempty"`
	// Ephemeral creates no volume: replacing the pod loses all data. It is for tests and previews.
	// +optional
	Ephemeral bool `json:"ephemeral,omitempty"`
}
