// Command broker is the message broker, the same program as cmd/turnstone. Package cli is its command line, and package server
// assembles it from the layers in broker/internal. Each layer imports only the layers below it in this list:
//
//	admin      HTTP APIs, metrics, and imports from other brokers
//	service    clients inside the process
//	protocol   sockets and frames; a new protocol begins at endpoint/protocol.go
//	hub        names, permissions and routes
//	engine     replicated state, by id; a new stored record begins at record/feature.go and shard/state/state.go
//	cluster    nodes and peers
//	storage    the journal, and Raft groups on it
//	auth       login and permissions; a new login source begins at authenticate.go
//	model      state machines without I/O
//	platform   code that knows nothing of messaging
//
// An AMQP message that is published on one node, stored by a second and consumed on a third passes these files:
//
//	protocol/amqp091/publish.go         publishMessage    decodes it
//	hub/publish/publish.go              Publish           finds its queues, and checks permissions and limits
//	hub/publish/batch/batch.go          Submit            hands each shard its messages, and later confirms them
//	engine/shard/client/forwarded.go    enqueue           sends them to the shard's leader
//	engine/shard/service/agent.go       carryOut          takes the request there
//	engine/shard/enqueue.go             EnqueueOp.Run     writes an entry; enqueueAction.Commit then fills the queue
//	engine/shard/queue.go               effects           passes it to the consumer that model/queue has chosen
//	engine/shard/service/sink.go        Deliver           sends it to the consumer's node
//	engine/shard/shardrpc/delivery.go   deliver           receives it there
//	protocol/amqp091/consume.go         Deliver           encodes the frames, which the connection's outbox writes
//
// The comment of each function says how the message reaches the next one.
package main

import (
	"github.com/turnstone-mq/turnstone/broker/cli"
	"github.com/turnstone-mq/turnstone/internal/version"
)

func main() { cli.Main(cli.Build(version.Current())) }
