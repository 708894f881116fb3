package broker

import (
	"context"

	apiresource "k8s.io/apimachinery/pkg/api/resource"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	adminapi "github.com/turnstone-mq/turnstone/broker/admin/client"
)

// measure reads the broker's usage.
func (s *scope) measure(ctx context.Context, c *adminapi.Client) error {
	o, err := c.Overview(ctx)
	if err != nil {
		return err
	}
	s.usage = &v1.Usage{Connections: o.Connections, Queues: o.Queues, Messages: o.Messages}
	if view := s.members.View(); view != nil { // the overview has the connections of one pod
		s.usage.Connections = 0
		for _, m := range view.Members {
			s.usage.Connections += m.Clients
		}
	}
	if o.StorageSize > 0 {
		s.usage.StorageUsed = apiresource.NewQuantity(roundUp(o.StorageUsed), apiresource.BinarySI)
		s.usage.StorageSize = apiresource.NewQuantity(o.StorageSize, apiresource.BinarySI)
	}
	return nil
}

// roundUp rounds bytes up to whole MiB: readable, and not changed by every message.
func roundUp(bytes int64) int64 {
	const unit = 1 << 20
	return (bytes + unit - 1) / unit * unit
}

// noticeable reports whether usage changed enough for a write: by a tenth, or from or to nothing.
func noticeable(was, is *v1.Usage) bool {
	if was == nil {
		return true
	}
	pairs := [][2]int64{
		{was.Connections, is.Connections}, {was.Queues, is.Queues}, {was.Messages, is.Messages},
		{quantity(was.StorageUsed), quantity(is.StorageUsed)},
	}
	for _, p := range pairs {
		if far(p[0], p[1]) {
			return true
		}
	}
	return quantity(was.StorageSize) != quantity(is.StorageSize)
}

func quantity(q *apiresource.Quantity) int64 {
	if q == nil {
		return 0
	}
	return q.Value()
}

func far(was, is int64) bool {
	const tenth = 10
	if was == 0 || is == 0 {
		return was != is
	}
	return max(was, is)-min(was, is) > was/tenth
}
