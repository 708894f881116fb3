package sim

import "github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"

// network loses, repeats, delays and reorders messages.
type network struct {
	cut   [maxNodes + 1][maxNodes + 1]bool  // from and to
	delay [maxNodes + 1][maxNodes + 1]int64 // the longest, in milliseconds
	lossy int                               // percent of messages that are lost, and of those that are repeated
	spare []letter
}

// letter is a message on its way: one of the core, or a payload of the workload.
type letter struct {
	due     int64
	message replication.Message
	payload any
}

func (nw *network) send(from *node, address string, l letter) {
	w, to := from.w, from.w.nodes[address[1]-'0']
	if nw.cut[from.number][to.number] || nw.lossy > 0 && w.chance(nw.lossy) {
		return
	}
	if delay := nw.delay[from.number][to.number]; delay > 0 {
		l.due = max(l.due, w.now+w.between(0, delay))
	}
	to.mail = append(to.mail, l)
	if nw.lossy > 0 && w.chance(nw.lossy) {
		l.due = max(l.due, w.now+w.between(0, 3000))
		to.mail = append(to.mail, l)
	}
}

// due takes the letters that have arrived at a node. They are valid until the next call.
func (nw *network) due(n *node) []letter {
	arrived, left := nw.spare[:0], n.mail[:0]
	for i := range n.mail {
		if n.mail[i].due <= n.w.now {
			arrived = append(arrived, n.mail[i])
		} else {
			left = append(left, n.mail[i])
		}
	}
	nw.spare, n.mail = arrived, left
	return arrived
}

// isolate cuts all connections of a node.
func (nw *network) isolate(n *node) {
	for other := range nw.cut {
		nw.cut[n.number][other], nw.cut[other][n.number] = true, true
	}
}
