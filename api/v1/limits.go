package v1

// Rate is a limit per second. 0 or unset is the value of the broker's configuration, where unset is unlimited; -1 is
// always unlimited.
type Rate struct {
	// MessagesPerSecond that are published.
	// +kubebuilder:validation:Minimum=-1
	// +optional
	MessagesPerSecond *int64 `json:"messagesPerSecond,omitempty"`
	// BytesPerSecond of published payloads.
	// +kubebuilder:validation:Minimum=-1
	// +optional
	BytesPerSecond *int64 `json:"bytesPerSecond,omitempty"`
	// ConnectsPerSecond is the number of new connections; more are refused.
	// +kubebuilder:validation:Minimum=-1
	// +optional
	ConnectsPerSecond *int64 `json:"connectsPerSecond,omitempty"`
}

// Rates limit the traffic that clients may send per second, unless the limits of their user say otherwise.
type Rates struct {
	// Client is the rate of each client: of an MQTT client id, or of a connection of AMQP.
	// +optional
	Client *Rate `json:"client,omitempty"`
	// User is the rate of all connections of a user together.
	// +optional
	User *Rate `json:"user,omitempty"`
	// OnExcess is the treatment of clients that exceed a rate: slow-down (the broker reads from them more slowly), drop
	// (messages over the rate are dropped or refused), disconnect.
	// +kubebuilder:validation:Enum=slow-down;drop;disconnect
	// +optional
	OnExcess string `json:"onExcess,omitempty"`
}

// UserLimits are the limits of one user. Unset ones are those of the broker's configuration.
type UserLimits struct {
	// MaxConnections that may be open at a time; 0 is no limit.
	// +kubebuilder:validation:Minimum=0
	// +optional
	MaxConnections int32 `json:"maxConnections,omitempty"`
	// NoConnections refuses all connections of the user.
	// +optional
	NoConnections bool `json:"noConnections,omitempty"`
	Rates         `json:",inline"`
}
