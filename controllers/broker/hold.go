package broker

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	adminapi "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

// The restore of a copy sets the field held in all links and rules. A Link or Rule object ends the hold by applying its own spec.

// anyOwner applies an object and keeps its owner as it is.
const anyOwner = "*"

// maxNamedLinks is how many held links a condition names.
const maxNamedLinks = 5

func isHeld(o object.Object) bool {
	var spec struct{ Held bool }
	return json.Unmarshal(o.Spec, &spec) == nil && spec.Held
}

// releaseLinks ends the hold of links and rules if the spec asks for that, and returns those. It reports the others.
func (s *scope) releaseLinks(ctx context.Context, held []object.Object) (released []object.Object, _ error) {
	var names []string
	remedy := "declare each as a Link or Rule object, or set spec.restore.links to Running"
	for _, o := range held {
		if r := s.broker.Spec.Restore; r == nil || r.Links != v1.LinksRunning {
			names = append(names, o.Key.String())
			continue
		}
		refusal, err := s.releaseLink(ctx, o)
		switch {
		case err != nil:
			return nil, fmt.Errorf("resume %s: %w", o.Key, err)
		case refusal != "":
			names = append(names, o.Key.String())
			remedy = "the broker refuses to resume them: " + refusal
		default:
			released = append(released, o)
		}
	}
	s.clear(condition.LinksRunning)
	if len(names) > 0 {
		s.note(condition.LinksRunning, metav1.ConditionFalse, condition.RestoredCopy, fmt.Sprintf(
			"links and rules that the restore has paused: %d, such as %s; %s", len(names), strings.Join(names[:min(len(names), maxNamedLinks)], ", "), remedy))
	}
	return released, nil
}

// releaseLink writes a link or a rule without its hold, and with any fields of a newer broker. It returns why the broker refuses that.
func (s *scope) releaseLink(ctx context.Context, o object.Object) (refusal string, err error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(o.Spec, &fields); err != nil {
		return "", err
	}
	delete(fields, "held")
	wanted := object.Object{Key: o.Key}
	if wanted.Spec, err = json.Marshal(fields); err != nil {
		return "", err
	}
	response, err := s.admin.Apply(ctx, adminapi.ApplyRequest{Owner: anyOwner, Changes: []object.Change{{Object: wanted}}})
	for _, r := range response.Results {
		if r.Outcome == object.Refused || r.Outcome == object.Conflict {
			refusal = r.Message
		}
	}
	return refusal, err
}
