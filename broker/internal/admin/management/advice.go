package management

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
)

// permitted returns client.QueueDetails.Permitted.
func (c *Caller) permitted(v *hub.VirtualHost, q *hub.Queue) (actions []string) {
	access, err := c.in(v.Name())
	if err != nil || q.IsSession() || q.Exclusive() {
		return nil
	}
	for _, a := range []struct {
		name    string
		refusal error
	}{{"read", access.Read(q.Name())}, {"publish", access.Write("")}, {"bind", access.Write(q.Name())}, {"delete", access.Configure(q.Name())}} {
		if a.refusal == nil {
			actions = append(actions, a.name)
		}
	}
	return actions
}

// warningsOf returns client.QueueDetails.Warnings.
func warningsOf(q *hub.Queue) (warnings []string) {
	unknown := catalog.UnknownQueueArguments(q.Spec().Arguments)
	for name, warning := range q.Ignored().Warnings() {
		warnings = append(warnings, warning)
		unknown = slices.DeleteFunc(unknown, func(other string) bool { return other == name })
	}
	slices.Sort(unknown)
	for _, name := range unknown {
		warnings = append(warnings, "the argument "+name+" has no effect: the broker does not know it")
	}
	return warnings
}
