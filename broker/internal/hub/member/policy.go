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
// round, and the node of the request asks the other members. A question has the names of virtual hosts, separated by NUL, which no
// name contains. The response is empty if none of them has a round.

const (
	hostSeparator = "\x00"
	roundInterval = 50 * time.Millisecond // between two questions
	// A question is lost if its connection ends. So it is repeated, with a timeout that doubles within these bounds.
	minQuestionTimeout = 250 * time.Millisecond
	maxQuestionTimeout = 8 * time.Second
)

func (n *Node) newRounds(peers *replication.Node, hasRound func(host string) bool) *scatter.Node {
	rounds := scatter.New(scatter.Options{
		Peers: n.livePeers,
		Send:  func(member uint64, data []byte) { peers.SendPeerMessage(member, replication.Policies, data) },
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

// AwaitPolicyRounds follows a change of policies. It waits until no other member has a round in some virtual hosts. Only a member without a
// lease may stay silent: it finishes its rounds before it uses a new lease.
func (n *Node) AwaitPolicyRounds(ctx context.Context, hosts []string) error {
	if n.rounds == nil || n.metadata.FeatureLevel() < feature.Fates {
		return nil
	}
	question := []byte(strings.Join(hosts, hostSeparator))
	for {
		responses, err := n.askAboutRounds(ctx, question)
		if err != nil || !slices.ContainsFunc(responses, func(r []byte) bool { return len(r) > 0 }) {
			return err
		}
		if ctx.Err() != nil || !syncs.Sleep(roundInterval, n.closing) {
			return errRounds
		}
	}
}

// askAboutRounds returns the responses to a question, if all members with a lease have responded.
func (n *Node) askAboutRounds(ctx context.Context, question []byte) ([][]byte, error) {
	holdsLease := func(member uint64) bool { return slices.Contains(n.LeaseHolders(), member) }
	for timeout := minQuestionTimeout; timeout <= maxQuestionTimeout && ctx.Err() == nil && !syncs.Closed(n.closing); timeout *= 2 {
		attempt, cancel := context.WithTimeout(ctx, timeout)
		responses, silent := n.rounds.Ask(attempt, question)
		cancel()
		if !slices.ContainsFunc(silent, holdsLease) {
			return responses, nil
		}
	}
	return nil, errRounds
}

var errRounds = errcode.Errorf(errcode.Unavailable, "the policies are stored, but may not be in force on all members yet: repeat the request to wait for that")
