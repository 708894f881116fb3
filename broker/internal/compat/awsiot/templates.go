package awsiot

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

const fleetProvisioning = "FLEET_PROVISIONING"

func addVersion(t *registry.Template, body string) error {
	if len(t.Versions) == registry.MaxRevisions {
		return errTooManyVersions
	}
	t.Last++
	t.Versions, t.Current = append(t.Versions, registry.TemplateVersion{Number: t.Last, Created: time.Now().UTC(), Body: body}), cmp.Or(t.Current, t.Last)
	_, err := parseTemplate(body)
	return err
}

type createTemplateRequest struct {
	Name        string  `json:"templateName"`
	Description string  `json:"description"`
	Body        string  `json:"templateBody"`
	Enabled     bool    `json:"enabled"`
	Role        string  `json:"provisioningRoleArn"`
	Type        string  `json:"type"`
	Tags        tagList `json:"tags"`
}

func createTemplate(r *call, in createTemplateRequest) (any, error) {
	if cmp.Or(in.Type, fleetProvisioning) != fleetProvisioning {
		return nil, invalid("only templates of the type %s are supported", fleetProvisioning)
	}
	t := registry.Template{Name: in.Name, Meta: in.Tags.meta(), Description: in.Description, Enabled: in.Enabled, Role: in.Role}
	err := addVersion(&t, in.Body)
	if r.args = []string{t.Name}; err == nil {
		_, err = r.registry.Templates.Create(r.ctx, t.Name, t)
	}
	return fields{"templateArn": r.arn(kindTemplate, t.Name), "templateName": t.Name, "defaultVersionId": t.Current}, err
}

func (r *call) templateFields(t *registry.Template) fields {
	return fields{
		"templateArn": r.arn(kindTemplate, t.Name), "templateName": t.Name, "description": t.Description, "enabled": t.Enabled, "type": fleetProvisioning,
		"creationDate": date(t.Created), "lastModifiedDate": date(t.Modified),
	}
}

func describeTemplate(r *call, t *registry.Template) (any, error) {
	v, err := t.Version(t.Current)
	out := r.templateFields(t)
	out["defaultVersionId"], out["templateBody"], out["provisioningRoleArn"] = v.Number, v.Body, t.Role
	return out, err
}

type updateTemplateRequest struct {
	Description *string `json:"description"`
	Enabled     *bool   `json:"enabled"`
	Current     int     `json:"defaultVersionId"`
	Role        string  `json:"provisioningRoleArn"`
	RemoveHook  bool    `json:"removePreProvisioningHook"` // no template has one
}

func updateTemplate(r *call, in updateTemplateRequest) (any, error) {
	_, err := r.registry.Templates.Update(r.ctx, r.args[0], func(t *registry.Template) error {
		t.Description, t.Enabled = *cmp.Or(in.Description, &t.Description), *cmp.Or(in.Enabled, &t.Enabled)
		t.Current, t.Role = cmp.Or(in.Current, t.Current), cmp.Or(in.Role, t.Role)
		return nil
	})
	return nil, err
}

func deleteTemplate(r *call) (any, error) {
	return nil, r.registry.Templates.Delete(r.ctx, r.args[0], nil)
}

func listTemplates(r *call) (any, error) {
	return page(r, "templates", r.registry.Templates.All, func(t *registry.Template) (string, any) { return t.Name, r.templateFields(t) })
}

type createTemplateVersionRequest struct {
	Body string `json:"templateBody"`
}

func createTemplateVersion(r *call, in createTemplateVersionRequest) (any, error) {
	t, err := r.registry.Templates.Update(r.ctx, r.args[0], func(t *registry.Template) error {
		err := addVersion(t, in.Body)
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

func versionFields(t *registry.Template, v registry.TemplateVersion) fields {
	return fields{"versionId": v.Number, "creationDate": date(v.Created), "isDefaultVersion": v.Number == t.Current}
}

func describeTemplateVersion(r *call, t *registry.Template) (any, error) {
	number, _ := strconv.Atoi(r.args[1]) // zero is no version
	v, err := t.Version(number)
	out := versionFields(t, v)
	out["templateBody"] = v.Body
	return out, err
}

func deleteTemplateVersion(r *call) (any, error) {
	number, _ := strconv.Atoi(r.args[1]) // zero is no version
	_, err := r.registry.Templates.Update(r.ctx, r.args[0], func(t *registry.Template) error {
		if number == t.Current {
			return errcode.Wrapf(errcode.Precondition, registry.ErrInUse, "the default version of a template cannot be deleted: make another the default first")
		}
		_, err := t.Version(number)
		t.Versions = slices.DeleteFunc(t.Versions, func(v registry.TemplateVersion) bool { return v.Number == number })
		return err
	})
	return nil, err
}

func listTemplateVersions(r *call, t *registry.Template) (any, error) {
	var list []fields
	for _, v := range slices.Backward(t.Versions) {
		list = append(list, versionFields(t, v))
	}
	return fields{"versions": list}, nil
}

type registerThingRequest struct {
	Body       string            `json:"templateBody"`
	Parameters map[string]string `json:"parameters"`
}

func registerThing(r *call, in registerThingRequest) (any, error) {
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
