package main

import (
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/test/cluster/brokers"
)

// refusesToDeleteMessages checks that a node deletes no queue with a message on the condition that it is empty, whichever member leads it.
func (r *round) refusesToDeleteMessages(n *brokers.Node) error {
	const queues = 12 // enough for every shard
	r.note("delete-if-empty", "%d queues with a message, through %v", queues, n)
	for i := range queues {
		q, err := object.New(object.KindQueue, object.DefaultVirtualHost, fmt.Sprint("not-empty-", i), object.QueueSpec{Durable: true})
		if err != nil {
			return err
		}
		expect := func(how object.Deletion, want object.Outcome) error {
			response, err := n.Admin.Apply(r.ctx, client.ApplyRequest{Changes: []object.Change{{Object: q, Delete: how}}})
			if err == nil && response.Results[0].Outcome != want {
				err = fmt.Errorf("%s is not %s: %+v", q.Key, want, response.Results[0])
			}
			return err
		}
		err = steps(
			func() error { return expect("", object.Created) },
			func() error {
				_, err := n.Admin.Publish(r.ctx, client.PublishRequest{RoutingKey: q.Name, Payload: "kept"})
				return err
			},
			func() error { return expect(object.DeleteIfEmpty, object.Refused) },
			func() error { return expect(object.DeleteAlways, object.Deleted) },
		)
		if err != nil {
			return err
		}
	}
	return nil
}
