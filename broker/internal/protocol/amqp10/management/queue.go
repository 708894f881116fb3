package management

import (
	"context"
	"maps"
	"net/http"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func (mn Node) performQueue(verb string, parts []string, fields frame.Map) reply {
	if len(parts) == 2 && parts[1] == "messages" && verb == "DELETE" {
		return mn.purge(parts[0])
	}
	if len(parts) != 1 || parts[0] == "" {
		return badRequest("path names no queue")
	}
	name := parts[0]
	switch verb {
	case "GET":
		q, err := mn.Host.Queues.Find(mn.Access, name, mn.Origin)
		if err != nil {
			return refusal(err)
		}
		return reply{status: http.StatusOK, body: mn.describeQueue(q)}
	case "PUT":
		return mn.declareQueue(name, fields)
	case "DELETE":
		return counted(mn.Host.Queues.Delete(context.Background(), mn.Access, name, mn.Origin, false, false))
	}
	return badRequest("%s on a queue is not supported", verb)
}

// counted returns the answer to a request that has removed n messages.
func counted(n int, err error) reply {
	if err != nil {
		return refusal(err)
	}
	return reply{status: http.StatusOK, body: frame.AppendMap(nil, frame.AppendUlong(frame.AppendString(nil, "message_count"), uint64(n)))}
}

func (mn Node) purge(name string) reply {
	return counted(mn.Host.Queues.Purge(mn.Access, name, mn.Origin))
}

func (mn Node) declareQueue(name string, fields frame.Map) reply {
	d := hub.QueueDeclaration{Name: name, Origin: mn.Origin, Exclusive: flag(fields, "exclusive", false)}
	d.Spec = object.QueueSpec{Durable: flag(fields, "durable", true), AutoDelete: flag(fields, "auto_delete", false), Arguments: arguments(fields)}
	if d.Exclusive { // it goes with its connection
		d.Spec.Durable = false
	}
	status := http.StatusCreated
	if _, err := mn.Host.Queues.Get(name, mn.Origin); err == nil {
		status = http.StatusOK
	}
	q, err := mn.Host.Queues.Declare(context.Background(), mn.Access, d)
	if err != nil {
		return refusal(err)
	}
	return reply{status: status, body: mn.describeQueue(q)}
}

// describeQueue returns the description of a queue for clients. Client libraries rely on each of these fields, and on an
// argument at least.
func (mn Node) describeQueue(q *hub.Queue) []byte {
	spec, stats := q.Spec(), hub.CountQueue(mn.Access, q)
	kind, _, _ := spec.Arguments.Text(object.QueueType)
	if kind == "" {
		kind = "classic"
		spec.Arguments = maps.Clone(spec.Arguments)
		if spec.Arguments == nil {
			spec.Arguments = object.Arguments{}
		}
		spec.Arguments[object.QueueType] = kind
	}
	var m frame.Map
	m = frame.AppendString(frame.AppendString(m, "name"), mapping.Text(q.Name()))
	m = frame.AppendString(frame.AppendString(m, "vhost"), mapping.Text(mn.Host.Name()))
	m = frame.AppendBool(frame.AppendString(m, "durable"), spec.Durable)
	m = frame.AppendBool(frame.AppendString(m, "auto_delete"), spec.AutoDelete)
	m = frame.AppendBool(frame.AppendString(m, "exclusive"), q.Exclusive())
	m = frame.AppendString(frame.AppendString(m, "type"), kind)
	m = appendArguments(m, spec.Arguments)
	leader, replicas := mn.nodesOf(q)
	m = frame.AppendString(frame.AppendString(m, "leader"), leader)
	m = frame.AppendStrings(frame.AppendString(m, "replicas"), replicas)
	m = frame.AppendUlong(frame.AppendString(m, "message_count"), uint64(max(stats.Ready, 0)))
	m = frame.AppendUint(frame.AppendString(m, "consumer_count"), uint32(max(stats.Consumers, 0)))
	return frame.AppendMap(nil, m)
}

// nodesOf returns the nodes of a queue. Clients need a leader: during an election this node stands for it.
func (mn Node) nodesOf(q *hub.Queue) (leader string, replicas []string) {
	if replicas, _ = mn.Hub.Node().MemberNodes(); replicas == nil {
		replicas = []string{mn.Broker}
	}
	if name := mn.Hub.Node().LeaderOf(q); name != "" {
		return hub.NodeName(name), replicas
	}
	return mn.Broker, replicas
}
