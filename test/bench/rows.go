package main

import "github.com/turnstone-mq/turnstone/broker/object"

// A row is one kind of object or operation whose cost is measured at two sizes.
type row struct {
	name    string
	size    int    // the usual one
	what    string // follows the size in the table
	prepare step   // not measured; may be nil
	work    step
}

// A step does something of the trial's size, and returns when the broker has done it.
type step = func(*trial) error

func inOrder(steps ...step) step {
	return func(t *trial) error {
		for _, s := range steps {
			if err := s(t); err != nil {
				return err
			}
		}
		return nil
	}
}

// fixed returns a step whose size is a multiple of the row's usual size in both trials.
func fixed(multiple int, s step) step {
	return func(t *trial) error {
		defer func(n int) { t.n = n }(t.n)
		t.n = multiple * t.usual
		return s(t)
	}
}

// growthRows returns the rows of the table. The work of a row is proportional to its size, so a linear cost has a ratio of 10.
func growthRows() []row {
	return []row{
		{"vhosts", 200, "virtual hosts, applied", nil, applyEach(newVirtualHost)},
		{"users", 2000, "users, applied", nil, applyEach(newUser)},
		{"permissions", 1000, "permissions, applied", applyEach(newUser), applyEach(newPermission)},
		{"roles", 500, "roles, applied", nil, applyEach(newRole)},
		{"exchanges", 1000, "durable exchanges, declared", nil, onChannels(declareExchange)},
		{"queues-durable", 1000, "durable queues, declared", nil, onChannels(declareDurable)},
		{"queues-transient", 1000, "transient queues, declared", nil, onChannels(declareTransient)},
		{"queues-exclusive", 1000, "exclusive queues, declared", nil, onChannels(declareExclusive)},
		{"queues-applied", 2000, "durable queues, applied", nil, applyEach(newQueue)},
		{"queues-deleted", 1000, "durable queues, deleted one by one", applyEach(newQueue), onChannels(deleteQueue)},
		{"bindings-keys", 2000, "bindings of a queue with different keys, declared", addQueue, onChannels(bindByKey)},
		{"bindings-one-key", 2000, "bindings of a queue with one key, declared", addQueue, onChannels(bindByHeader)},
		{"bindings-applied", 2000, "bindings of a queue with one key, applied", addQueue, applyEach(newHeaderBinding)},
		{"bindings-removed", 2000, "bindings of a queue with one key, removed one by one",
			inOrder(addQueue, applyEach(newHeaderBinding)), inOrder(onChannels(unbindByHeader), expectNoBindings)},
		{"bindings-queue-deleted", 2000, "bindings, deleted with their queue",
			inOrder(addQueue, applyEach(newHeaderBinding)), deleteObject(object.KindQueue, "/", theQueue)},
		{"policies", 100, "policies, applied over 10,000 queues", fixed(100, applyEach(newQueue)), applyEach(newPolicy(object.KindPolicy))},
		{"policies-queues", 1000, "queues, under 1,000 new policies", applyEach(newQueue), fixed(1, applyEach(newPolicy(object.KindPolicy)))},
		{"policies-operator", 100, "operator policies, applied over 10,000 queues",
			fixed(100, applyEach(newQueue)), applyEach(newPolicy(object.KindOperatorPolicy))},
		{"policies-topic", 500, "topic policies, applied, and a message under each", nil, inOrder(applyEach(newTopicPolicy), publishToTopics)},

		{"connections", 500, "AMQP 0-9-1 connections, opened and closed", nil, inOrder(connect, leave, awaitNone("connections"))},
		{"connections-amqp10", 200, "AMQP 1.0 connections with four links, opened", addQueue, connectQuiet},
		{"connections-exclusive", 60, "clients with exclusive queues that leave together",
			connectWithExclusiveQueues, inOrder(leave, awaitNone("queues"))},
		{"channels", 2000, "channels, opened and closed", nil, inOrder(openChannels, closeChannels)},
		{"consumers-added", 2000, "consumers of a queue, added", addQueue, onChannels(consume)},
		{"consumers-cancelled", 2000, "consumers of a queue, cancelled one by one", inOrder(addQueue, onChannels(consume)), onChannels(cancelConsumer)},
		{"consumers-closed", 8000, "consumers of a queue, closed with their connections",
			inOrder(addQueue, consumeAtOnce), inOrder(leave, awaitNone("consumers"))},
		{"logins", 100, "simultaneous logins with one password after a start", inOrder(addFleetUser, restart), logInTogether},

		{"mqtt-connections", 1000, "clean sessions, begun and ended", nil, inOrder(gatherAndLeave(cleanSessions), awaitNone("sessions"))},
		{"mqtt-sessions", 500, "persistent sessions with a subscription, begun and ended",
			nil, inOrder(gatherAndLeave(persistentSessions), awaitNone("sessions"))},
		{"mqtt-subscriptions", 10_000, "subscriptions, added", nil, subscribe},
		{"mqtt-unsubscriptions", 10_000, "subscriptions, removed", subscribe, unsubscribe},
		{"mqtt-shared", 200, "members of a shared subscription that join and leave", nil, inOrder(share, leave, awaitNone("sessions"))},
		{"mqtt-retained", 20_000, "retained messages, stored", nil, retain},
		{"mqtt-retained-replayed", 20_000, "retained messages, sent to a new subscriber", retain, replayRetained},

		{"backlog", 30_000, "persistent messages, stored and drained", addQueue, inOrder(fillQueue, drainQueue)},
		{"backlog-purged", 30_000, "persistent messages, purged", inOrder(addQueue, fillQueue), purgeQueue},
		{"backlog-requeued", 10_000, "unacknowledged messages, returned by closing their channel",
			inOrder(addQueue, fillQueue, holdAll), inOrder(closeChannels, awaitMessages(theQueue))},
		{"backlog-dead-lettered", 10_000, "messages that a new length limit sends to another queue",
			inOrder(addQueue, addDeadLetterQueue, fillQueue), inOrder(overflow, awaitMessages(deadLetters))},
		{"backlogs-interleaved", 400, "interleaved backlogs of 50 messages, drained after a restart",
			inOrder(applyEach(newQueue), fillInTurns, restart), drainInterleaved},
		{"fan-out", 1000, "queues that each get 20 persistent messages", applyEach(newQueue, newFanoutBinding), fanOut},
		{"delayed", 20_000, "delayed messages, due in random order after a restart", inOrder(addQueue, delayOverRestart), drainDelayed},
		{"selector", 10_000, "messages, searched by a selector", inOrder(addQueue, fillForSelector(10)), selectLast(1)},
		{"selector-heavy", 10, "messages with a property of 10 KB, searched by 400 patterns", inOrder(addQueue, fillForSelector(10_000)), selectLast(400)},
		{"transactions", 500, "transactions over two queues", applyEach(newQueue), onChannels(commitPair)},
		{"transaction-large", 3000, "messages in one transaction", addQueue, commitAll},

		{"work-groups", 100_000, "exclusive groups with one message, stored and drained",
			addWorkQueue(object.ExclusiveGroups, true), inOrder(fillDistinct("JMSXGroupID"), drainQueue)},
		{"work-scheduled", 100_000, "scheduled messages, due in random order after a restart",
			inOrder(addWorkQueue(object.Scheduling, true), scheduleOverRestart), drainDelayed},
		{"work-duplicates", 100_000, "IDs in a duplicate window, sent twice and drained",
			addWorkQueue(object.DuplicateWindow, 3_600_000), inOrder(fillDistinct("_AMQ_DUPL_ID"), fillDistinct("_AMQ_DUPL_ID"), drainQueue)},

		{"export", 30_000, "queues and bindings, exported", applyTopology, exportDefinitions},
		{"import", 10_000, "queues and bindings, imported", writeDefinitions, importDefinitions},
		{"lists", 10_000, "queues and bindings, listed", applyTopology, listTopology},
		{"metrics", 2000, "queues, scraped with their metrics", applyEach(newQueue), scrape},
		{"vhost-deleted", 30_000, "queues and bindings, deleted with their virtual host", applyTopology, deleteObject(object.KindVirtualHost, "", topologyHost)},
	}
}
