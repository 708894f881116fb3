package openwire

import (
	"errors"
	"fmt"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/destination"
	"github.com/turnstone-mq/turnstone/broker/openwire/command"
)

// The four types of destinations are in the order of their kinds.

func kindOf(t command.Type) destination.Kind {
	return destination.Queue + destination.Kind(t-command.TypeQueue)
}

// wireOf returns a destination as a client gets it. JMS has no exchanges, so the key of one is shown as a topic.
func wireOf(d destination.Destination) command.Destination {
	switch d.Kind {
	case 0:
		return command.Destination{}
	case destination.Exchange:
		d = destination.Destination{Kind: destination.Topic, Name: d.Key}
	}
	return command.Destination{Type: command.TypeQueue + command.Type(d.Kind-destination.Queue), Name: command.Modified([]byte(d.Name))}
}

// destinations reads a destination, which may be composite.
func (c *connection) destinations(d command.Destination) ([]destination.Destination, error) {
	if d.Type == 0 {
		return nil, exception{invalidDestination, errors.New("the destination is missing")}
	}
	all, err := c.Space().SplitQualified(text(d.Name), kindOf(d.Type))
	if err != nil {
		return nil, exception{invalidDestination, err}
	}
	for i := range all {
		if all[i].Kind == destination.Queue { // a reply-to of another protocol names a temporary queue so
			all[i] = destination.OfQueue(all[i].Name)
		}
		if all[i].Kind == destination.Topic && strings.HasPrefix(all[i].Name, advisoryPrefix) {
			return nil, exception{invalidDestination, fmt.Errorf("the advisory %s is not published: use the events of clients, the metrics or the admin API", all[i].Name)}
		}
	}
	return all, nil
}

// changeDestination creates or deletes a destination.
func (c *connection) changeDestination(i *command.DestinationInfo) error {
	all, err := c.destinations(i.Destination)
	for _, d := range all {
		switch {
		case err != nil:
		case c.Space().IsPattern(d):
			err = exception{invalidDestination, fmt.Errorf("%v has a wildcard: name each queue", d)}
		case i.Remove:
			err = c.Space().Delete(d)
		case d.IsTemporary():
			err = c.CreateTemporary(d)
		case d.Kind == destination.Queue:
			err = c.Space().EnsureQueue(d.Name, nil)
		}
	}
	return asInvalidDestination(err)
}

// asInvalidDestination gives the class of a wrong destination to the error of a request that names nothing else that can be wrong.
func asInvalidDestination(err error) error {
	if errcode.CodeOf(err) == errcode.Invalid && classOf(err) == general {
		return exception{invalidDestination, err}
	}
	return err
}
