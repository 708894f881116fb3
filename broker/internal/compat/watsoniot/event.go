package watsoniot

import (
	"cmp"
	"mime"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

// formats has the formats of messages by their content types.
var formats = map[string]string{"application/json": "json", "application/xml": "xml", "text/plain": "text", "application/octet-stream": "bin"}

// publishing returns the operation that publishes an event or a command.
func publishing(kind string) func(*call) (any, error) {
	return func(c *call) (any, error) {
		contentType, _, _ := mime.ParseMediaType(c.Header.Get("Content-Type")) // empty after an error
		switch name := c.args[2]; {
		case formats[contentType] == "":
			return nil, registry.Invalid("the Content-Type must be application/json, application/xml, text/plain or application/octet-stream")
		case name == "" || strings.Contains(name, "/"):
			return nil, registry.Invalid("the name of an event or a command must be one level of a topic, and is %.100q", name)
		}
		if err := c.device().check(); err != nil {
			return nil, err
		}
		return nil, c.Publish([]string{messageTopic(c.device(), kind, c.args[2], formats[contentType])}, message.Message{})
	}
}

type lastEvent struct {
	deviceID
	Event     string `json:"eventId"`
	Format    string `json:"format"`
	Timestamp string `json:"timestamp"`
	Payload   []byte `json:"payload"`
}

// lastEvents returns one last event of a device, or all. The peer must be able to subscribe to those that it asks for.
func lastEvents(c *call) (any, error) {
	of, wanted := c.device(), c.arg(2)
	if err := of.check(); err != nil {
		return nil, err
	}
	if err := deviceapi.MayReceive(c.Access, messageTopic(of, ofEvents, cmp.Or(wanted, "+"), "+")); err != nil {
		return nil, err
	}
	values, err := c.Fleet.LastValues.Of(c.ctx, of.name())
	all := []lastEvent{}
	for _, v := range values {
		if (wanted == "" || wanted == v.Name) && c.Access.MayReceive(messageTopic(of, ofEvents, v.Name, v.Format)) {
			all = append(all, lastEvent{of, v.Name, v.Format, date(v.Time), append([]byte{}, v.Payload...)})
		}
	}
	switch {
	case err != nil || wanted == "":
		return all, err
	case len(all) == 0:
		return nil, errcode.Errorf(errcode.NotFound, "device %q has no last event %.100q", of.name(), wanted)
	}
	return all[0], nil
}
