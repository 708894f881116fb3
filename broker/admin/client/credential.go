package client

import (
	"context"
	"net/http"
	"strconv"
	"time"
)

// A DeviceCredential is a certificate or a token by which devices log in. It has no secret.
type DeviceCredential struct {
	// ID is the SHA-256, in hexadecimal digits, of the certificate's DER form or of the token.
	ID string `json:"id"`
	// Kind is token or certificate.
	Kind string `json:"kind"`
	// Status is active, inactive, revoked or pending. Only an active credential is admitted, and a revoked one stays revoked.
	Status   string   `json:"status"`
	Policies []string `json:"policies,omitempty"`
	Devices  []string `json:"devices,omitempty"`
	// Exclusive means that it stands for its one device, whatever the client id is.
	Exclusive bool `json:"exclusive,omitempty"`
	// Certificate is in PEM form. Lists omit it.
	Certificate string    `json:"certificate,omitempty"`
	Subject     string    `json:"subject,omitempty"`
	Expires     time.Time `json:"expires,omitzero"`
	Created     time.Time `json:"created"`  // set by the broker, and not compared
	Modified    time.Time `json:"modified"` // set by the broker, and not compared
}

// A CredentialSource is a way to get a credential.
type CredentialSource string

// The sources.
const (
	FromNewToken       CredentialSource = "token"       // the broker generates a token
	FromNewKeys        CredentialSource = "keys"        // the broker generates keys, and issues a certificate
	FromSigningRequest CredentialSource = "request"     // the broker issues a certificate for a signing request
	FromCertificate    CredentialSource = "certificate" // the broker registers a certificate of any issuer
)

// A NewCredential describes a credential to create.
type NewCredential struct {
	From CredentialSource `json:"from"` // a new token, new keys with a certificate, a certificate for a signing request, or an existing certificate
	// PEM is the signing request or the certificate.
	PEM string `json:"pem,omitempty"`
	// Status is active by default.
	Status   string   `json:"status,omitempty"`
	Policies []string `json:"policies,omitempty"`
}

// An IssuedCredential is a new credential with its secret, which the broker does not keep and never shows again.
type IssuedCredential struct {
	DeviceCredential
	Token string `json:"token,omitempty"`
	// PrivateKey is in PEM form.
	PrivateKey string `json:"privateKey,omitempty"`
}

// A CredentialChange changes a credential. Whatever it does not name stays.
type CredentialChange struct {
	Status         string   `json:"status,omitempty"`
	AddPolicies    []string `json:"addPolicies,omitempty"`
	RemovePolicies []string `json:"removePolicies,omitempty"`
}

// ListCredentials returns a page of the credentials of devices, by Device or Policy.
func (c *Client) ListCredentials(ctx context.Context, q FleetQuery) (FleetPage[DeviceCredential], error) {
	return listFleet[DeviceCredential](ctx, c, "/v1/credentials", q)
}

// Credential returns a credential by its ID.
func (c *Client) Credential(ctx context.Context, vhost, id string) (DeviceCredential, error) {
	return ask[DeviceCredential](ctx, c, http.MethodGet, "/v1/credential", valuesOf("vhost", vhost, "credential", id), nil)
}

// CreateCredential creates a credential that is exclusive to a device, or with an empty name attached to none.
func (c *Client) CreateCredential(ctx context.Context, vhost, device string, n NewCredential) (IssuedCredential, error) {
	return ask[IssuedCredential](ctx, c, http.MethodPost, "/v1/credential", valuesOf("vhost", vhost, "device", device), n)
}

// ChangeCredential changes the status and the policies of a credential. Connections that lose rights end within seconds.
func (c *Client) ChangeCredential(ctx context.Context, vhost, id string, change CredentialChange) (DeviceCredential, error) {
	return ask[DeviceCredential](ctx, c, http.MethodPut, "/v1/credential", valuesOf("vhost", vhost, "credential", id), change)
}

