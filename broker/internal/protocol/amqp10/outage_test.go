package amqp10_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
)

func TestOutage(t *testing.T) {
	b := start(t, defaults())
	early := b.open()
	b.endpoint.SetOutage(10*time.Second, errors.New("no quorum"))
	for _, p := range []*peer{early, b.opened(&frame.Open{ContainerID: "late", MaxFrameSize: 4096})} {
		if e := expect[*frame.Close](p).Error; e == nil || e.Condition != frame.ConnectionForced || !strings.Contains(e.Description, "no quorum") {
			t.Errorf("closed with %+v", e)
		}
		p.send(0, &frame.Close{})
	}
}
