package hub_test

import (
	"fmt"
	"os"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/hubtest"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs/vfstest"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/poll"
)

// smallDisk is a file system with so much space.
type smallDisk struct {
	vfs.FS

	mu   sync.Mutex
	free int64            // guarded by mu
	size map[string]int64 // guarded by mu; by name
}

// take changes the size of a file.
func (d *smallDisk) take(name string, size int64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	more := size - d.size[name]
	if more > d.free {
		return &os.PathError{Op: "write", Path: name, Err: syscall.ENOSPC}
	}
	d.free -= more
	d.size[name] = size
	return nil
}

// fill uses up the free space, as another program would.
func (d *smallDisk) fill() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.free = 0
}

func (d *smallDisk) Create(name string) (vfs.File, error) {
	f, err := d.FS.Create(name)
	return &smallFile{f, d, name}, err
}

func (d *smallDisk) Remove(name string) error {
	err := d.FS.Remove(name)
	if err == nil {
		err = d.take(name, 0)
	}
	return err
}

func (d *smallDisk) Rename(from, to string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.size[to] = d.size[from]
	delete(d.size, from)
	return d.FS.Rename(from, to)
}

type smallFile struct {
	vfs.File
	disk *smallDisk
	name string
}

func (f *smallFile) Preallocate(size int64) error {
	if err := f.disk.take(f.name, size); err != nil {
		return err
	}
	return f.File.Preallocate(size)
}

func (f *smallFile) WriteAt(b []byte, at int64) (int, error) {
	if size, err := f.Size(); err != nil {
		return 0, err
	} else if end := at + int64(len(b)); end > size {
		if err := f.disk.take(f.name, end); err != nil {
			return 0, err
		}
	}
	return f.File.WriteAt(b, at)
}

// TestConsumersEmptyAFullDisk: when another program has taken the last byte of the disk, acknowledgements still free space,
// even where a live message lies between settled ones.
func TestConsumersEmptyAFullDisk(t *testing.T) {
	t.Run("all", func(t *testing.T) { synctest.Test(t, func(t *testing.T) { emptyAFullDisk(t, 0) }) })
	t.Run("most", func(t *testing.T) { synctest.Test(t, func(t *testing.T) { emptyAFullDisk(t, 8) }) })
}

func emptyAFullDisk(t *testing.T, keeps int) {
	disk := &smallDisk{FS: vfs.NewMemory(), free: 12 << 20, size: make(map[string]int64)}
	b := open(t, disk, small())
	b.queue("q", object.QueueSpec{Durable: true})
	b.queue("kept", object.QueueSpec{Durable: true})
	ended := make(chan struct{})
	p := &publisher{bench: b, encoding: message.AMQP091, came: make(chan struct{}, 1)}
	p.Publisher = b.host.NewPublisher(hub.PublisherOptions{Access: b.access, Origin: 1, Encoding: message.AMQP091, Confirmed: p.confirmed, Ended: ended})
	body := string(make([]byte, 100<<10))
	for i := 1; b.hub.Storage().Alarm() == ""; i++ {
		to := "q"
		if keeps > 0 && i%keeps == 0 {
			to = "kept"
		}
		p.send("", to, durable(body))
		p.Submit()
		p.await()
	}
	disk.fill()
	s := newSink()
	c := b.consume("q", s, hub.ConsumerOptions{NoAck: true})
	c.Resume()
	if !poll.Within(settleInterval).Every(time.Second / 10).Holds(func() bool { return b.hub.Storage().Alarm() == "" }) {
		t.Fatalf("the disk is full of %d segments, and the queue has %+v", b.hub.Storage().JournalSegments(), c.Queue().Stats())
	}
	late := b.publisher(message.AMQP091)
	for i := range 5 {
		late.send("", "q", durable(fmt.Sprint(i)))
	}
	if refused := late.settle(); len(refused) > 0 {
		t.Errorf("refused: %v", refused)
	}
}

// TestStopOnAFullDisk: due messages that the disk has no room for do not delay the stop, and come after the next start.
func TestStopOnAFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewFaulty(vfs.NewMemory())
		b := open(t, disk, small())
		b.queue("q", object.QueueSpec{Durable: true})
		b.queue("filler", object.QueueSpec{Durable: true})
		p := b.publisher(message.AMQP091)
		p.later(time.Minute, "", "q", durable("due"))
		p.settle()
		disk.Inject(vfstest.Fault{Op: vfstest.OpPreallocate, Err: syscall.ENOSPC})
		for b.hub.Storage().Alarm() == "" {
			p.send("", "filler", durable(string(make([]byte, 200<<10))))
			p.Submit()
			p.await()
		}
		time.Sleep(2 * time.Minute)
		closed := make(chan error, 1)
		go func() { closed <- b.hub.Close(t.Context()) }() // ends at the latest when the disk has room
		synctest.Wait()
		if len(closed) == 0 {
			t.Error("the stop waits for the disk")
		}
		disk.Clear()
		if err := <-closed; err != nil {
			t.Fatal(err)
		}
		b = open(t, disk, small())
		s := b.collect("q")
		synctest.Wait()
		s.expect(t, "due")
	})
}

// TestSessionsExpireOnAFullDisk: members of a shared subscription whose messages cannot move do not hold up the end of other sessions.
func TestSessionsExpireOnAFullDisk(t *testing.T) {
	const members = 300 // more than are swept at a time
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewFaulty(vfs.NewMemory())
		b := open(t, disk, small())
		absent := func(client, filter string, expiry uint32) {
			s, _ := b.session(client, false, newSink())
			b.subscribes(s, filter, 1)
			check(t, s.SetExpiry(t.Context(), expiry))
			check(t, leave(s))
		}
		for i := range members {
			absent(fmt.Sprint("member-", i), "$share/g/t", 60)
		}
		absent("heir", "$share/g/t", hub.NeverExpires)
		absent("other", "u", 120)
		p := b.publisher(message.MQTT)
		for range members + 1 {
			p.send("amq.topic", "t", durable("shared"))
		}
		p.settle()
		b.queue("filler", object.QueueSpec{Durable: true})
		disk.Inject(vfstest.Fault{Op: vfstest.OpPreallocate, Err: syscall.ENOSPC})
		for p = b.publisher(message.AMQP091); b.hub.Storage().Alarm() == ""; p.await() {
			p.send("", "filler", durable(string(make([]byte, 200<<10))))
			p.Submit()
		}
		<-time.After(121 * time.Second)
		if b.host.Sessions().Lookup("other") != nil {
			t.Error("the session has not expired")
		}
		disk.Clear()
		hubtest.Patience.Until(t, "the members have expired", func() bool { return b.host.Sessions().Count() == 1 })
	})
}
