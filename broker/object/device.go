package object

import "time"

// The objects of these kinds appear in the registry of their virtual host, where its own routes can read them and cannot change them.

// Times are set by the broker, and take no part in digests and comparisons.
type Times struct {
	Created  time.Time `json:"created,omitzero"`  // set by the broker, and not compared
	Modified time.Time `json:"modified,omitzero"` // set by the broker, and not compared
}

func (t *Times) omitUncompared() { *t = Times{} }

// DevicePolicySpec allows or denies actions of devices. Credentials and groups refer to the policy.
type DevicePolicySpec struct {
	Statements []DeviceStatement `json:"statements,omitempty"`
	// Document is the policy in the language of the fleet's dialect. The broker replaces Statements by its translation, which then takes no
	// part in digests and comparisons.
	Document string `json:"document,omitempty"`
	Times
}

func (s *DevicePolicySpec) omitUncompared() {
	s.Times = Times{}
	if s.Document != "" {
		s.Statements = nil
	}
}

// A DeviceStatement allows or denies actions, if all its conditions hold.
type DeviceStatement struct {
	Deny    bool     `json:"deny,omitempty"`
	Actions []string `json:"actions"`
	// Resources are patterns, in which * stands for any text, ? for one character, and ${NAME} for the value of a variable.
	Resources  []string          `json:"resources"`
	Conditions []DeviceCondition `json:"conditions,omitempty"`
}

// A DeviceCondition compares a variable with some values.
type DeviceCondition struct {
	Variable string `json:"variable"`
	// Operator is equals, equals-ignore-case, like, in-network or exists.
	Operator string   `json:"operator"`
	Values   []string `json:"values,omitempty"`
	// Not has the condition hold if no value matches, instead of any.
	Not bool `json:"not,omitempty"`
	// IfAbsent is the result for a variable without a value.
	IfAbsent bool `json:"ifAbsent,omitempty"`
}

// DeviceGroupSpec is a set of devices. Its members have the group's policies and its ancestors' policies.
type DeviceGroupSpec struct {
	Parent      string            `json:"parent,omitempty"` // the group above it
	Description string            `json:"description,omitempty"`
	Attributes  map[string]string `json:"attributes,omitempty"`
	Policies    []string          `json:"policies,omitempty"` // the policies of its members
	Times
}

// ProvisioningTemplateSpec describes how the fleet's dialect registers a new device.
type ProvisioningTemplateSpec struct {
	// Body is the template in the language of the dialect.
	Body        string `json:"body"`
	Description string `json:"description,omitempty"`
	// Disabled refuses the devices that ask.
	Disabled bool `json:"disabled,omitempty"`
	Times
}

// DeviceSpec is a device with one credential. The credential takes no part in digests and comparisons, and a request without one leaves it.
type DeviceSpec struct {
	// Type needs no entry in the registry.
	Type       string            `json:"type,omitempty"`
	Attributes map[string]string `json:"attributes,omitempty"`
	Groups     []string          `json:"groups,omitempty"`
	// Policies are those of its credential.
	Policies []string `json:"policies,omitempty"`
	// Disabled refuses its logins and ends its connections.
	Disabled bool `json:"disabled,omitempty"`
	DeviceCredential
	Times
}

// A DeviceCredential has at most one of its fields.
type DeviceCredential struct {
	// Token is accepted in a request, and never stored or returned. It is DeviceTokenPrefix and at least MinDeviceTokenBytes random characters.
	Token string `json:"token,omitempty"`
	// TokenID is the stored form of a token: its SHA-256 in hexadecimal digits.
	TokenID string `json:"tokenId,omitempty"`
	// Certificate is in PEM form.
	Certificate string `json:"certificate,omitempty"`
}

const (
	// DeviceTokenPrefix begins every token of a device, and tells it from a user's password.
	DeviceTokenPrefix = "tsd_"
	// MinDeviceTokenBytes is the length of the shortest token behind its prefix. Only a plain hash protects a token.
	MinDeviceTokenBytes = 26
)

func (s *DeviceSpec) omitUncompared() { s.Times, s.DeviceCredential = Times{}, DeviceCredential{} }
