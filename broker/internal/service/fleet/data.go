package fleet

import (
	"context"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// counterOf returns the field that counts the documents of a collection. It returns nil for indexes, the blocks of a series, and the marks
// that outlast deleted things. A collection that it does not know counts as documents, so that new data is safe by default.
func counterOf(d *object.Data, collection string) *int {
	name, _, _ := strings.Cut(collection, "/")
	switch name {
	case "device":
		return &d.Devices
	case "credential":
		return &d.Credentials
	case "policy":
		return &d.DevicePolicies
	case "group":
		return &d.DeviceGroups
	case "type":
		return &d.DeviceTypes
	case "template":
		return &d.Templates
	case "job":
		return &d.Jobs
	case "execution":
		return &d.Executions
	case "series":
		return &d.Series
	case "last-value":
		return &d.LastValues
	case "member", "typed", "behind", "subgroup", "holder", "with-policy", "deleted", "points", "series owner",
		"active-job", "status", "deadline", "forgotten", "job-of", "pending":
		return nil
	}
	if strings.HasPrefix(name, "series groups of ") {
		return nil
	}
	return &d.Documents
}

// Count implements hub.Fleets.
func (s *Service) Count(ctx context.Context, v *hub.VirtualHost) (d object.Data, _ error) {
	counts, err := s.Of(v).Host.Documents().Count(ctx, "") // the fleet knows which documents are covered
	for collection, n := range counts {
		if counter := counterOf(&d, collection); counter != nil {
			*counter += n
		}
	}
	return d, err
}

// dataOf counts what clear would delete.
func (f *Fleet) dataOf(ctx context.Context, device string) (d object.Data, err error) {
	const most = 10_000
	err = f.Host.Documents().View(ctx, device, func(tx *document.Tx) error {
		count := func(collection string) int { return len(tx.Names(collection, "", most)) }
		d = object.Data{Documents: count("document"), Executions: count("job-of"), LastValues: count("last-value")}
		return nil
	})
	return d, err
}
