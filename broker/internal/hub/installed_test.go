package hub

import (
	"fmt"
	"slices"
	"strings"
)

// LeadsMetadata reports whether the node makes changes.
func (h *Hub) LeadsMetadata() bool { return h.metadata.IsLeader() }

// Installed lists the running virtual hosts with their exchanges, bindings and declared queues.
func (h *Hub) Installed() string {
	h.mu.RLock()
	defer h.mu.RUnlock()
	var lines []string
	for name, v := range h.hosts {
		for _, x := range v.router.Exchanges() {
			lines = append(lines, fmt.Sprintf("%s exchange %q %v\n", name, x.Name, x.Spec))
		}
		for _, q := range v.Queues.All() {
			if !q.Declared() {
				continue
			}
			policy := v.policies.Queue(q.Name(), q.Spec().Arguments, nil).Policy
			lines = append(lines, fmt.Sprintf("%s queue %q with id %d in shard %d, policy %q\n", name, q.Name(), q.Identity(), q.Shard().Number(), policy))
			for _, b := range v.Exchanges.BindingsOf(q.Name()) {
				lines = append(lines, fmt.Sprintf("%s binding %q to %q\n", name, b.Source, b.Destination))
			}
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}
