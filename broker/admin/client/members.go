package client

import (
	"context"
	"net/http"
)

// Members is the answer to GET and PUT /v1/members: the cluster as the node that answers sees it.
type Members struct {
	// Cluster is the id of the cluster.
	Cluster string `json:"cluster"`
	// Node is the name of the member that answers.
	Node string `json:"node"`
	// Settled means that the wanted members are the only ones, respond, and are the voters of every group.
	Settled bool     `json:"settled"`
	Members []Member `json:"members"`
}

// A Member is a node of a cluster, or one that the cluster waits for.
type Member struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	// Number identifies the member's data directory; zero while the cluster waits for the node.
	Number   uint64 `json:"number"`
	State    string `json:"state" jsonschema:"enum=waiting,enum=copying,enum=voter,enum=leaving"`
	Responds bool   `json:"responds"`
	// Lease means that the member may serve clients.
	Lease bool `json:"lease"`
	// Leads lists the groups that it leads: 0 is the metadata, the others are shards.
	Leads    []int `json:"leads"`
	LagBytes int64 `json:"lagBytes"`
	// Version is that of its program; empty while it does not respond.
	Version string `json:"version,omitempty"`
	// Clients counts its connections; zero while it does not respond.
	Clients  int64 `json:"clients"`
	DiskFull bool  `json:"diskFull"`
	// SlowDisk means that its disk is much slower than the other disks. It votes, but leads nothing and serves no clients.
	SlowDisk bool `json:"slowDisk,omitempty"`
	// Stuck means that one of its components makes no progress. Its own /readyz and its log name the component.
	Stuck bool `json:"stuck,omitempty"`
	// Obstacle says why the member is not a voter that responds.
	Obstacle string `json:"obstacle,omitempty"`
}

// The states of a Member.
const (
	MemberWaiting = "waiting" // the node has not responded yet
	MemberCopying = "copying" // it gets the data, and is not yet a voter of every group
	MemberVoter   = "voter"
	MemberLeaving = "leaving" // it is not wanted any more
)

// WantedMembers is the body of PUT /v1/members.
type WantedMembers struct {
	Members []WantedMember `json:"members"`
}

// A WantedMember is a node that should be a member. Address is the HOST:PORT of its peer listener.
type WantedMember struct {
	Name    string `json:"name"`
	Address string `json:"address"` // HOST:PORT of its peer listener
}

// Wanted returns the members that do not leave.
func (m Members) Wanted() (wanted []WantedMember) {
	for _, member := range m.Members {
		if member.State != MemberLeaving {
			wanted = append(wanted, WantedMember{member.Name, member.Address})
		}
	}
	return wanted
}

// Members asks for the members of the cluster. A node that was removed from it returns ErrGone.
func (c *Client) Members(ctx context.Context) (Members, error) {
	return ask[Members](ctx, c, http.MethodGet, "/v1/members", nil, nil)
}

// SetMembers sets which nodes should be the members. It returns when the cluster has stored that; Members shows the progress.
func (c *Client) SetMembers(ctx context.Context, wanted []WantedMember) (Members, error) {
	return ask[Members](ctx, c, http.MethodPut, "/v1/members", nil, WantedMembers{wanted})
}

// ForceRequest is the body of POST /v1/members/force.
type ForceRequest struct {
	// AcceptDataLoss confirms that data which only other members have are lost.
	AcceptDataLoss bool `json:"acceptDataLoss"`
}

// ForceNewCluster has a member without a quorum become the only one of a new cluster. It returns the former members; the node
// then starts again.
func (c *Client) ForceNewCluster(ctx context.Context, r ForceRequest) (Members, error) {
	return ask[Members](ctx, c, http.MethodPost, "/v1/members/force", nil, r)
}
