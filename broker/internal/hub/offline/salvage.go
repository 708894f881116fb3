package offline

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/membership"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/lifecycle"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/journal"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// An Examination is the result of Examine or Salvage.
type Examination struct {
	Objects, Messages, Retained int      // that can be read
	Lost                        []string // one line for each loss
}

func (x *Examination) lose(format string, args ...any) {
	x.Lost = append(x.Lost, fmt.Sprintf(format, args...))
}

// Examine recovers the journal of a stopped broker as a start does, and reads all its messages. It fails if recovery does.
func Examine(o hub.Options) (Examination, error) {
	var x examiner
	err := x.run(o)
	return x.Examination, err
}

// Salvage copies what is left of a surveyed journal into a new one at o.Dir, which a broker can open. A member's journal needs
// ForceNewCluster afterwards.
func Salvage(from *journal.Survey, source, o hub.Options) (Examination, error) {
	o.Config.Storage.SegmentBytes = cmp.Or(from.SegmentBytes, o.Config.Storage.SegmentBytes)
	j, err := journal.Open(journal.Options{FS: o.FS, Dir: o.Dir, SegmentBytes: o.Config.Storage.SegmentBytes, Manual: true})
	if err != nil {
		return Examination{}, err
	}
	x := examiner{trusted: math.MaxUint64}
	if r, ok := from.State(journal.Node, 0); ok {
		if x.member, err = replication.MemberOf(r); err == nil {
			err = j.AppendNow(r)
		}
	}
	if err == nil {
		x.groups, err = raftgroup.Salvage(raftgroup.SalvageOptions{
			From: from, FromFS: source.FS, FromDir: source.Dir, To: raftgroup.Options{FS: o.FS, Dir: o.Dir, Journal: j}, Member: cmp.Or(x.member, membership.First),
			Prefix: record.Begin(nil, 0),
		})
	}
	if err = errors.Join(err, j.Close()); err == nil {
		err = x.run(o)
	}
	return x.Examination, err
}

// SalvagedVirtualHost gets the messages whose queue is not known any more.
const SalvagedVirtualHost = "salvaged"

// An examiner recovers a journal without starting it.
//
// Shards know a queue by its id, which is the revision that created it. So after a lost entry of the metadata, the ids of later queues
// are unknown. Their messages go to new queues in a virtual host of their own, and never to a queue that may be another user's.
type examiner struct {
	Examination
	groups  []raftgroup.Salvaged // nil unless it salvages
	member  uint64               // zero for a standalone node
	trusted uint64               // the revision before the first lost entry of the metadata
	names   map[uint64]string    // of the queues up to that revision, by id
}

func (x *examiner) run(o hub.Options) error {
	size, err := journal.NewestSegmentBytes(o.FS, o.Dir)
	if err != nil {
		return err
	}
	o.Config.Storage.SegmentBytes = max(size, minExaminedSegment)
	return withParts(o, func(h *hub.Parts) (err error) {
		defer h.Store.RefuseReplay(&err)
		if err := h.Metadata.Recover(x.metadataGroup(h)); err != nil {
			return fmt.Errorf("recover metadata: %w", err)
		}
		x.listQueues(h)
		h.Store.MakeShards(h.Metadata.Slots(), h.Store.ShardGroups() == 0)
		var onSkip func(uint32, uint64, any)
		if x.groups != nil {
			onSkip = x.skipped
		}
		shards, err := h.Store.Examine(onSkip)
		if err != nil {
			return err
		}
		for _, s := range shards {
			x.report(s)
		}
		if x.groups != nil {
			err = x.save(h, shards)
		}
		x.count(h, shards)
		return err
	})
}

// minExaminedSegment is the least size of segments that the journal takes: the newest file may have been shortened.
const minExaminedSegment = 4 << 10

func (x *examiner) skipped(group uint32, index uint64, cause any) {
	x.lose("entry %d of group %d, or its rest, depends on lost ones: %v", index, group, cause)
}

// watchedMetadata calls a function before each entry.
type watchedMetadata struct {
	raftgroup.Machine
	before func(index uint64)
}

func (m watchedMetadata) Apply(e raftgroup.Entry, proposal any) {
	m.before(e.Index)
	m.Machine.Apply(e, proposal)
}

func (x *examiner) metadataGroup(h *hub.Parts) func(raftgroup.Machine, func(*raftgroup.Write), func(bool)) (*raftgroup.Group, error) {
	if x.groups == nil {
		return h.Store.MetadataGroup
	}
	distrust := func() { x.trusted = min(x.trusted, h.Metadata.Revision()) }
	return func(m raftgroup.Machine, notify func(*raftgroup.Write), leading func(bool)) (*raftgroup.Group, error) {
		m = raftgroup.Tolerant{Machine: m, OnSkip: func(index uint64, cause any) {
			distrust()
			x.skipped(0, index, cause)
		}}
		return h.Store.MetadataGroup(watchedMetadata{m, func(index uint64) {
			if index > x.groups[0].Sound {
				distrust()
			}
		}}, notify, leading)
	}
}

func (x *examiner) listQueues(h *hub.Parts) {
	if x.trusted = min(x.trusted, h.Metadata.Revision()); x.groups == nil {
		x.trusted = h.Metadata.Revision()
	}
	x.names = make(map[uint64]string)
	for _, c := range h.Metadata.All(object.KindQueue) {
		if o := c.After; o.ID <= x.trusted {
			x.names[o.ID] = fmt.Sprintf("queue %q in vhost %q", o.Name, o.VirtualHost)
		}
	}
	if x.groups != nil && x.groups[0].Sound != math.MaxUint64 {
		x.lose("%s of the metadata after revision %d: objects may be missing, outdated, or back after their deletion; review users and permissions",
			counted(x.groups[0].Lost, "entry", "entries"), x.trusted)
	}
}

