package main

import (
	"bytes"
	"cmp"
	"errors"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/test/bench/peer"
)

// diskPeer is the name under which the results have the disk's own rate.
const diskPeer = "disk"

// limits returns the contenders that show what the machine allows for a work, beside the floor on a single node.
func (b *bench) limits(w work) (all []contender) {
	wanted := func(peer string) bool { return slices.Contains(strings.Split(b.peers, ","), peer) }
	if name := threeNodes.of(floorPeer); wanted(floorPeer) && w.qos == 1 && !w.persistent && !w.shared && w.size > 0 && slices.Contains(b.chosenModes, threeNodes) {
		all = append(all, contender{name, func(s *site) (figures, error) { return b.measureSpread(s, w, peer.FloorRing(name, b.program)) }})
	}
	if wanted(diskPeer) && w.protocol == "amqp" && w.persistent && w.size >= largeMessage {
		all = append(all, contender{diskPeer, func(s *site) (figures, error) { return measureDisk(s, w) }})
	}
	return all
}

// largeMessage is the size from which the disk's throughput limits a work, and not its latency.
const largeMessage = 64 << 10

// measureDisk appends the unconfirmed messages of a publisher to a new file, with one fsync for each such batch.
func measureDisk(s *site, w work) (_ figures, err error) {
	f, err := os.CreateTemp("", "bench-disk-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(f.Name())) }()
	batch, began, written := bytes.Repeat([]byte{'m'}, unconfirmed*w.size), time.Now(), 0
	for ; time.Since(began) < s.length; written += unconfirmed {
		_, err := f.Write(batch)
		if err = cmp.Or(err, f.Sync(), s.ctx.Err()); err != nil {
			return nil, err
		}
	}
	return figures{rate: float64(written) / time.Since(began).Seconds()}, nil
}
