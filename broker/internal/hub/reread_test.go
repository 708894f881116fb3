package hub_test

import (
	"bytes"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// meteredDisk counts the bytes that are read, and changes a text in them.
type meteredDisk struct {
	vfs.FS
	read  atomic.Int64
	spoil atomic.Pointer[[]byte] // nil for none
}

type meteredFile struct {
	vfs.File
	disk *meteredDisk
}

func (d *meteredDisk) wrap(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return meteredFile{f, d}, nil
}

func (d *meteredDisk) Open(name string) (vfs.File, error)   { return d.wrap(d.FS.Open(name)) }
func (d *meteredDisk) Create(name string) (vfs.File, error) { return d.wrap(d.FS.Create(name)) }

func (f meteredFile) ReadAt(p []byte, at int64) (int, error) {
	n, err := f.File.ReadAt(p, at)
	f.disk.read.Add(int64(n))
	if text := f.disk.spoil.Load(); text != nil {
		if i := bytes.Index(p, *text); i >= 0 {
			p[i]++
		}
	}
	return n, err
}

const paddedBytes = 100

func padded(i int) string { return fmt.Sprintf("%0*d", paddedBytes, i) }

// expectFewReads checks the bytes that were read since the last reset, for a number of padded messages.
func (d *meteredDisk) expectFewReads(t *testing.T, messages int) {
	t.Helper()
	if ratio := float64(d.read.Load()) / float64(messages*paddedBytes); ratio > 4 {
		t.Errorf("%.1f bytes were read for each byte of a message", ratio)
	}
}

// fillInTurn starts a broker with one shard, whose queues got their messages in turn, so many in each entry, before a restart.
func fillInTurn(t *testing.T, disk *meteredDisk, queues, messages, perEntry int) *bench {
	c := small()
	c.Storage.Shards = 1
	b := open(t, disk, c)
	for i := range queues {
		b.queue(fmt.Sprint(i), object.QueueSpec{Durable: true})
	}
	p := b.publisher(message.AMQP091)
	for i := range messages {
		if p.send("", fmt.Sprint(i%queues), durable(padded(i))); (i+1)%perEntry == 0 {
			p.settle()
		}
	}
	p.settle()
	b = b.reopen(disk)
	disk.read.Store(0)
	return b
}

func TestADocumentIsReadWithoutItsNeighbours(t *testing.T) {
	const owners, perEntry = 20, 30
	disk, c := &meteredDisk{FS: vfs.NewMemory()}, small()
	c.Storage.Shards = 1
	b := open(t, disk, c)
	for owner := range owners {
		check(t, b.host.Documents().Update(t.Context(), fmt.Sprint(owner), func(tx *document.Tx) error {
			for i := range perEntry {
				tx.Put(document.Document{Key: document.Key{Collection: counters, Name: fmt.Sprint(i)}, Body: []byte(padded(i))})
			}
			return nil
		}))
	}
	disk.read.Store(0)
	for i := range owners * perEntry {
		d, _, err := b.host.Documents().Peek(document.Key{Collection: counters, Owner: fmt.Sprint(i % owners), Name: fmt.Sprint(i / owners)})
		if string(d.Body) != padded(i/owners) {
			t.Fatalf("%v is %q: %v", d.Key, d.Body, err)
		}
	}
	disk.expectFewReads(t, owners*perEntry)
}

func TestInterleavedBacklogsAreReadAboutOnce(t *testing.T) {
	const messages = 600
	for _, c := range []struct{ queues, perEntry int }{{20, 40}, {20, 1}, {20, 3}, {3, 40}, {2, 1}, {1, 1}, {1, 40}} {
		t.Run(fmt.Sprintf("%d queues, %d in an entry", c.queues, c.perEntry), func(t *testing.T) {
			disk := &meteredDisk{FS: vfs.NewMemory()}
			b := fillInTurn(t, disk, c.queues, messages, c.perEntry)
			for q := range c.queues {
				var want []string
				for i := q; i < messages; i += c.queues {
					want = append(want, padded(i))
				}
				s := b.collect(fmt.Sprint(q))
				s.expect(t, want...)
			}
			disk.expectFewReads(t, messages)
		})
	}
}

func TestDelayedMessagesAreReadAboutOnce(t *testing.T) {
	const messages, perEntry = 600, 40
	synctest.Test(t, func(t *testing.T) {
		disk := &meteredDisk{FS: vfs.NewMemory()}
		b := open(t, disk, small())
		b.queue("q", object.QueueSpec{Durable: true})
		p := b.publisher(message.AMQP091)
		for i := range messages {
			if p.later(time.Second+time.Duration(i%perEntry)*time.Millisecond, "", "q", durable(padded(i))); (i+1)%perEntry == 0 {
				p.settle()
			}
		}
		b = b.reopen(disk)
		disk.read.Store(0)
		s := b.collect("q")
		s.wait(t, "the delivery of all messages", func() bool { return len(s.got) == messages })
		disk.expectFewReads(t, messages)
	})
}

// A message that is read without the rest of its entry is verified all the same.
func TestChangedPartOfAnEntryIsNotDelivered(t *testing.T) {
	const queues, messages = 10, 200
	disk := &meteredDisk{FS: vfs.NewMemory()}
	b := fillInTurn(t, disk, queues, messages, queues)
	drain(t, b, "0")
	disk.spoil.Store(new([]byte(padded(1))))
	got := drain(t, b, "1")
	if len(got) != messages/queues-1 || slices.ContainsFunc(got, func(body string) bool { return body[0] != '0' }) {
		t.Errorf("got %q", got)
	}
}
