package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// A FleetQuery selects a page of a list in the fleet of one virtual host. A list refuses fields that are not for it.
type FleetQuery struct {
	VirtualHost string // empty for "/"
	// After is the Next of the previous page; empty for the first page.
	After string
	// Count bounds the items of the page; zero is 100. The broker may return fewer, though more follow.
	Count int
	// Prefix selects devices, groups, policies or jobs by the beginning of their names.
	Prefix string
	// Group selects a group's own devices.
	Group string
	// Device selects credentials or executions, and Policy selects credentials.
	Device, Policy string
	// Job selects executions, and Status those of a job.
	Job, Status string
}

// A FleetPage is a part of a list in the order of its names.
type FleetPage[T any] struct {
	// Next is the value of after for the following page. The last page has none.
	Next  string `json:"next,omitempty"`
	Items []T    `json:"items"`
}

func listFleet[T any](ctx context.Context, c *Client, path string, q FleetQuery) (FleetPage[T], error) {
	v := valuesOf("vhost", q.VirtualHost, "after", q.After, "prefix", q.Prefix, "group", q.Group, "device", q.Device, "policy", q.Policy, "job", q.Job, "status", q.Status)
	if q.Count != 0 {
		v.Set("count", strconv.Itoa(q.Count))
	}
	return ask[FleetPage[T]](ctx, c, http.MethodGet, path, v, nil)
}

// valuesOf returns the parameters for pairs of a name and a value, without the empty ones.
func valuesOf(pairs ...string) url.Values {
	v := url.Values{}
	for i := 0; i < len(pairs); i += 2 {
		if pairs[i+1] != "" {
			v.Set(pairs[i], pairs[i+1])
		}
	}
	return v
}

func versionText(version *uint64) string {
	if version == nil {
		return ""
	}
	return strconv.FormatUint(*version, 10)
}

// A DeviceState says whether a device is connected to any node.
type DeviceState string

// The states.
const (
	DeviceConnected    DeviceState = "connected"
	DeviceDisconnected DeviceState = "disconnected"
	DeviceUnknown      DeviceState = "unknown" // no node that has responded has a connection, and another node is silent
)

// A Device is an entry in the registry of a virtual host.
type Device struct {
	Name  string      `json:"name"`
	State DeviceState `json:"state"` // unknown means that a node has not responded, and no other has a connection
	// Since is when its newest connection began.
	Since time.Time `json:"since,omitzero"`
	// Connections are its newest connections, at most 20. They need the tag monitoring, and lists omit them.
	Connections []DeviceConnection `json:"connections,omitempty"`
	Type        string             `json:"type,omitempty"`
	Attributes  map[string]string  `json:"attributes,omitempty"`
	Groups      []string           `json:"groups,omitempty"`
	// Credentials are the IDs of its credentials.
	Credentials []string `json:"credentials,omitempty"`
	// Version counts the changes of its type and attributes, from 1.
	Version  uint64    `json:"version"`
	Created  time.Time `json:"created"`
	Modified time.Time `json:"modified"`
}

// A DeviceConnection is a connection of a device to one node.
type DeviceConnection struct {
	ConnectionState
	Node string `json:"node"`
	// Credential is the ID of the credential with which the device has logged in.
	Credential string `json:"credential"`
}

// A NewDevice describes a device to create.
type NewDevice struct {
	Attributes map[string]string `json:"attributes,omitempty"`
	Groups     []string          `json:"groups,omitempty"`
	// Credential is created with the device, and is exclusive to it.
	Credential *NewCredential `json:"credential,omitempty"`
}

// A CreatedDevice is the result of a NewDevice.
type CreatedDevice struct {
	Device     Device            `json:"device"`
	Credential *IssuedCredential `json:"credential,omitempty"`
}

// A DeviceChange changes a device. Whatever it does not name stays.
type DeviceChange struct {
	SetAttributes    map[string]string `json:"setAttributes,omitempty"`
	RemoveAttributes []string          `json:"removeAttributes,omitempty"`
	AddGroups        []string          `json:"addGroups,omitempty"`
	RemoveGroups     []string          `json:"removeGroups,omitempty"`
	// Version, if it is given, must be the device's.
	Version *uint64 `json:"version,omitempty"`
}

// A FleetSummary is the size of a fleet whose virtual host exists.
type FleetSummary struct {
	VirtualHost string `json:"vhost"`
	Devices     int64  `json:"devices"`
}

