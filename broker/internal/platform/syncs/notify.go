package syncs

import "sync"

// A Signal wakes the goroutines that wait for a change. A waiter calls Next, then checks its condition, and then waits. The zero
// value is ready for use, and safe for concurrent use.
type Signal struct {
	mu   sync.Mutex
	next chan struct{} // guarded by mu; nil without waiters
}

// Next returns a channel that the next Broadcast closes.
func (s *Signal) Next() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next == nil {
		s.next = make(chan struct{})
	}
	return s.next
}

// Broadcast wakes all waiters.
func (s *Signal) Broadcast() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next != nil {
		close(s.next)
		s.next = nil
	}
}

// Await waits until a condition holds, whose changes Broadcast announces. It returns false if ended or stop is closed before.
func (s *Signal) Await(holds func() bool, ended, stop <-chan struct{}) bool {
	for !holds() {
		next := s.Next()
		if holds() { // the change may have come before Next
			break
		}
		select {
		case <-next:
		case <-ended:
			return false
		case <-stop:
			return false
		}
	}
	return true
}
