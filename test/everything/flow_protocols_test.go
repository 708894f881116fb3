package everything

import (
	"context"
)

func init() { flows["protocols"] = eachProtocol }

// eachProtocol has each protocol carry messages. Other flows go on with the next protocol, and would not notice one that always fails.
func eachProtocol(f *flow) {
	queue := f.queue("queue", nil)
	f.enter(loading)
	for i, publisher := range f.setup.publishers {
		for _, toQueue := range []bool{false, true} {
			f.await("publish", func(ctx context.Context) error {
				return f.with(ctx, []string{publisher}, func(c client) error { return f.send(c, message{key: queue, toQueue: toQueue}) })
			})
		}
		stop := f.consume(queue, f.accept, f.setup.consumers[i%len(f.setup.consumers)])
		f.awaitAll()
		stop()
	}
}