// nameOf describes a queue of a shard; it is empty for one that was deleted.
func (x *examiner) nameOf(s lifecycle.Examined, id uint64) string {
	if name := cmp.Or(s.Sessions[id], x.names[id]); name != "" || id <= x.trusted {
		return name
	}
	return fmt.Sprintf("the unknown queue %d", id)
}

// maxNamed is how many queues a line names.
const maxNamed = 20

// report lists what a shard has lost.
func (x *examiner) report(s lifecycle.Examined) {
	if id := int(s.Group.ID()); id < len(x.groups) && x.groups[id].Sound != math.MaxUint64 {
		var names []string
		for _, q := range s.Declared {
			if name := x.nameOf(s, q); name != "" {
				names = append(names, name)
			}
		}
		if n := len(names); n > maxNamed {
			names = append(names[:maxNamed], fmt.Sprintf("%d more queues", n-maxNamed))
		}
		x.lose("%s of shard %d: messages and sessions may be missing, and acknowledged messages may come again; the shard has %s",
			counted(x.groups[id].Lost, "entry", "entries"), id-1, strings.Join(append(names, counted(len(s.Sessions), "session", "sessions")), ", "))
	}
	x.loseQueued(s, s.Dropped.Queued)
	for _, r := range s.Dropped.Retained {
		x.lose("the retained message of topic %q in vhost %q", r.Topic, r.VirtualHost)
	}
	for _, vhost := range slices.Sorted(maps.Keys(s.Dropped.Delayed)) {
		x.lose("%s in vhost %q", counted(s.Dropped.Delayed[vhost], "delayed message", "delayed messages"), vhost)
	}
	for _, vhost := range slices.Sorted(maps.Keys(s.Dropped.Documents)) {
		x.lose("%s of devices, their credentials or their jobs in vhost %q", counted(s.Dropped.Documents[vhost], "document", "documents"), vhost)
	}
	if s.Dropped.Wills > 0 {
		x.lose("%s", counted(s.Dropped.Wills, "will of a session", "wills of sessions"))
	}
}

func (x *examiner) loseQueued(s lifecycle.Examined, counts map[uint64]int) {
	for _, id := range slices.Sorted(maps.Keys(counts)) {
		if name := x.nameOf(s, id); name != "" && counts[id] > 0 {
			x.lose("%s of %s", counted(counts[id], "message", "messages"), name)
		}
	}
}

func counted[N int | uint64](n N, one, several string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, several)
}

func lengthOf(items *queue.Snapshot) (n int) {
	items.Each(func(*queue.Item) { n++ })
	return n
}

// save makes the salvaged states the checkpoints of their groups, so that no start meets the gaps.
func (x *examiner) save(h *hub.Parts, shards []lifecycle.Examined) error {
	unknown := make(map[uint64]int) // numbers of messages by queue id
	for _, s := range shards {
		for _, q := range s.State.Queues {
			if s.Sessions[q.ID] == "" && record.ParentID(q.ID) > x.trusted {
				unknown[record.ParentID(q.ID)] += lengthOf(q.Items)
			}
		}
	}
	ids, err := x.saveMetadata(h, unknown)
	if err != nil {
		return err
	}
	for _, s := range shards {
		x.loseQueued(s, s.State.Renumber(ids))
		if err := s.Group.Checkpoints.SaveState(func(w *raftgroup.CheckpointWriter) error { s.State.Write(w); return nil }); err != nil {
			return err
		}
	}
	return nil
}

// saveMetadata declares a queue for each unknown one that has messages, and returns the new ids by the old ones.
func (x *examiner) saveMetadata(h *hub.Parts, unknown map[uint64]int) (ids map[uint64]uint64, err error) {
	var added []object.Object
	add := func(kind object.Kind, vhost, name string, spec any) object.Key {
		o, failed := object.New(kind, vhost, name, spec)
		added, err = append(added, o), errors.Join(err, failed)
		return o.Key
	}
	if x.trusted == 0 {
		add(object.KindVirtualHost, "", object.DefaultVirtualHost, object.VirtualHostSpec{})
	}
	keys := make(map[uint64]object.Key)
	for _, id := range slices.Sorted(maps.Keys(unknown)) {
		if unknown[id] > 0 {
			name := fmt.Sprintf("queue-%d-%d", h.Metadata.Revision(), id) // differs from the names of an earlier salvage
			add(object.KindVirtualHost, "", SalvagedVirtualHost, object.VirtualHostSpec{})
			keys[id] = add(object.KindQueue, SalvagedVirtualHost, name, object.QueueSpec{Durable: true})
			x.lose("the name of a queue: queue %q in vhost %q has its %s", name, SalvagedVirtualHost, counted(unknown[id], "message", "messages"))
		}
	}
	if err != nil {
		return nil, err
	}
	deleted, err := h.Metadata.Salvage(added, x.member)
	for _, k := range deleted {
		x.lose("%s, which refers to a lost object", k)
	}
	ids = make(map[uint64]uint64)
	for id := range unknown {
		o, _ := h.Metadata.Get(keys[id])
		ids[id] = o.ID
	}
	return ids, err
}

func (x *examiner) count(h *hub.Parts, shards []lifecycle.Examined) {
	x.Objects = len(h.Metadata.All(""))
	for _, s := range shards {
		for _, q := range slices.Concat(s.State.Queues, s.State.DeadLetters) {
			x.Messages += lengthOf(q.Items)
		}
		x.Messages, x.Retained = x.Messages+len(s.State.Delayed), x.Retained+len(s.State.Retained)
	}
}
