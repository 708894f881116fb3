package hub

import (
	"log/slog"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
)

// equivalence returns the rules by which declarations are compared with existing objects.
func (v *VirtualHost) equivalence() catalog.Equivalence {
	return catalog.Equivalence{Strict: v.hub.strictness(), DefaultQueueType: v.hub.hostSpec(v.Name()).DefaultQueueType, Redeclaration: true}
}

// strictness returns how to treat arguments that the broker does not know.
func (h *Hub) strictness() catalog.Strictness {
	return catalog.Strictness(h.Config().AMQP.StrictArguments)
}

// unknownArguments are the names of unknown arguments that were logged.
type unknownArguments struct {
	mu    sync.Mutex
	names map[string]struct{} // guarded by mu
}

// maxUnknownArguments limits the names that are logged: clients can make up any number.
const maxUnknownArguments = 100

// warn logs each name once.
func (u *unknownArguments) warn(logger *slog.Logger, names []string, where ...any) {
	if len(names) == 0 {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, name := range names {
		if _, logged := u.names[name]; logged || len(u.names) == maxUnknownArguments {
			continue
		}
		if u.names == nil {
			u.names = make(map[string]struct{})
		}
		u.names[name] = struct{}{}
		logger.Warn("argument has no effect: it is stored, and not logged again", append([]any{"argument", name}, where...)...)
	}
}