// DeleteCredential deletes a credential. One that is attached to devices needs force.
func (c *Client) DeleteCredential(ctx context.Context, vhost, id string, force bool) error {
	return c.do(ctx, http.MethodDelete, "/v1/credential", valuesOf("vhost", vhost, "credential", id, "force", strconv.FormatBool(force)), nil)
}

// AttachCredential gives a device a credential. A certificate can be shared, and then the client id tells its devices apart.
func (c *Client) AttachCredential(ctx context.Context, vhost, id, device string, shared bool) error {
	return c.do(ctx, http.MethodPut, "/v1/credential/device", valuesOf("vhost", vhost, "credential", id, "device", device, "shared", strconv.FormatBool(shared)), nil)
}

// DetachCredential is the reverse of AttachCredential.
func (c *Client) DetachCredential(ctx context.Context, vhost, id, device string) error {
	return c.do(ctx, http.MethodDelete, "/v1/credential/device", valuesOf("vhost", vhost, "credential", id, "device", device), nil)
}

// A DevicePolicy says what the devices may do whose credentials or groups have it.
type DevicePolicy struct {
	Name string `json:"name"`
	// Revision is the number of the revision in force.
	Revision int `json:"revision"`
	// Statements are those in force. Lists omit them.
	Statements []Statement `json:"statements,omitempty"`
	// Source is the text from which a dialect has translated the statements. Lists omit it.
	Source   string    `json:"source,omitempty"`
	Created  time.Time `json:"created"`
	Modified time.Time `json:"modified"`
}

// A DevicePolicySpec is the content of a policy. A denial wins, and whatever no statement allows is refused.
type DevicePolicySpec struct {
	Statements []Statement `json:"statements"`
}

// A Statement allows or denies actions of devices, if all its conditions hold.
type Statement struct {
	Deny    bool     `json:"deny,omitempty"`
	Actions []string `json:"actions"`
	// Resources are patterns, in which * stands for any text, ? for one character, and ${NAME} for the value of a variable.
	Resources  []string             `json:"resources"`
	Conditions []StatementCondition `json:"conditions,omitempty"`
}

// A StatementCondition compares a variable with some values.
type StatementCondition struct {
	Variable string `json:"variable"`
	// Operator is equals, equals-ignore-case, like, in-network or exists.
	Operator string   `json:"operator"`
	Values   []string `json:"values,omitempty"`
	// Not has the condition hold if no value matches, instead of any.
	Not bool `json:"not,omitempty"`
	// IfAbsent is the result for a variable without a value.
	IfAbsent bool `json:"ifAbsent,omitempty"`
}

// ListDevicePolicies returns a page of the policies of devices, by Prefix.
func (c *Client) ListDevicePolicies(ctx context.Context, q FleetQuery) (FleetPage[DevicePolicy], error) {
	return listFleet[DevicePolicy](ctx, c, "/v1/device-policies", q)
}

// DevicePolicy returns a policy of devices with its statements in force.
func (c *Client) DevicePolicy(ctx context.Context, vhost, name string) (DevicePolicy, error) {
	return ask[DevicePolicy](ctx, c, http.MethodGet, "/v1/device-policy", valuesOf("vhost", vhost, "name", name), nil)
}

// PutDevicePolicy creates a policy of devices, or puts a new revision in force.
func (c *Client) PutDevicePolicy(ctx context.Context, vhost, name string, spec DevicePolicySpec) (Declared, error) {
	return ask[Declared](ctx, c, http.MethodPut, "/v1/device-policy", valuesOf("vhost", vhost, "name", name), spec)
}

// DeleteDevicePolicy deletes a policy that no credential and no group has.
func (c *Client) DeleteDevicePolicy(ctx context.Context, vhost, name string) error {
	return c.do(ctx, http.MethodDelete, "/v1/device-policy", valuesOf("vhost", vhost, "name", name), nil)
}
