package awsiot

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/model/jsondoc"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

// A device with a claim certificate asks for a certificate of its own, and then has a template register it. All devices of a factory may
// subscribe to the same topics, so each response goes only to the connection that has asked.

// How many certificates the devices of a fleet can ask one node for. With registry.ReceiptLifetime this bounds those that stay pending.
const (
	certificatesPerSecond = 100
	certificateBurst      = 1000
)

// A provisioningCall has the fields of all three requests.
type provisioningCall struct {
	Request    string            `json:"certificateSigningRequest"`
	Token      string            `json:"certificateOwnershipToken"`
	Parameters map[string]string `json:"parameters"`
}

// provisioningService returns the service of the levels behind $aws; nil if they are no request.
func (d *Dialect) provisioningService(levels []string) topicService {
	var run func(context.Context, *fleet.Fleet, provisioningCall) (fields, error)
	switch path := strings.Join(levels[:len(levels)-1], "/"); {
	case path == "certificates/create":
		run = d.issueKeys
	case path == "certificates/create-from-csr":
		run = d.issueForRequest
	case len(levels) == 4 && levels[0] == "provisioning-templates" && levels[2] == "provision":
		run = func(ctx context.Context, f *fleet.Fleet, c provisioningCall) (fields, error) {
			return d.provision(ctx, f, levels[1], c)
		}
	}
	format, known := formats[levels[len(levels)-1]]
	if run == nil || !known {
		return nil
	}
	return func(ctx context.Context, r topicRequest) (err error) {
		var c provisioningCall
		out, suffix := fields(nil), accepted
		if len(r.Payload) > maxPayload || len(r.Payload) > 0 && format.decode(r.Payload, &c) != nil {
			err = &exception{"InvalidPayload", http.StatusBadRequest, invalid("the request is no object in the topic's format, or a field has the wrong type")}
		} else if out, err = run(ctx, r.fleet, c); deviceapi.IsUndecided(err) {
			return err
		}
		if err != nil {
			e := exceptionOf(err)
			out, suffix = fields{"statusCode": e.status, "errorCode": strings.TrimSuffix(e.name, "Exception"), "errorMessage": err.Error()}, rejected
		}
		payload, err := format.encode(out)
		if err == nil {
			r.Respond(r.topic+suffix, payload)
		}
		return err
	}
}

var formats = map[string]struct {
	decode func([]byte, any) error
	encode func(any) ([]byte, error)
}{
	"cbor": {cbor.Unmarshal, cbor.Marshal},
	"json": {
		func(payload []byte, into any) error {
			text, err := jsondoc.Parse(payload, maxLevels)
			return cmp.Or(err, json.Unmarshal(text, into))
		},
		func(v any) ([]byte, error) { return deviceapi.Marshal(v), nil },
	},
}

var errTooFast = errcode.Errorf(errcode.TooFast, "devices ask for more than %d certificates a second: try again", certificatesPerSecond)

func (d *Dialect) issueKeys(ctx context.Context, f *fleet.Fleet, _ provisioningCall) (fields, error) {
	if !d.issuing.Allow() {
		return nil, errTooFast
	}
	c, keys, err := registry.WithNewKeys(commonName, registry.Pending)
	if err != nil {
		return nil, err
	}
	out, err := issue(ctx, f, c)
	out["privateKey"] = keys.Private
	return out, err
}

func (d *Dialect) issueForRequest(ctx context.Context, f *fleet.Fleet, in provisioningCall) (fields, error) {
	if !d.issuing.Allow() {
		return nil, errTooFast
	}
	c, err := registry.FromRequest(in.Request, registry.Pending)
	if err != nil {
		return nil, &exception{"InvalidCertificateSigningRequest", http.StatusBadRequest, err}
	}
	return issue(ctx, f, c)
}

// issue stores a pending certificate. Its ownership token is its ID and a secret.
func issue(ctx context.Context, f *fleet.Fleet, c registry.Credential) (fields, error) {
	token := c.ID + "." + rand.Text()
	c.Receipt = registry.Fingerprint([]byte(token))
	_, err := f.Registry.Credentials.Create(ctx, c.ID, c)
	return fields{"certificateId": c.ID, "certificatePem": c.PEM(), "certificateOwnershipToken": token}, err
}

var errOwnership = &exception{
	"InvalidCertificateOwnershipToken", http.StatusBadRequest, invalid("the ownership token is wrong, older than an hour or used for other parameters, or its certificate was deactivated"),
}