// Fleets returns the fleets of the broker's configuration whose virtual hosts exist.
func (c *Client) Fleets(ctx context.Context) (FleetPage[FleetSummary], error) {
	return ask[FleetPage[FleetSummary]](ctx, c, http.MethodGet, "/v1/fleets", nil, nil)
}

// ListDevices returns a page of the devices, by Prefix and Group.
func (c *Client) ListDevices(ctx context.Context, q FleetQuery) (FleetPage[Device], error) {
	return listFleet[Device](ctx, c, "/v1/devices", q)
}

// Device returns a device with its connections to all nodes.
func (c *Client) Device(ctx context.Context, vhost, name string) (Device, error) {
	return ask[Device](ctx, c, http.MethodGet, "/v1/device", valuesOf("vhost", vhost, "name", name), nil)
}

// CreateDevice creates a device whose name is free.
func (c *Client) CreateDevice(ctx context.Context, vhost, name string, d NewDevice) (CreatedDevice, error) {
	return ask[CreatedDevice](ctx, c, http.MethodPost, "/v1/device", valuesOf("vhost", vhost, "name", name), d)
}

// ChangeDevice changes the attributes and groups of a device.
func (c *Client) ChangeDevice(ctx context.Context, vhost, name string, change DeviceChange) (Device, error) {
	return ask[Device](ctx, c, http.MethodPut, "/v1/device", valuesOf("vhost", vhost, "name", name), change)
}

// A DeviceDeletion has the options of DeleteDevice.
type DeviceDeletion struct {
	// Credentials deletes the device's credentials too, and detaches those that other devices share. Otherwise it must have none.
	Credentials bool
	// Version, unless it is nil, must be the device's.
	Version *uint64
}

// DeleteDevice deletes a device with its documents and executions.
func (c *Client) DeleteDevice(ctx context.Context, vhost, name string, d DeviceDeletion) error {
	q := valuesOf("vhost", vhost, "name", name, "version", versionText(d.Version), "credentials", strconv.FormatBool(d.Credentials))
	return c.do(ctx, http.MethodDelete, "/v1/device", q, nil)
}

// A DeviceGroup is a set of devices. Its members are also members of its parent, for policies and for jobs.
type DeviceGroup struct {
	Name        string            `json:"name"`
	Parent      string            `json:"parent,omitempty"`
	Description string            `json:"description,omitempty"`
	Attributes  map[string]string `json:"attributes,omitempty"`
	Policies    []string          `json:"policies,omitempty"`
	// Members is the number of its own devices. A list leaves it out.
	Members int `json:"members,omitempty"`
	// Version counts the changes of its description and attributes, from 1.
	Version  uint64    `json:"version"`
	Created  time.Time `json:"created"`
	Modified time.Time `json:"modified"`
}

// A DeviceGroupChange creates or changes a group. Whatever it does not name stays.
type DeviceGroupChange struct {
	// Parent cannot change after the creation.
	Parent           string            `json:"parent,omitempty"`
	Description      *string           `json:"description,omitempty"`
	SetAttributes    map[string]string `json:"setAttributes,omitempty"`
	RemoveAttributes []string          `json:"removeAttributes,omitempty"`
	AddPolicies      []string          `json:"addPolicies,omitempty"`
	RemovePolicies   []string          `json:"removePolicies,omitempty"`
}

// ListDeviceGroups returns a page of the groups of devices, by Prefix.
func (c *Client) ListDeviceGroups(ctx context.Context, q FleetQuery) (FleetPage[DeviceGroup], error) {
	return listFleet[DeviceGroup](ctx, c, "/v1/device-groups", q)
}

// DeviceGroup returns a group of devices. ListDevices lists its members.
func (c *Client) DeviceGroup(ctx context.Context, vhost, name string) (DeviceGroup, error) {
	return ask[DeviceGroup](ctx, c, http.MethodGet, "/v1/device-group", valuesOf("vhost", vhost, "name", name), nil)
}

// PutDeviceGroup creates or changes a group of devices.
func (c *Client) PutDeviceGroup(ctx context.Context, vhost, name string, change DeviceGroupChange) (Declared, error) {
	return ask[Declared](ctx, c, http.MethodPut, "/v1/device-group", valuesOf("vhost", vhost, "name", name), change)
}

// DeleteDeviceGroup deletes a group that has no groups below it. Its devices stay.
func (c *Client) DeleteDeviceGroup(ctx context.Context, vhost, name string) error {
	return c.do(ctx, http.MethodDelete, "/v1/device-group", valuesOf("vhost", vhost, "name", name), nil)
}
