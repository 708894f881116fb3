package everything

import (
	"encoding/base64"

	"github.com/turnstone-mq/turnstone/broker/object"
)

func init() { settings["servicebus"] = serviceBus }

// applicationKey is the shared access key of the application.
const applicationKey = "a-key-of-the-application"

// busTopic passes all messages on to amq.topic, which is no entity of Service Bus.
const busTopic = "bus"

// serviceBus adds publishers that speak the dialect of Azure Service Bus. Its consumers would keep their locks beyond a crash.
func serviceBus(s *setup) {
	s.key = applicationKey
	s.configure("auth.encryptionKeyFile", s.file("encryption.key", base64.StdEncoding.EncodeToString([]byte("a secret of exactly 32 bytes ..."))))
	s.add(object.KindExchange, "/", busTopic, object.ExchangeSpec{Type: "topic", Durable: true})
	onward := object.BindingSpec{Source: busTopic, DestinationType: "exchange", Destination: "amq.topic", RoutingKey: "#"}
	s.add(object.KindBinding, "/", onward.Name(), onward)
	s.schemes = append(s.schemes, "sb")
	s.publishers = append(s.publishers, "servicebus")
}
