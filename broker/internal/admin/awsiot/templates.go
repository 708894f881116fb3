package awsiot

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

var templateOperations = operations{
	"CreateProvisioningTemplate": createTemplate, "DescribeProvisioningTemplate": describeTemplate, "UpdateProvisioningTemplate": updateTemplate,
	"DeleteProvisioningTemplate": deleteTemplate, "ListProvisioningTemplates": listTemplates,
	"CreateProvisioningTemplateVersion": createTemplateVersion, "DescribeProvisioningTemplateVersion": describeTemplateVersion,
	"DeleteProvisioningTemplateVersion": deleteTemplateVersion, "ListProvisioningTemplateVersions": listTemplateVersions,
	"RegisterThing": registerThing,
}

// A storedTemplate is a provisioning template with its versions. The names of the fields are on disk.
type storedTemplate struct {
	Name string `json:"name"`
	registry.Meta
	Description string            `json:"description,omitempty"`
	Enabled     bool              `json:"enabled,omitempty"`
	Role        string            `json:"role,omitempty"` // is only shown again, which Terraform needs
	Versions    []templateVersion `json:"versions"`
	Current     int               `json:"current"`
	Last        int               `json:"last"`
}

type templateVersion struct {
	Number  int       `json:"number"`
	Created time.Time `json:"created"`
	Body    string    `json:"body"`
}

const fleetProvisioning = "FLEET_PROVISIONING"

func templatesOf(f *fleet.Fleet) *document.Table[storedTemplate] {
	prepare := func(_ context.Context, tx *document.Tx, _, t *storedTemplate) error {
		if t == nil {
			return nil
		}
		_, err := t.version(t.Current)
		return cmp.Or(err, registry.CheckName("template", t.Name), registry.CheckDescription(t.Description), registry.CheckDescription(t.Role), t.Touch(tx))
	}
	return &document.Table[storedTemplate]{Store: f.Host.Documents(), Collection: "template", Prepare: prepare}
}

func (t *storedTemplate) add(body string) error {
	if len(t.Versions) == registry.MaxRevisions {
		return errTooManyVersions
	}
	t.Last++
	t.Versions, t.Current = append(t.Versions, templateVersion{t.Last, time.Now().UTC(), body}), cmp.Or(t.Current, t.Last)
	_, err := parseTemplate(body)
	return err
}

func (t *storedTemplate) version(number int) (templateVersion, error) {
	if i := slices.IndexFunc(t.Versions, func(v templateVersion) bool { return v.Number == number }); i >= 0 {
		return t.Versions[i], nil
	}
	return templateVersion{}, errcode.Errorf(errcode.NotFound, "template %q has no such version", t.Name)
}

func createTemplate(r *call) (any, error) {
	var in struct {
		Name        string  `json:"templateName"`
		Description string  `json:"description"`
		Body        string  `json:"templateBody"`
		Enabled     bool    `json:"enabled"`
		Role        string  `json:"provisioningRoleArn"`
		Type        string  `json:"type"`
		Tags        tagList `json:"tags"`
	}
	if err := r.decode(&in); err != nil {
		return nil, err
	}
	if cmp.Or(in.Type, fleetProvisioning) != fleetProvisioning {
		return nil, invalid("only templates of the type %s are supported", fleetProvisioning)
	}
	t := storedTemplate{Name: in.Name, Meta: in.Tags.meta(), Description: in.Description, Enabled: in.Enabled, Role: in.Role}
	err := t.add(in.Body)
	if r.args = []string{t.Name}; err == nil {
		_, err = templatesOf(r.Fleet).Create(r.ctx, t.Name, t)
	}
	return fields{"templateArn": r.arn(kindTemplate, t.Name), "templateName": t.Name, "defaultVersionId": t.Current}, err
}

func (r *call) templateFields(t *storedTemplate) fields {
	return fields{
		"templateArn": r.arn(kindTemplate, t.Name), "templateName": t.Name, "description": t.Description, "enabled": t.Enabled, "type": fleetProvisioning,
		"creationDate": date(t.Created), "lastModifiedDate": date(t.Modified),
	}
}

func describeTemplate(r *call) (any, error) {
	t, err := templatesOf(r.Fleet).Get(r.ctx, r.args[0])
	if err != nil {
		return nil, err
	}
	v, err := t.version(t.Current)
	out := r.templateFields(t)
	out["defaultVersionId"], out["templateBody"], out["provisioningRoleArn"] = v.Number, v.Body, t.Role
	return out, err
}

