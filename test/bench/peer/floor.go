package peer

import (
	"context"
	"fmt"
	"os/exec"
)

// floor returns the relay of package floor, which the benchmark's own program serves. Link and next are as in floor.Options.
func floor(program, link, next string) Peer {
	return Peer{
		Name: "floor", Protocols: []string{"mqtt"}, only: []string{"mqtt-qos0", "mqtt-fan", "mqtt-qos1"},
		command: func(dir string, ports map[string]int) *exec.Cmd {
			return exec.Command(program, "-serve-floor", fmt.Sprintf("127.0.0.1:%d", ports["mqtt"]), dir, link, next)
		},
	}
}

// FloorRing returns three floors, each of which passes its publishers' messages to the next.
func FloorRing(name, program string) ClusterPeer {
	return ClusterPeer{Name: name, Protocol: "mqtt", start: func(ctx context.Context, c *Cluster) error {
		links, err := freeAddresses(ClusterSize)
		for i := 0; i < len(links) && err == nil; i++ {
			_, err = c.add(ctx, floor(program, links[i], links[(i+1)%len(links)]))
		}
		return err
	}}
}
