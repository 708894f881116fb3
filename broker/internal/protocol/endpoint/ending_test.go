package endpoint

import (
	"errors"
	"net"
	"os"
	"testing"
	"testing/synctest"
)

// TestEndingOnce: the first reason counts, and waiters are woken, before and after.
func TestEndingOnce(t *testing.T) {
	first := errors.New("first")
	for _, asked := range []bool{false, true} {
		var e Ending
		if e.Begun() || e.Cause() != nil {
			t.Error("ends before it began")
		}
		if asked {
			select {
			case <-e.Done():
				t.Error("done before it began")
			default:
			}
		}
		if !e.Begin(first) || e.Begin(errors.New("second")) {
			t.Error("does not begin once")
		}
		<-e.Done()
		if !e.Begun() || e.Cause() != first {
			t.Errorf("cause %v", e.Cause())
		}
	}
}

// TestInterrupt: a reader that waits is woken.
func TestInterrupt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		defer theirs.Close() //nolint:errcheck // a pipe
		read := make(chan error)
		go func() { // ends with the read
			_, err := ours.Read(make([]byte, 1))
			read <- err
		}()
		synctest.Wait()
		interrupt(ours)
		if err := <-read; !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("read: %v", err)
		}
	})
}