func (d *Dialect) provision(ctx context.Context, f *fleet.Fleet, name string, in provisioningCall) (fields, error) {
	t, err := f.Registry.Templates.Get(ctx, name)
	if err != nil {
		return nil, err
	}
	if !t.Enabled {
		return nil, invalid("template %q is not enabled", name)
	}
	v, err := t.Version(t.Current)
	if err != nil {
		return nil, err
	}
	id, _, _ := strings.Cut(in.Token, ".")
	if id == "" {
		return nil, errOwnership
	}
	p, err := d.plan(v.Body, in.Parameters, id)
	if err != nil {
		return nil, &exception{"InvalidParameters", http.StatusBadRequest, err}
	}
	// The first request ties the token to itself. That request can be repeated, since its response may have been lost.
	unused, tied := registry.Fingerprint([]byte(in.Token)), registry.Fingerprint(deviceapi.Marshal([]any{in.Token, name, pairs(in.Parameters)}))
	claim := func(c *registry.Credential) error {
		isOpen := c.Status == registry.Pending || c.Status == registry.Active
		if !isOpen || c.Receipt != unused && c.Receipt != tied || time.Since(c.Created) > registry.ReceiptLifetime {
			return errOwnership
		}
		if c.Receipt == tied && c.Status == registry.Active {
			return errProvisioned
		}
		c.Receipt = tied
		return nil
	}
	switch _, err = f.Registry.Credentials.Update(ctx, id, claim); {
	case err == nil:
		err = p.carryOut(ctx, f.Registry, id, func(c *registry.Credential) error { return unlessProvisioned(claim(c)) })
	case errcode.CodeOf(err) == errcode.NotFound:
		err = errOwnership
	}
	return fields{"thingName": p.thing.ThingName, "deviceConfiguration": p.configuration}, unlessProvisioned(err)
}

// errProvisioned ends the repetition of a request that has succeeded. It must not undo what an administrator has changed since.
var errProvisioned = errors.New("the certificate is provisioned already")

func unlessProvisioned(err error) error {
	if errors.Is(err, errProvisioned) {
		return nil
	}
	return err
}

// A plan is a template with the values of one device.
type plan struct {
	thingResource, certificateResource string // their names in the template

	thing struct {
		ThingName, ThingTypeName string
		AttributePayload         map[string]scalar
		ThingGroups              []string
	}
	overrides   map[string]string
	certificate struct {
		CertificateID                                               string `json:"CertificateId"`
		CertificateSigningRequest, CertificatePem, CACertificatePem string
		Status, ThingPrincipalType                                  string
	}
	policies      map[string]plannedPolicy
	configuration map[string]any
}

type plannedPolicy struct {
	PolicyName     string
	PolicyDocument json.RawMessage // an object, or a string with one

	created *registry.Policy // nil for one that must exist
}

// plan evaluates a template. With the ID of a certificate, the template is for that one, whatever it names.
func (d *Dialect) plan(body string, parameters map[string]string, certificate string) (*plan, error) {
	t, err := parseTemplate(body)
	if err != nil {
		return nil, err
	}
	fixed := map[string]string{"AWS::Region": d.settings.Region, "AWS::AccountId": d.settings.Account, "AWS::Partition": "aws"}
	if certificate != "" {
		fixed[certificateParameter] = certificate
	}
	e, p := newEvaluation(t, parameters, fixed), &plan{policies: make(map[string]plannedPolicy)}
	for name, r := range t.Resources {
		switch r.Type {
		case thingResource:
			p.thingResource, p.overrides = name, r.OverrideSettings
			e.into(&p.thing, r.Properties)
		case certificateResource:
			p.certificateResource = name
			e.into(&p.certificate, r.Properties)
		default:
			var policy plannedPolicy
			e.into(&policy, r.Properties)
			err = cmp.Or(err, policy.translate(d.settings))
			p.policies[name] = policy
		}
	}
	if e.into(&p.configuration, t.DeviceConfiguration); p.thingResource != "" {
		err = cmp.Or(err, registry.CheckName(kindThing, p.thing.ThingName))
	}
	return p, cmp.Or(e.err, err)
}

