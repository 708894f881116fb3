package server

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"os"
	"runtime/metrics"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/cgroup"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// startManagement makes the management service and starts its sampler.
func (s *Server) startManagement(ctx context.Context) error {
	s.links = link.New(link.Options{Hub: s.hub, Fleets: s.fleets, Logger: s.logger, IsConsumed: func(ctx context.Context, queue object.Key) bool {
		return s.management.Cluster.IsConsumed(ctx, queue)
	}})
	s.management = management.New(management.Options{
		Hub: s.hub, Logger: s.logger, Version: s.options.Version, Name: s.hub.Node().NodeName(), Node: s.node, Memory: anonymousMemory, Reach: s.peers.reach,
		Connections: s.frontEnds.live, Links: s.links.Status, Rules: s.links.Rules, AllowDiscard: s.links.AllowDiscard,
		MergeKeys: s.encryption.merge, Fleets: s.fleets, ForceNewCluster: func() { s.end(errForced) }, Stuck: s.isStuck,
		Draining: func() bool { return s.phase.Load() == serving && s.admin.Draining() }, // until then there is no admin API
	})
	s.runServices(ctx, s.management.Run, s.management.ServePeers)
	return nil
}

// node returns the resources of the process that the hub does not know.
func (s *Server) node() client.Node {
	n := client.Node{
		MemoryLimit: cmp.Or(cgroup.MemoryLimit(), cgroup.MachineMemory()), DiskFree: max(s.freeSpace(), 0),
		Problems: s.problems(),
	}
	n.Sockets, n.SocketLimit = s.sockets.Sockets()
	n.DiskUsed, n.DiskSize = s.storage()
	n.Files = openFiles(n.Sockets)
	var limit unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &limit) == nil {
		n.FileLimit = int64(min(limit.Cur, math.MaxInt32))
	}
	if s.phase.Load() != starting { // until then the goroutine of Run adds listeners
		n.Listeners = slices.Clone(s.bound)
	}
	return n
}

// openFiles returns how many file descriptors are open. Where they cannot be counted quickly, it returns the sockets.
func openFiles(sockets int64) int64 {
	const maxListed = 2000
	if info, err := os.Stat("/proc/self/fd"); err == nil && info.Size() > 0 { // the size is their number since Linux 6.2
		return info.Size()
	}
	if sockets > maxListed {
		return sockets
	}
	entries, _ := os.ReadDir("/dev/fd") // none where it does not exist
	return max(int64(len(entries)), sockets)
}

// anonymousMemory returns the resident bytes of the process without mapped files, such as the program. The kernel can drop their pages,
// and may count them for another container. Without /proc, it returns the bytes that the Go runtime has mapped.
func anonymousMemory() int64 {
	var size, resident, ofFiles int64
	statm, _ := os.ReadFile("/proc/self/statm") // empty without /proc
	if _, err := fmt.Sscan(string(statm), &size, &resident, &ofFiles); err == nil {
		return (resident - ofFiles) * int64(os.Getpagesize())
	}
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64() - samples[1].Value.Uint64())
}
