// Package membership decides who belongs to a cluster and who leads its groups. It has the roster, which is state of group 0, and
// pure functions from a View of the cluster to the next step. Every node evaluates them and takes the steps for the groups that
// it leads, so any later leader continues from the state that it finds. Package replication calls them. No node gives another node an
// order, which would have to be delivered and repeated: a step that is lost is planned again.
//
// A membership change has these steps:
//
//  1. Roster.Want names the nodes.
//  2. The leader of group 0 gives a member number to each new node (NextRoster).
//  3. Each group adds the new members as learners, two groups at a time (NextStep).
//  4. When they have caught up in all groups, each group changes its voters in one joint step.
//  5. The leader of group 0 removes the members that no group can need any more.
package membership

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
)

// First is the number of the member that made the cluster.
const First = 1

// A Roster lists the members of a cluster. It is a value: a change is a new roster with the next revision, which takes effect only
// on top of the one that it was made from. The zero Roster is that of a node that never had peers.
type Roster struct {
	Revision uint64   `json:"revision"`
	Members  []Member `json:"members"` // by number
	Next     uint64   `json:"next"`    // the number of the next member; a lower one that no member has was removed

	Wanted      []VoterSlot   `json:"wanted"`
	Level       feature.Level `json:"level"`       // whose record kinds may be written
	WantedLevel feature.Level `json:"wantedLevel"` // to which it rises when all members support it
}

// A Member is one data directory. A node that has lost its data returns as another member.
type Member struct {
	Number uint64 `json:"number"`
	Name   string `json:"name"`
	// Address is where the member listens.
	Address string `json:"address"`
	// Process is the only one that may take the number: a copy of its empty directory cannot.
	Process uint64 `json:"process,omitempty,string"`
}

// A VoterSlot is a node that should be a voter of all groups.
type VoterSlot struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	Member  uint64 `json:"member,omitempty"` // who has the voter slot; zero until the node has responded
}

// Found returns the first roster of a node, which has been the only member.
func Found(name, address string) Roster {
	return Roster{
		Members: []Member{{Number: First, Name: name, Address: address}}, Next: First + 1,
		Wanted: []VoterSlot{{Name: name, Address: address, Member: First}},
		Level:  feature.Oldest, WantedLevel: feature.Oldest,
	}
}

// next returns a copy with the next revision.
func (r Roster) next() Roster {
	r.Revision++
	r.Members, r.Wanted = slices.Clone(r.Members), slices.Clone(r.Wanted)
	return r
}

// Want returns the roster with other wanted nodes, given by name and address. A node keeps its member as long as it keeps its name.
func (r Roster) Want(slots []VoterSlot) (Roster, error) {
	if err := CheckVoterSlots(slots); err != nil {
		return r, err
	}
	n := r.next()
	n.Wanted = slices.Clone(slots)
	for i := range n.Wanted {
		slot := &n.Wanted[i]
		slot.Member = 0
		for k := range n.Members { // the newest of the name
			if m := &n.Members[k]; m.Name == slot.Name {
				slot.Member, m.Address = m.Number, slot.Address
			}
		}
	}
	if !slices.ContainsFunc(n.Wanted, func(s VoterSlot) bool { return s.Member != 0 }) {
		return r, errors.New("none of the nodes is a member: keep one of the present members, and remove it in a later change")
	}
	return n, nil
}

// CheckVoterSlots returns an error unless a list of nodes could be the members of any cluster.
func CheckVoterSlots(slots []VoterSlot) error {
	if n := len(slots); n != 1 && n != 3 && n != 5 {
		return fmt.Errorf("a cluster has 1, 3 or 5 members, not %d: add or remove two at a time, or replace one", n)
	}
	for i, s := range slots {
		if s.Name == "" || s.Address == "" {
			return fmt.Errorf("member %d of the list needs a name and an address", i+1)
		}
		if slices.ContainsFunc(slots[:i], func(o VoterSlot) bool { return o.Name == s.Name || o.Address == s.Address }) {
			return fmt.Errorf("member %q has the name or the address of another one", s.Name)
		}
	}
	return nil
}

// Only returns the roster without any other member than one, which takes the name and address of a voter slot unless that is zero.
func (r Roster) Only(number uint64, slot VoterSlot) (Roster, error) {
	m, ok := r.Member(number)
	if !ok {
		return r, fmt.Errorf("member %d is not in its own roster: it was removed, or had not finished joining", number)
	}
	m.Name, m.Address = cmp.Or(slot.Name, m.Name), cmp.Or(slot.Address, m.Address)
	n := r.next()
	n.Members, n.Wanted = []Member{m}, []VoterSlot{{Name: m.Name, Address: m.Address, Member: number}}
	return n, nil
}

// WantLevel returns the roster with the feature level to which the cluster should rise. From then on no member can go back
// to a version that lacks it.
func (r Roster) WantLevel(level feature.Level) Roster {
	n := r.next()
	n.WantedLevel = max(n.WantedLevel, level)
	return n
}

// LeastSupport returns the feature level that a node must read to be a member.
func (r Roster) LeastSupport() feature.Level { return max(r.Level, feature.Oldest) }

// Follows reports whether the roster was made from another one. Only then does it replace that.
func (r Roster) Follows(old Roster) bool { return r.Revision == old.Revision+1 }

// Member returns the member with a number.
func (r Roster) Member(number uint64) (Member, bool) {
	i := slices.IndexFunc(r.Members, func(m Member) bool { return m.Number == number })
	if i < 0 {
		return Member{}, false
	}
	return r.Members[i], true
}

// Removed reports whether a number is that of a former member.
func (r Roster) Removed(number uint64) bool {
	_, is := r.Member(number)
	return !is && number < r.Next
}

// Voters returns the numbers of the wanted members in rising order; nil while a voter slot has none.
func (r Roster) Voters() []uint64 {
	voters := make([]uint64, len(r.Wanted))
	for i, s := range r.Wanted {
		if voters[i] = s.Member; s.Member == 0 {
			return nil
		}
	}
	slices.Sort(voters)
	return voters
}

// Leaves reports whether a member is no longer wanted, and the cluster will remove it.
func (r Roster) Leaves(member uint64) bool {
	_, listed := r.Member(member)
	return listed && !r.hasSlot(member)
}

func (r Roster) hasSlot(member uint64) bool {
	return slices.ContainsFunc(r.Wanted, func(s VoterSlot) bool { return s.Member == member })
}

// Encode returns the roster as the log and checkpoints have it.
func (r Roster) Encode() []byte {
	data, err := json.Marshal(r)
	if err != nil {
		panic("roster: " + err.Error()) // it has only numbers and strings
	}
	return data
}

// Decode is the reverse of Encode.
func Decode(data []byte) (r Roster, err error) {
	if err := json.Unmarshal(data, &r); err != nil {
		return r, fmt.Errorf("roster: %w", err)
	}
	return r, nil
}
