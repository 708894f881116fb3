package quota

import "github.com/turnstone-mq/turnstone/broker/internal/auth"

// noteFailure keeps a failed login for the next report. Sources beyond what one report holds count on this node alone.
func (t *Tracker) noteFailure(s auth.Source) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n, known := t.failures[s]; known || len(t.failures) < maxEntries {
		t.failures[s] = n + 1
	}
}

func (t *Tracker) takeFailures() (all []failures) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for s, n := range take(&t.failures) {
		all = append(all, failures{s, min(n, maxFailures)})
	}
	return all
}

// noteVerified keeps a user for the next report to each peer, which then need not verify the password again.
func (t *Tracker) noteVerified(user string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.peers {
		p.unsentProofs[user] = struct{}{}
	}
}

func (t *Tracker) takeProofsLocked(p *peer) (all []userProof) {
	for user := range take(&p.unsentProofs) {
		if proof := t.o.Authority.Proof(user); proof != nil {
			all = append(all, userProof{user, *proof})
		}
	}
	return all
}
