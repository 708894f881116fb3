package v1

import corev1 "k8s.io/api/core/v1"

// Fleet is a virtual host with a registry of devices, their documents and their jobs.
type Fleet struct {
	// VHost of the fleet.
	// +kubebuilder:default="/"
	// +kubebuilder:validation:MaxLength=255
	// +optional
	VHost string `json:"vhost,omitempty"`
	// Dialect is the system whose clients the fleet serves: AWS IoT Core, the Watson IoT Platform, Adafruit IO or EMQX 5; unset, Turnstone's
	// own. The API of EMQX is at the admin port.
	// +kubebuilder:validation:Enum=aws-iot;watson-iot;adafruit-io;emqx
	// +optional
	Dialect string `json:"dialect,omitempty"`
	// HostNames by which clients reach this fleet. One fleet may have none, and gets all other clients.
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=253
	// +kubebuilder:validation:items:Pattern=`^[a-z0-9_]([a-z0-9_.-]*[a-z0-9_.])?$`
	// +listType=set
	// +optional
	HostNames []string `json:"hostNames,omitempty"`
	// Endpoint that clients are told; unset, the address that they used.
	// +optional
	Endpoint string `json:"endpoint,omitempty"`
	// Region in ARNs; unset, us-east-1.
	// +kubebuilder:validation:Pattern=`^[a-z0-9-]{0,32}$`
	// +optional
	Region string `json:"region,omitempty"`
	// Account in ARNs; unset, 000000000000.
	// +kubebuilder:validation:Pattern=`^([0-9]{12})?$`
	// +optional
	Account string `json:"account,omitempty"`
	// Organization in the client ids of watson-iot; unset, 000000.
	// +kubebuilder:validation:Pattern=`^([a-z0-9]{6})?$`
	// +optional
	Organization string `json:"organization,omitempty"`
}

// DeviceService describes the Service of the fleets.
type DeviceService struct {
	AdminService `json:",inline"`
	// ExternalTrafficPolicy Local keeps the addresses of devices.
	// +kubebuilder:validation:Enum=Cluster;Local
	// +optional
	ExternalTrafficPolicy corev1.ServiceExternalTrafficPolicy `json:"externalTrafficPolicy,omitempty"`
	// WithoutTLS adds the listener iot, at ports 1883 and 80, for devices that cannot speak TLS. Their passwords are then readable on the
	// network. Changing it restarts the pods.
	// +optional
	WithoutTLS bool `json:"withoutTLS,omitempty"`
}

// FleetStatus is the state of a fleet.
type FleetStatus struct {
	// VHost of the fleet.
	VHost string `json:"vhost"`
	// Address is the URL by which devices reach this fleet.
	Address string `json:"address"`
	// Devices is the number of its devices, if the broker has counted them. It is updated after noticeable changes only.
	// +optional
	Devices *int64 `json:"devices,omitempty"`
}
