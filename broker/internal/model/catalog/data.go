package catalog

import (
	"bytes"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// CountData adds what an owner loses with an object, and cannot declare again. Clients declare their exchanges, queues and bindings
// again, but they cannot recreate a link's secrets or a queue's generated keys.
func CountData(into *object.Data, o *object.Object, owner string) {
	switch row := kinds[o.Kind]; {
	case row.counter != nil && owner != "" && owner != Anyone && o.Owner != owner:
		*row.counter(into)++
	case o.Owner == "" && IsTopology(o.Kind) && bytes.Contains(o.Spec, []byte(object.AccessKeys)):
		metadata, _ := argumentsOf(o)[object.Metadata].(map[string]any)
		keys, _ := metadata[object.AccessKeys].([]any)
		into.AccessKeys += len(keys)
	}
}

// argumentsOf returns the arguments of an exchange or a queue; nil for other kinds.
func argumentsOf(o *object.Object) object.Arguments {
	switch o.Kind {
	case object.KindExchange:
		return Stored[object.ExchangeSpec](o).Arguments
	case object.KindQueue:
		return Stored[object.QueueSpec](o).Arguments
	}
	return nil
}

// dataIn is CountData for all objects of a virtual host. The owner's own objects count too: it has retained those that the draft has not
// deleted.
func (d *Draft) dataIn(host object.Key) (data object.Data) {
	for _, k := range d.childrenOf(host) {
		if o := d.get(k); o != nil {
			CountData(&data, o, d.owner)
			if counter := kinds[o.Kind].counter; counter != nil && o.Owner != "" && o.Owner == d.owner {
				*counter(&data)++
			}
		}
	}
	return data
}
