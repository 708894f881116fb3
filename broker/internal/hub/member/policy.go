package member

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/scatter"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// A member may match a policy against many queues after it has installed the policy. So the barrier of the catalogue does not cover that
// round, and the node of the request asks the holders of leases. A question has the names of virtual hosts, separated by NUL, which no
// name contains. The response is empty if none of them has a round.

const (
	hostSeparator = "\x00"
	// roundInterval is the pause between two questions, and roundTimeout is how long a question waits for its responses.
	roundInterval = 50 * time.Millisecond
	roundTimeout  = 500 * time.Millisecond
)

func (n *Node) newRounds(peers *replication.Node, hasRound func(host string) bool) *scatter.Node {
	rounds := scatter.New(scatter.Options{
		Peers: func() []uint64 {
			return slices.DeleteFunc(n.LeaseHolders(), func(member uint64) bool { return member == n.Member() })
		},
		Send: func(member uint64, data []byte) { peers.SendPeerMessage(member, replication.Policies, data) },
		Respond: func(question []byte) []byte {
			if slices.ContainsFunc(strings.Split(string(question), hostSeparator), hasRound) {
				return []byte{1}
			}
			return nil
		},
	})
	peers.Handle(replication.Policies, func(from replication.Process, data []byte) { rounds.Handle(from.Member, data) })
	return rounds
}

// AwaitPolicyRounds follows a change of policies. It waits until no other member with a lease has a round in some virtual hosts. A member
// without a lease finishes its rounds before it serves again.
func (n *Node) AwaitPolicyRounds(ctx context.Context, hosts []string) error {
	if n.rounds == nil || len(hosts) == 0 || n.metadata.FeatureLevel() < feature.Fates {
		return nil
	}
	question := []byte(strings.Join(hosts, hostSeparator))
	for !n.haveRoundsEnded(ctx, question) {
		if ctx.Err() != nil || !n.HasLease() || !syncs.Sleep(roundInterval, n.closing) {
			return errcode.Errorf(errcode.Unavailable, "the policies are stored, but may not be in force on all members yet: repeat the request to wait for that")
		}
	}
	return nil
}

func (n *Node) haveRoundsEnded(ctx context.Context, question []byte) bool {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	responses, silent := n.rounds.Ask(ctx, question)
	return len(silent) == 0 && !slices.ContainsFunc(responses, func(r []byte) bool { return len(r) > 0 })
}
