package alarm

import "time"

// A refused message costs some clients their connection, so a full disk must stop messages before they leave their publisher. Those that
// have left are admitted: the log takes them even if the disk has become full meanwhile. They are therefore bounded by the journal's headroom.

// arrivalTimeout is for how long after the start of the disk alarm messages may arrive that other nodes have admitted.
const arrivalTimeout = 2 * time.Second

// DiskIsFull is Disk.Blocked, but raises the alarm at once if the journal has just become full.
func (m *Monitor) DiskIsFull() bool {
	if !m.Disk.Blocked() {
		m.HandleRefusal(m.space())
	}
	return m.Disk.Blocked()
}

// TryAdmit counts n bytes of messages on their way to the log, unless they exceed the journal's headroom. Finish must follow.
func (m *Monitor) TryAdmit(n int64) bool {
	for {
		admitted := m.admitted.Load()
		if !m.admits(admitted, n) {
			return false
		}
		if m.admitted.CompareAndSwap(admitted, admitted+n) {
			return true
		}
	}
}

func (m *Monitor) admits(admitted, n int64) bool {
	return admitted == 0 || admitted+n <= m.journal.Headroom()
}

// AwaitHeadroom waits until TryAdmit may succeed. It returns false if the broker stops or the connection ends first.
func (m *Monitor) AwaitHeadroom(n int64, stop, ended <-chan struct{}) bool {
	m.waiting.Add(1)
	defer m.waiting.Add(-1)
	return m.finished.Await(func() bool { return m.admits(m.admitted.Load(), n) }, ended, stop)
}

// Finish follows when admitted messages are stored or refused.
func (m *Monitor) Finish(n int64) {
	m.admitted.Add(-n)
	if m.waiting.Load() > 0 {
		m.finished.Broadcast()
	}
}

// ExpectsMessages reports whether admitted messages may be on their way to a log: from this node, or from its peers if it has some.
func (m *Monitor) ExpectsMessages(hasPeers bool) bool {
	if m.admitted.Load() > 0 {
		return true
	}
	return hasPeers && (!m.Disk.Blocked() || time.Since(*m.Disk.since.Load()) < arrivalTimeout)
}
