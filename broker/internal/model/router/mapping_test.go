package router

import (
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
)

// TestMappingKeepsDots: bindings of AMQP see the dots of a topic in the key, while subscriptions match the topic as it is. Keys reach
// subscriptions whose filters are the same key.
func TestMappingKeepsDots(t *testing.T) {
	table := New[string]()
	for target, key := range map[string]string{"words": "plant.*.*.temp", "all": "plant.#", "swapped": "plant.1/5.temp"} {
		if _, err := table.Bind("amq.topic", target, key, nil); err != nil {
			t.Fatal(err)
		}
	}
	for target, filter := range map[string]string{"level": "plant/+/temp", "dotted": "plant/1.5/temp", "slashed": "plant/1/5/temp"} {
		if err := table.Subscribe("amq.topic", filter, target, Options{}); err != nil {
			t.Fatal(err)
		}
	}
	for _, x := range []struct {
		message Message
		want    []string
	}{
		{Message{Key: "plant/1.5/temp", Form: topic.MQTT, Mapping: topic.KeepDots}, []string{"all", "dotted", "level", "words"}},
		{Message{Key: "plant/1/5/temp", Form: topic.MQTT, Mapping: topic.KeepDots}, []string{"all", "slashed", "words"}},
		{Message{Key: "plant.1.5.temp", Form: topic.AMQP, Mapping: topic.KeepDots}, []string{"all", "dotted", "slashed", "words"}},
		{Message{Key: "plant/1.5/temp", Form: topic.MQTT}, []string{"all", "dotted", "level", "swapped"}},
		{Message{Key: "plant.1.5.temp", Form: topic.AMQP}, []string{"all", "slashed", "words"}},
	} {
		matches, err := table.Route("amq.topic", &x.message, nil)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, m := range matches {
			got = append(got, m.Target)
		}
		if slices.Sort(got); !slices.Equal(got, x.want) {
			t.Errorf("%+v goes to %v, want %v", x.message, got, x.want)
		}
	}
	if removed, _ := table.Unsubscribe("amq.topic", "plant/1.5/temp", "dotted"); !removed {
		t.Error("the subscription was not there")
	}
	if got, err := table.Route("amq.topic", &Message{Key: "plant.1.5.temp", Form: topic.AMQP, Mapping: topic.KeepDots}, nil); err != nil || len(got) != 3 {
		t.Errorf("after the subscription ended: %v %v", got, err)
	}
}
