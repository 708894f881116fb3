package manifest

import (
	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func devicePolicy(o object.Object, s object.DevicePolicySpec) (v1.Topology, error) {
	out := &v1.DevicePolicy{Spec: v1.DevicePolicySpec{VHost: o.VirtualHost, Document: s.Document}}
	if s.Document != "" { // the statements are its translation
		return out, nil
	}
	for _, has := range s.Statements {
		statement := v1.DeviceStatement{Deny: has.Deny, Actions: has.Actions, Resources: has.Resources}
		for _, c := range has.Conditions {
			statement.Conditions = append(statement.Conditions, v1.DeviceCondition(c))
		}
		out.Spec.Statements = append(out.Spec.Statements, statement)
	}
	return out, nil
}

func deviceGroup(o object.Object, s object.DeviceGroupSpec) (v1.Topology, error) {
	return &v1.DeviceGroup{Spec: v1.DeviceGroupSpec{
		VHost: o.VirtualHost, Parent: s.Parent, Description: s.Description, Attributes: attributesOf(s.Attributes), Policies: s.Policies,
	}}, nil
}

func provisioningTemplate(o object.Object, s object.ProvisioningTemplateSpec) (v1.Topology, error) {
	return &v1.ProvisioningTemplate{Spec: v1.ProvisioningTemplateSpec{VHost: o.VirtualHost, Body: s.Body, Description: s.Description, Disabled: s.Disabled}}, nil
}

// lostCredential is what an export says about every device.
const lostCredential = "the manifest has none, so the operator generates a token: to keep the present one, name it in tokenSecretRef or certificateSecretRef"

func device(o object.Object, s object.DeviceSpec) (v1.Topology, error) {
	return &v1.Device{Spec: v1.DeviceSpec{
		VHost: o.VirtualHost, Type: s.Type, Attributes: attributesOf(s.Attributes), Groups: s.Groups, Policies: s.Policies, Disabled: s.Disabled,
	}}, nil
}

func attributesOf(pairs map[string]string) map[string]v1.DeviceAttribute {
	if len(pairs) == 0 {
		return nil
	}
	out := make(map[string]v1.DeviceAttribute, len(pairs))
	for key, value := range pairs {
		out[key] = v1.DeviceAttribute(value)
	}
	return out
}
