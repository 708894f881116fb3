package object

import (
	"fmt"
	"strings"
)

// Data counts what the broker stores beside the messages of queues, and no declaration of the caller can bring back. Links, rules and the
// declared objects of a fleet count only for a caller with an owner, if they are not that owner's.
type Data struct {
	RetainedMessages int `json:"retainedMessages,omitempty"`
	Sessions         int `json:"sessions,omitempty"`    // persistent ones of MQTT
	GroupStates      int `json:"groupStates,omitempty"` // which Service Bus calls the states of sessions
	AccessKeys       int `json:"accessKeys,omitempty"`  // of queues and exchanges without an owner
	Links            int `json:"links,omitempty"`
	Rules            int `json:"rules,omitempty"`
	Devices          int `json:"devices,omitempty"`
	Credentials      int `json:"credentials,omitempty"`
	DevicePolicies   int `json:"devicePolicies,omitempty"`
	DeviceGroups     int `json:"deviceGroups,omitempty"`
	DeviceTypes      int `json:"deviceTypes,omitempty"`
	Templates        int `json:"templates,omitempty"`
	Documents        int `json:"documents,omitempty"` // such as shadows
	Jobs             int `json:"jobs,omitempty"`
	Executions       int `json:"executions,omitempty"`
	Series           int `json:"series,omitempty"`
	LastValues       int `json:"lastValues,omitempty"` // one for each device that has some
}

// A dataCount is a field of Data with its nouns.
type dataCount struct {
	n         *int
	one, many string
}

func (d *Data) counts() []dataCount {
	return []dataCount{
		{&d.RetainedMessages, "retained message", "retained messages"},
		{&d.Sessions, "persistent session", "persistent sessions"},
		{&d.GroupStates, "state of a message group", "states of message groups"},
		{&d.AccessKeys, "access key", "access keys"},
		{&d.Links, "link", "links"},
		{&d.Rules, "rule", "rules"},
		{&d.Devices, "device", "devices"},
		{&d.Credentials, "credential", "credentials"},
		{&d.DevicePolicies, "device policy", "device policies"},
		{&d.DeviceGroups, "device group", "device groups"},
		{&d.DeviceTypes, "device type", "device types"},
		{&d.Templates, "provisioning template", "provisioning templates"},
		{&d.Documents, "document", "documents"},
		{&d.Jobs, "job", "jobs"},
		{&d.Executions, "execution of a job", "executions of jobs"},
		{&d.Series, "series of history", "series of history"},
		{&d.LastValues, "set of last values", "sets of last values"},
	}
}

// Add adds other counts.
func (d *Data) Add(other Data) {
	more := other.counts()
	for i, c := range d.counts() {
		*c.n += *more[i].n
	}
}

// String returns the counts that are not zero, such as "2 devices, 1 job".
func (d Data) String() string {
	var parts []string
	for _, c := range d.counts() {
		if *c.n == 1 {
			parts = append(parts, "1 "+c.one)
		} else if *c.n > 1 {
			parts = append(parts, fmt.Sprintf("%d %s", *c.n, c.many))
		}
	}
	return strings.Join(parts, ", ")
}