func updateTemplate(r *call) (any, error) {
	var in struct {
		Description *string `json:"description"`
		Enabled     *bool   `json:"enabled"`
		Current     int     `json:"defaultVersionId"`
		Role        string  `json:"provisioningRoleArn"`
		RemoveHook  bool    `json:"removePreProvisioningHook"` // no template has one
	}
	if err := r.decode(&in); err != nil {
		return nil, err
	}
	_, err := templatesOf(r.Fleet).Update(r.ctx, r.args[0], func(t *storedTemplate) error {
		t.Description, t.Enabled = *cmp.Or(in.Description, &t.Description), *cmp.Or(in.Enabled, &t.Enabled)
		t.Current, t.Role = cmp.Or(in.Current, t.Current), cmp.Or(in.Role, t.Role)
		return nil
	})
	return nil, err
}

func deleteTemplate(r *call) (any, error) {
	return nil, templatesOf(r.Fleet).Delete(r.ctx, r.args[0], nil)
}

func listTemplates(r *call) (any, error) {
	return page(r, "templates", listingOf(r, templatesOf(r.Fleet).All), func(t *storedTemplate) (string, any) { return t.Name, r.templateFields(t) })
}

func createTemplateVersion(r *call) (any, error) {
	var in struct {
		Body string `json:"templateBody"`
	}
	if err := r.decode(&in); err != nil {
		return nil, err
	}
	t, err := templatesOf(r.Fleet).Update(r.ctx, r.args[0], func(t *storedTemplate) error {
		err := t.add(in.Body)
		if r.flag("setAsDefault") {
			t.Current = t.Last
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return fields{"templateArn": r.arn(kindTemplate, t.Name), "templateName": t.Name, "versionId": t.Last, "isDefaultVersion": t.Current == t.Last}, nil
}

func (t *storedTemplate) versionFields(v templateVersion) fields {
	return fields{"versionId": v.Number, "creationDate": date(v.Created), "isDefaultVersion": v.Number == t.Current}
}

func describeTemplateVersion(r *call) (any, error) {
	t, err := templatesOf(r.Fleet).Get(r.ctx, r.args[0])
	if err != nil {
		return nil, err
	}
	number, _ := strconv.Atoi(r.args[1]) // zero is no version
	v, err := t.version(number)
	out := t.versionFields(v)
	out["templateBody"] = v.Body
	return out, err
}

func deleteTemplateVersion(r *call) (any, error) {
	number, _ := strconv.Atoi(r.args[1]) // zero is no version
	_, err := templatesOf(r.Fleet).Update(r.ctx, r.args[0], func(t *storedTemplate) error {
		if number == t.Current {
			return errcode.Wrapf(errcode.Precondition, registry.ErrInUse, "the default version of a template cannot be deleted: make another the default first")
		}
		_, err := t.version(number)
		t.Versions = slices.DeleteFunc(t.Versions, func(v templateVersion) bool { return v.Number == number })
		return err
	})
	return nil, err
}

func listTemplateVersions(r *call) (any, error) {
	t, err := templatesOf(r.Fleet).Get(r.ctx, r.args[0])
	if err != nil {
		return nil, err
	}
	var list []fields
	for _, v := range slices.Backward(t.Versions) {
		list = append(list, t.versionFields(v))
	}
	return fields{"versions": list}, nil
}

func registerThing(r *call) (any, error) {
	var in struct {
		Body       string            `json:"templateBody"`
		Parameters map[string]string `json:"parameters"`
	}
	if err := r.decode(&in); err != nil {
		return nil, err
	}
	p, err := r.plan(in.Body, in.Parameters, "")
	if err != nil {
		return nil, err
	}
	c, err := p.credential(r.ctx, r.registry)
	if err != nil {
		return nil, err
	}
	arns := map[string]string{p.certificateResource: r.arn(kindCertificate, c.ID)}
	if r.args = []string{p.thing.ThingName, c.ID}; p.thingResource != "" {
		arns[p.thingResource] = r.arn(kindThing, p.thing.ThingName)
	}
	for resource, policy := range p.policies {
		arns[resource] = r.arn(kindPolicy, policy.PolicyName)
	}
	return fields{"certificatePem": c.PEM(), "resourceArns": arns}, p.carryOut(r.ctx, r.registry, c.ID, nil)
}
