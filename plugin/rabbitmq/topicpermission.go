package rabbitmq

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/plugin/manifest"
)

// A TopicPermission of RabbitMQ's operator is a resource of its own. Here it is a part of the Permission that it restricts.

const topicPermissionKind = "TopicPermission"

type topicPermission struct {
	Metadata metadata `json:"metadata"`
	Spec     struct {
		VHost       string             `json:"vhost"`
		User        string             `json:"user,omitempty"`
		UserRef     *v1.LocalReference `json:"userReference,omitempty"`
		Permissions v1.TopicPermission `json:"permissions"`
	} `json:"spec"`
}

// restrict adds the topic permissions among documents to the Permissions of the result.
func (r *Result) restrict(docs []manifest.Document, t manifest.Target) {
	for _, d := range docs {
		if d.Group() != group || d.Kind != topicPermissionKind {
			continue
		}
		if err := r.restrictBy(d, t); err != nil {
			r.skip(placeOf(d), "%v", err)
		}
	}
}

func (r *Result) restrictBy(d manifest.Document, t manifest.Target) error {
	var p topicPermission
	if err := json.Unmarshal(d.JSON, &p); err != nil {
		return err
	}
	if p.Spec.Permissions.Exchange == "" {
		return errors.New("it names no exchange, and the default exchange has no topics")
	}
	user, namespace := p.Spec.User, cmp.Or(t.Namespace, p.Metadata.Namespace)
	if p.Spec.UserRef != nil {
		user = p.Spec.UserRef.Name
	}
	found := false
	for _, o := range r.Objects {
		of, ok := o.(*v1.Permission)
		if !ok || of.Namespace != namespace || of.Spec.VHost != p.Spec.VHost || userOf(of) != user {
			continue
		}
		found = true
		of.Spec.TopicPermissions = append(of.Spec.TopicPermissions, p.Spec.Permissions)
	}
	if !found {
		return fmt.Errorf("there is no Permission of user %q in vhost %q that it restricts: add it to spec.topicPermissions of such a Permission", user, p.Spec.VHost)
	}
	return nil
}

func userOf(p *v1.Permission) string {
	if p.Spec.UserRef != nil {
		return p.Spec.UserRef.Name
	}
	return p.Spec.User
}
