package everything

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/object"
)

func init() { flows["move"] = move }

// move moves messages to a queue that has room for a few at a time, and that would drop its oldest ones or refuse new ones.
func move(f *flow) {
	source := f.queue("source", nil)
	target := f.queue("target", object.Arguments{"x-max-length": 25, "x-overflow": choose(f, "drop-head", "reject-publish")})
	f.enter(loading)
	stop := f.repeat(func(ctx context.Context) error {
		f.pause(retryInterval)
		return f.moving(source, target)(ctx)
	})
	f.publish(f.to(source))
	stop()
	f.keeps(f.waitIn(source, target))
	f.enter(recovering)
	f.drain(target, f.moving(source, target))
}
