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
	// +listType=set
	// +optional
	HostNames []string `json:"hostNames,omitempty"`
	// Endpoint that clients are told; unset, the address that they used.
	// +optional
	Endpoint string `json:"endpoint,omitempty"`
	// Region in ARNs; unset, us-east-1.
	// +optional
	Region string `json:"region,omitempty"`
	// Account in ARNs; unset, 000000000000.
	// +optional
	Account string `json:"account,omitempty"`
	// Organization in the client ids of watson-iot; unset, 000000.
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
}
