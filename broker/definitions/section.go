package definitions

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// An ownSection is a section that RabbitMQ lacks and passes over. It has the objects of one kind with their specs.
type ownSection struct {
	name string
	kind object.Kind
	noun string
	lack string // what the lack of an object means in RabbitMQ
}

var ownSections = []ownSection{
	{"turnstone_roles", object.KindRole, "role", "users have only the rights of their permissions: write one for each"},
	{"turnstone_topic_policies", object.KindTopicPolicy, "topic policy", "nothing limits these topics"},
	{"turnstone_links", object.KindLink, "link", "no shovel or upstream has its settings, so it moves no messages there"},
	{"turnstone_rules", object.KindRule, "rule", "nothing handles its messages there"},
	{"turnstone_device_policies", object.KindDevicePolicy, "device policy", noDevices},
	{"turnstone_device_groups", object.KindDeviceGroup, "device group", noDevices},
	{"turnstone_provisioning_templates", object.KindProvisioningTemplate, "provisioning template", noDevices},
	{"turnstone_devices", object.KindDevice, "device", noDevices},
}

const noDevices = "there is no registry of devices: give them users"

// An ownObject is an item of an ownSection.
type ownObject struct {
	VirtualHost string          `json:"vhost,omitempty"`
	Name        string          `json:"name"`
	Spec        json.RawMessage `json:"spec"`
}

// putOwn adds an object to the section of its kind, if there is one.
func (d *document) putOwn(vhost string, o object.Object) {
	if i := slices.IndexFunc(ownSections, func(s ownSection) bool { return s.kind == o.Kind }); i >= 0 {
		name := ownSections[i].name
		d.Own[name] = append(d.Own[name], ownObject{VirtualHost: vhost, Name: o.Name, Spec: o.Spec})
	}
}

// encode returns the file, with the own sections behind the others.
func (d *document) encode() ([]byte, error) {
	text, err := json.Marshal(d)
	if err != nil {
		return nil, err
	}
	for _, s := range ownSections {
		if len(d.Own[s.name]) == 0 {
			continue
		}
		items, err := json.Marshal(d.Own[s.name])
		if err != nil {
			return nil, err
		}
		text = fmt.Appendf(text[:len(text)-1], ",%q:%s}", s.name, items)
	}
	return json.MarshalIndent(json.RawMessage(text), "", "  ")
}

// ownSections takes over the objects of the own sections.
func (i *importer) ownSections(d *document) {
	for _, s := range ownSections {
		for n, o := range d.Own[s.name] {
			vhost := i.in(o.VirtualHost)
			delete(i.out.links, object.Key{Kind: s.kind, VirtualHost: vhost, Name: o.Name}) // a link replaces a parameter of its name
			i.add(fmt.Sprintf("%s[%d] %q in %q", s.name, n, o.Name, vhost), s.kind, vhost, o.Name, o.Spec)
		}
	}
}
