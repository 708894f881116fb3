package v1

// STOMP configures the listeners for STOMP.
type STOMP struct {
	// WebSocket adds STOMP over WebSocket, on ports 15674 and, with TLS, 15673. The ports of spec.webSocket serve STOMP in any case.
	// +optional
	WebSocket bool `json:"webSocket,omitempty"`
}

// OpenWire configures the listeners for OpenWire, the protocol of ActiveMQ's clients.
type OpenWire struct{}

// ActiveMQ selects where the destinations and defaults of ActiveMQ apply.
type ActiveMQ struct {
	// VHosts have ActiveMQ's virtual topics, wildcards, composite destinations, message groups, dead-letter queue and delays; unset, /.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=255
	// +listType=set
	// +optional
	VHosts []string `json:"vhosts,omitempty"`
	// VirtualTopics say which queues get the messages of topics; unset, the name VirtualTopic.> with the prefix Consumer.*.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +listType=atomic
	// +optional
	VirtualTopics []VirtualTopic `json:"virtualTopics,omitempty"`
}

// VirtualTopic gives the messages of a topic to each queue whose name is a prefix and the topic's name.
type VirtualTopic struct {
	// Name matches the topics, with the wildcard * and a final >.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:Pattern=`^[^>]*>?$`
	Name string `json:"name"`
	// Prefix matches the first words of the queues' names, with the wildcard *. It ends with a dot.
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:Pattern=`^[^>]+\.$`
	Prefix string `json:"prefix"`
}
