package v1

// AntiAffinity is whether the pods of a broker may share a node.
type AntiAffinity string

// The kinds of anti-affinity; unset is Preferred.
const (
	AntiAffinityPreferred AntiAffinity = "Preferred"
	AntiAffinityRequired  AntiAffinity = "Required"
)

// Probes are the timings of the probes of the broker's container.
type Probes struct {
	// Startup waits for the admin listener of a new container; by default 60 times, every 2 seconds.
	// +optional
	Startup *ProbeTiming `json:"startup,omitempty"`
	// Liveness restarts a container that does not respond; by default after 6 failures, 10 seconds apart.
	// +optional
	Liveness *ProbeTiming `json:"liveness,omitempty"`
	// Readiness takes a pod that does not serve out of the Services; by default after 2 failures, 2 seconds apart.
	// +optional
	Readiness *ProbeTiming `json:"readiness,omitempty"`
}

// ProbeTiming is the timing of one probe. Unset fields keep their defaults.
type ProbeTiming struct {
	// PeriodSeconds is the time between two attempts.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=3600
	// +optional
	PeriodSeconds int32 `json:"periodSeconds,omitempty"`
	// TimeoutSeconds is how long an attempt may take; unset, 2.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=3600
	// +optional
	TimeoutSeconds int32 `json:"timeoutSeconds,omitempty"`
	// FailureThreshold is the number of failed attempts in a row after which the probe fails.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100000
	// +optional
	FailureThreshold int32 `json:"failureThreshold,omitempty"`
}

// PodDisruptionBudget configures the PodDisruptionBudget of the broker's pods.
type PodDisruptionBudget struct {
	// Enabled false creates no budget, for platforms that forbid budgets or bring their own.
	// +kubebuilder:default=true
	// +optional
	Enabled *bool `json:"enabled,omitempty"`
}
