package awsiot

import (
	"cmp"
	"context"
	"iter"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/devicepolicy"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

// A policyRequest has the text of a policy.
type policyRequest struct {
	Document string  `json:"policyDocument"`
	Tags     tagList `json:"tags"`

	statements []devicepolicy.Statement
}

func (r *call) decodePolicy() (in policyRequest, err error) {
	if err = r.Decode(&in); err == nil {
		in.statements, err = ParsePolicy(in.Document, r.settings)
	}
	return in, err
}

func createPolicy(r *call, in policyRequest) (any, error) {
	p := registry.Policy{Name: r.args[0], Meta: in.Tags.meta()}
	number := p.Add(in.statements, in.Document)
	_, err := r.registry.Policies.Create(r.ctx, p.Name, p)
	return fields{"policyName": p.Name, "policyArn": r.arn(kindPolicy, p.Name), "policyDocument": in.Document, "policyVersionId": strconv.Itoa(number)}, err
}

// revision returns the revision that a request names, or else the one in force.
func (r *call) revision(p *registry.Policy) (*registry.Revision, error) {
	number := p.Current
	if len(r.args) > 1 {
		number, _ = strconv.Atoi(r.args[1]) // zero is no revision
	}
	if v := p.Revision(number); v != nil {
		return v, nil
	}
	return nil, errcode.Errorf(errcode.NotFound, "policy %q has no version %.20q", p.Name, r.args[len(r.args)-1])
}

func getPolicy(r *call, p *registry.Policy) (any, error) {
	v, err := r.revision(p)
	if err != nil {
		return nil, err
	}
	out := fields{
		"policyName": p.Name, "policyArn": r.arn(kindPolicy, p.Name), "generationId": p.UID, "creationDate": date(p.Created), "lastModifiedDate": date(p.Modified),
		"policyDocument": cmp.Or(v.Source, string(deviceapi.Marshal(v.Statements))), // a policy of the admin API has no text in this language
	}
	if len(r.args) > 1 {
		out["policyVersionId"], out["isDefaultVersion"], out["creationDate"] = strconv.Itoa(v.Number), v.Number == p.Current, date(v.Created)
	} else {
		out["defaultVersionId"] = strconv.Itoa(v.Number)
	}
	return out, nil
}

func deletePolicy(r *call) (any, error) {
	return nil, r.registry.Policies.Delete(r.ctx, r.args[0], func(p *registry.Policy) error {
		if len(p.Revisions) > 1 {
			return errcode.Wrapf(errcode.Precondition, registry.ErrInUse, "policy %q has other versions than its default: delete those first", p.Name)
		}
		return nil
	})
}

func (r *call) policyReference(name string) any {
	return fields{"policyName": name, "policyArn": r.arn(kindPolicy, name)}
}

func listPolicies(r *call) (any, error) {
	return page(r, "policies", r.registry.Policies.All, func(p *registry.Policy) (string, any) { return p.Name, r.policyReference(p.Name) })
}

var errTooManyVersions = &exception{"VersionsLimitExceededException", http.StatusConflict, invalid("there are %d versions already: delete one first", registry.MaxRevisions)}

func createRevision(r *call, in policyRequest) (any, error) {
	p, err := r.registry.Policies.Update(r.ctx, r.args[0], func(p *registry.Policy) error {
		if len(p.Revisions) == registry.MaxRevisions {
			return errTooManyVersions
		}
		if number := p.Add(in.statements, in.Document); r.flag("setAsDefault") {
			p.Current = number
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return fields{"policyArn": r.arn(kindPolicy, p.Name), "policyDocument": in.Document, "policyVersionId": strconv.Itoa(p.Last), "isDefaultVersion": p.Current == p.Last}, nil
}

func deleteRevision(r *call) (any, error) {
	_, err := r.registry.Policies.Update(r.ctx, r.args[0], func(p *registry.Policy) error {
		v, err := r.revision(p)
		if err != nil {
			return err
		}
		number := v.Number
		if number == p.Current {
			return invalid("the default version of a policy cannot be deleted: make another the default first")
		}
		p.Revisions = slices.DeleteFunc(p.Revisions, func(v registry.Revision) bool { return v.Number == number })
		return nil
	})
	return nil, err
}

func setCurrentRevision(r *call) (any, error) {
	_, err := r.registry.Policies.Update(r.ctx, r.args[0], func(p *registry.Policy) error {
		v, err := r.revision(p)
		if err == nil {
			p.Current = v.Number
		}
		return err
	})
	return nil, err
}

func listRevisions(r *call, p *registry.Policy) (any, error) {
	var list []fields
	for _, v := range slices.Backward(p.Revisions) {
		list = append(list, fields{"versionId": strconv.Itoa(v.Number), "isDefaultVersion": v.Number == p.Current, "createDate": date(v.Created)})
	}
	return fields{"policyVersions": list}, nil
}

func errTarget(arn string) error {
	return invalid("%.300q is no ARN of a certificate or of a group of things", arn)
}

func changeAttachment(attaches bool) func(*call) (any, error) {
	return func(r *call) (_ any, err error) {
		in := struct {
			Target string `json:"target"`
		}{r.Header.Get("X-Amzn-Iot-Principal")}
		if err := r.Decode(&in); err != nil {
			return nil, err
		}
		policy := r.args[0]
		change := func(names *[]string) error {
			if *names = registry.Without(*names, policy); attaches {
				*names = append(*names, policy)
			}
			return nil
		}
		kind, name := parseARN(in.Target)
		switch r.args = append(r.args, name); kind {
		case kindCertificate:
			_, err = r.registry.Credentials.Update(r.ctx, name, func(c *registry.Credential) error { return change(&c.Policies) })
		case kindGroup:
			_, err = r.registry.Groups.Update(r.ctx, name, func(g *registry.Group) error { return change(&g.Policies) })
		default:
			err = errTarget(in.Target)
		}
		return nil, err
	}
}

func listAttachedPolicies(r *call) (any, error) {
	target := cmp.Or(strings.Join(r.args, ""), r.Header.Get("X-Amzn-Iot-Principal"))
	var names []string
	switch kind, name := parseARN(target); kind {
	case kindCertificate:
		c, err := r.certificate(name)
		if err != nil {
			return nil, err
		}
		names = c.Policies
	case kindGroup:
		for name != "" {
			g, err := r.registry.Groups.Get(r.ctx, name)
			if err != nil {
				return nil, err
			}
			if names, name = append(names, g.Policies...), g.Parent; !r.flag("recursive") {
				break
			}
		}
	default:
		return nil, errTarget(target)
	}
	return pageOfNames(r, "policies", names, r.policyReference)
}

// listTargets lists the certificates with a policy, and then its groups. The older operation has only the certificates.
func listTargets(r *call) (any, error) {
	field, policy, withGroups := "principals", r.Header.Get("X-Amzn-Iot-Policy"), len(r.args) > 0
	if withGroups {
		field, policy = "targets", r.args[0]
	}
	if _, err := r.registry.Policies.Get(r.ctx, policy); err != nil {
		return nil, err
	}
	items := func(ctx context.Context, after string) iter.Seq2[string, error] {
		return func(yield func(string, error) bool) {
			kind, name := parseARN(after)
			if kind != kindGroup {
				for c, err := range r.registry.Holders(ctx, policy, name) {
					if c = cmp.Or(c, new(registry.Credential)); !yield(r.arn(kindCertificate, c.ID), err) {
						return
					}
				}
				name = ""
			}
			for group, err := range r.registry.GroupsWith(ctx, policy, name) {
				if !withGroups || !yield(r.arn(kindGroup, group), err) {
					return
				}
			}
		}
	}
	return page(r, field, items, func(arn string) (string, any) { return arn, arn })
}