// translate prepares a policy that the template has as a document. Its name follows from its text, so that devices share it.
func (p *plannedPolicy) translate(f config.Fleet) error {
	if p.PolicyDocument == nil {
		return nil
	}
	text, isText := jsondoc.Value(p.PolicyDocument).Text()
	if !isText {
		text = string(p.PolicyDocument)
	}
	statements, err := ParsePolicy(text, f)
	p.PolicyName = cmp.Or(p.PolicyName, registry.Fingerprint([]byte(text)))
	p.created = &registry.Policy{Name: p.PolicyName}
	p.created.Add(statements, text)
	return err
}

// credential finds or creates the certificate that the plan names.
func (p *plan) credential(ctx context.Context, r *registry.Registry) (_ *registry.Credential, err error) {
	var c registry.Credential
	switch want := p.certificate; {
	case want.CertificateID != "":
		return r.Credentials.Get(ctx, want.CertificateID)
	case want.CertificateSigningRequest != "":
		c, err = registry.FromRequest(want.CertificateSigningRequest, registry.Inactive)
	default:
		if c, err = registry.FromCertificate(want.CertificatePem, registry.Inactive); err == nil && want.CACertificatePem != "" {
			err = checkIssuer(c, want.CACertificatePem)
		}
	}
	if err == nil {
		_, err = r.Credentials.Create(ctx, c.ID, c)
	}
	return &c, registry.IgnoreExisting(err)
}

// carryOut registers the thing, and gives the certificate with an ID its policies, the thing and at last its status. Each step can be
// repeated. Check, which may be nil, can refuse a change of the certificate.
func (p *plan) carryOut(ctx context.Context, r *registry.Registry, id string, check func(*registry.Credential) error) error {
	var policies []string
	for _, policy := range p.policies {
		var err error
		if policies = append(policies, policy.PolicyName); policy.created != nil {
			_, err = r.Policies.Create(ctx, policy.PolicyName, *policy.created)
		} else {
			_, err = r.Policies.Get(ctx, policy.PolicyName)
		}
		if registry.IgnoreExisting(err) != nil {
			return err
		}
	}
	if p.thingResource != "" {
		if err := p.registerThing(ctx, r); err != nil {
			return err
		}
		if err := r.Attach(ctx, p.thing.ThingName, id, p.certificate.ThingPrincipalType == exclusiveThing); err != nil {
			return err
		}
	}
	_, err := r.Credentials.Update(ctx, id, func(c *registry.Credential) (err error) {
		if check != nil {
			err = check(c)
		}
		c.Policies, c.Status = append(c.Policies, policies...), cmp.Or(parseStatus(p.certificate.Status), registry.Active)
		return err
	})
	return err
}

func (p *plan) registerThing(ctx context.Context, r *registry.Registry) error {
	want := registry.Device{Name: p.thing.ThingName, Type: p.thing.ThingTypeName, Groups: p.thing.ThingGroups, Attributes: make(map[string]string)}
	for key, value := range p.thing.AttributePayload {
		want.Attributes[key] = string(value)
	}
	_, err := r.Devices.Create(ctx, want.Name, want)
	if !errors.Is(err, document.ErrExists) {
		return err
	}
	_, err = r.Devices.Update(ctx, want.Name, func(d *registry.Device) error {
		attributes := &attributePayload{Attributes: want.Attributes, Merge: true}
		groups := slices.Compact(slices.Sorted(slices.Values(want.Groups)))
		return cmp.Or(
			override(p, "AttributePayload", &d.Attributes, want.Attributes, attributes.applyTo(d.Attributes), len(want.Attributes) == 0 || maps.Equal(d.Attributes, want.Attributes)),
			override(p, "ThingTypeName", &d.Type, want.Type, cmp.Or(want.Type, d.Type), want.Type == "" || d.Type == want.Type),
			override(p, "ThingGroups", &d.Groups, groups, slices.Concat(d.Groups, groups), len(groups) == 0 || slices.Equal(d.Groups, groups)),
		)
	})
	return err
}

// override sets a property of a thing that exists, as the template's OverrideSettings say.
func override[T any](p *plan, property string, present *T, replacement, merged T, agrees bool) error {
	switch setting := p.overrides[property]; {
	case setting == "REPLACE":
		*present = replacement
	case setting == "MERGE":
		*present = merged
	case setting != "DO_NOTHING" && !agrees:
		err := errcode.Errorf(errcode.Precondition, "thing %q exists with another %s: see OverrideSettings of the template", p.thing.ThingName, property)
		return &exception{"ResourceConflictsException", http.StatusConflict, err}
	}
	return nil
}
