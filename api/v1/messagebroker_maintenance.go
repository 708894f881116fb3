package v1

// MaintenanceWindow is a time of the week in which pods may be restarted.
type MaintenanceWindow struct {
	// Days on which the window opens; unset, every day.
	// +kubebuilder:validation:MaxItems=7
	// +kubebuilder:validation:items:Enum=Monday;Tuesday;Wednesday;Thursday;Friday;Saturday;Sunday
	// +listType=set
	// +optional
	Days []string `json:"days,omitempty"`
	// Start is the time of day at which the window opens, such as "22:30".
	// +kubebuilder:validation:Pattern=`^([01][0-9]|2[0-3]):[0-5][0-9]$`
	Start string `json:"start"`
	// Duration is how long the window stays open, from 1m to 7d.
	Duration Duration `json:"duration"`
	// TimeZone of days and start, such as Europe/Berlin; unset, UTC.
	// +kubebuilder:validation:MaxLength=64
	// +optional
	TimeZone string `json:"timeZone,omitempty"`
}
