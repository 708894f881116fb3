package auth

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
)

// Administrator reports whether the user may change the broker through the admin API.
func (a *Access) Administrator() bool {
	return slices.Contains(a.Tags(), catalog.TagAdministrator)
}

// Publish is PublishTo for the exchange of MQTT.
func (a *Access) Publish(topic string) error {
	return a.PublishTo(a.authority.config().MQTT.Exchange, topic)
}
