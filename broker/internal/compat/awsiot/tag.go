package awsiot

import (
	"maps"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/job"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

type tag struct{ Key, Value string }

type tagList []tag

// meta returns the fields of a new object with the tags.
func (l tagList) meta() (m registry.Meta) {
	l.applyTo(&m)
	return m
}

func (l tagList) applyTo(m *registry.Meta) {
	for _, t := range l {
		m.Tags = pairs(m.Tags)
		m.Tags[t.Key] = t.Value
	}
}

// tagsOf returns the tags of the resource with an ARN, after a change, which may be nil.
func (r *call) tagsOf(arn string, change func(*registry.Meta)) (map[string]string, error) {
	kind, name := parseARN(arn)
	switch r.args = []string{arn}; kind {
	case kindGroup:
		return tagsIn(r, &r.registry.Groups, name, func(g *registry.Group) *registry.Meta { return &g.Meta }, change)
	case kindType:
		return tagsIn(r, &r.registry.Types, name, func(t *registry.Type) *registry.Meta { return &t.Meta }, change)
	case kindPolicy:
		return tagsIn(r, &r.registry.Policies, name, func(p *registry.Policy) *registry.Meta { return &p.Meta }, change)
	case kindJob:
		return tagsIn(r, &r.Fleet.Jobs.Table, name, func(j *job.Job) *registry.Meta { return &j.Meta }, change)
	case kindRule:
		return r.tagsOfRule(name, change)
	case kindTemplate:
		return tagsIn(r, &r.registry.Templates, name, func(t *registry.Template) *registry.Meta { return &t.Meta }, change)
	}
	return nil, invalid("%.300q is no ARN of a group or type of things, a policy, a job, a rule or a provisioning template", arn)
}

func tagsIn[T any](r *call, in *document.Table[T], name string, metaOf func(*T) *registry.Meta, change func(*registry.Meta)) (_ map[string]string, err error) {
	var v *T
	if change == nil {
		v, err = in.Get(r.ctx, name)
	} else {
		v, err = in.Update(r.ctx, name, func(v *T) error {
			change(metaOf(v))
			return nil
		})
	}
	if err != nil {
		return nil, err
	}
	return metaOf(v).Tags, nil
}

func listTags(r *call) (any, error) {
	tags, err := r.tagsOf(r.query.Get("resourceArn"), nil)
	list := tagList{}
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		list = append(list, tag{key, tags[key]})
	}
	return fields{"tags": list}, err
}

type changeTagsRequest struct {
	ARN    string   `json:"resourceArn"`
	Add    tagList  `json:"tags"`
	Remove []string `json:"tagKeys"`
}

func changeTags(r *call, in changeTagsRequest) (any, error) {
	_, err := r.tagsOf(in.ARN, func(m *registry.Meta) {
		in.Add.applyTo(m)
		maps.DeleteFunc(m.Tags, func(key, _ string) bool { return slices.Contains(in.Remove, key) })
	})
	return nil, err
}
