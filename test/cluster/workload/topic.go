package workload

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
	"github.com/turnstone-mq/turnstone/test/cluster/brokers"
)

const (
	atLeastOnce = "at-least-once"
	exactlyOnce = "exactly-once"
	news        = "news"
	wills       = "wills"
	later       = "later"
	tasks       = "tasks"
	workers     = "$share/workers/" + tasks
)

func onTopic(topic string, qos uint8) route { return route{key: topic, topic: topic, qos: qos} }

func newDevices() []*device {
	delayed := route{key: "$delayed/2/" + later, topic: later, qos: 2, delay: 2 * time.Second}
	return []*device{
		{id: "device-3-qos1", version: packet.V311, route: onTopic(atLeastOnce, 1), topics: []string{atLeastOnce}},
		{id: "device-5-qos1", version: packet.V5, route: onTopic(atLeastOnce, 1), topics: []string{atLeastOnce}},
		{id: "device-3-qos2", version: packet.V311, route: onTopic(exactlyOnce, 2), topics: []string{exactlyOnce}},
		{id: "device-5-qos2", version: packet.V5, route: onTopic(exactlyOnce, 2), topics: []string{exactlyOnce}},
		{id: "observer", version: packet.V5, route: delayed, topics: []string{later, wills}},
		// The group always has this member, so none of its messages may be dropped.
		{id: "foreman", version: packet.V311, route: onTopic(tasks, 1), topics: []string{tasks}, group: workers},
	}
}

func mqttClient(name string, play role) client { return client{name, brokers.MQTTPort, play} }

// topicClients returns the clients of topics that begin on a member.
func (w *Workload) topicClients(home int) []client {
	prompt := func(r route) route {
		r.sparse, r.prompt = true, &w.subscribed
		return r
	}
	return []client{
		mqttClient("MQTT publisher to sensors", publish(openMQTT, route{key: sensors, qos: 1, queues: []string{sensors}})),
		mqttClient("MQTT publisher of QoS 0 to news", publish(openMQTT, prompt(onTopic(news, 0)))),
		mqttClient("MQTT publisher of QoS 1 to news", publish(openMQTT, prompt(onTopic(news, 1)))),
		amqpClient("0-9-1 publisher to news", publish(open091, prompt(route{exchange: "amq.topic", key: news, topic: news, qos: 1}))),
		mqttClient("MQTT publisher to tasks", publish(openMQTT, onTopic(tasks, 1))),
		mqttClient("MQTT listener", w.listen(fmt.Sprint("listener-", home))),
		mqttClient("MQTT witness", witness),
		mqttClient("MQTT worker", share),
		mqttClient("MQTT client with a will", bequeath(fmt.Sprint("testator-", home))),
		mqttClient("MQTT retainer", w.retain),
	}
}

// StartMQTT creates the persistent sessions, and starts the clients of topics. It follows Start.
func (w *Workload) StartMQTT(ctx context.Context) error {
	if err := w.awaitMQTT(ctx); err != nil {
		return err
	}
	w.devices = newDevices()
	for _, d := range w.devices {
		if err := w.once(ctx, mqttClient("create the session of "+d.id, d.enrol)); err != nil {
			return err
		}
	}
	ctx = w.untilStop(ctx)
	for _, d := range w.devices {
		random := w.newRandom()
		w.running.Go(func() { w.roam(ctx, d, random) }) // ends with Stop
	}
	w.startOnEachMember(ctx, w.topicClients)
	return nil
}

// awaitMQTT waits until each member accepts MQTT clients.
func (w *Workload) awaitMQTT(ctx context.Context) error {
	for _, n := range w.cluster.Members() {
		err := brokers.Await(ctx, "connect to "+n.Name+" by MQTT", func(ctx context.Context) (refused error) {
			err := w.onceOn(ctx, n, mqttClient("MQTT probe", func(_ context.Context, s *session) error {
				_, refused = dialMQTT(s, s.cleanStart(s.uniqueID()))
				return nil
			}))
			return errors.Join(err, refused)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Subscribe creates a persistent session through a node. It must get all news from now on, which Drain takes.
func (w *Workload) Subscribe(ctx context.Context, n *brokers.Node) error {
	d := &device{id: fmt.Sprint("subscriber-", len(w.devices)), version: packet.V5, route: onTopic(news, 1), topics: []string{news}}
	w.devices = append(w.devices, d)
	defer w.subscribed.raise()
	return w.onceOn(ctx, n, mqttClient("create the session of "+d.id, d.enrol))
}
