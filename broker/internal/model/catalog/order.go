package catalog

import (
	"fmt"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// An Arrangement is a list of changes as far as it can be planned without the state.
type Arrangement struct {
	Changes []object.Change // the list's changes, with the names of bindings and bans
	Results []object.Result // one for each change; set for those that are refused
	Order   []int           // the other changes, in the order in which they are planned
}

// Arrange checks the form of changes, and orders them. Deletions come first, in reverse order of dependency, then wanted objects,
// in order of dependency.
func Arrange(changes []object.Change) Arrangement {
	a := Arrangement{Changes: make([]object.Change, len(changes)), Results: make([]object.Result, len(changes)), Order: make([]int, 0, len(changes))}
	seen := make(map[object.Key]bool, len(changes))
	for i, c := range changes {
		err := CheckForm(c)
		if name := kinds[c.Kind].name; name != nil && err == nil {
			c, err = name(c)
		}
		switch a.Changes[i] = c; {
		case err != nil:
			a.Results[i] = refused(c.Key, object.ReasonInvalid, "%v", err)
		case seen[c.Key]:
			a.Results[i] = refused(c.Key, object.ReasonInvalid, "%s is named twice in one request: name it once", c.Key)
		default:
			seen[c.Key] = true
			a.Order = append(a.Order, i)
		}
	}
	slices.SortStableFunc(a.Order, func(i, j int) int { return inOrder(&a.Changes[i], &a.Changes[j]) })
	return a
}

// DeleteLast moves the deletions of virtual hosts and their topology behind the wanted objects, for an order that takes effect step by step.
// An exchange whose bindings are replaced would otherwise drop messages in between, or be deleted with its last binding.
func (a Arrangement) DeleteLast() {
	rank := func(i int) int {
		if c := &a.Changes[i]; c.Delete != "" && (IsTopology(c.Kind) || c.Kind == object.KindVirtualHost) {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(a.Order, func(i, j int) int { return rank(i) - rank(j) })
}

// Portions cuts Order into one or more portions of about a weight, which are planned one after the other.
// All that decides the rights of one user stays in one portion, and so do all policies: a part of them could give rights or drop
// messages that the whole does not.
func (a Arrangement) Portions(weight int, weigh func(...object.Change) int) (portions [][]int) {
	byUser := a.groupByUser()
	separable := func(x, y *object.Change) bool {
		return IsTopology(x.Kind) || IsTopology(y.Kind) || byUser && isOfUser(y) && !(isOfUser(x) && x.Name == y.Name)
	}
	begin, sum := 0, 0
	for i, at := range a.Order {
		own := weigh(a.Changes[at])
		if i > begin && sum+own > weight && separable(&a.Changes[a.Order[i-1]], &a.Changes[at]) {
			portions, begin, sum = append(portions, a.Order[begin:i]), i, 0
		}
		sum += own
	}
	return append(portions, a.Order[begin:])
}

// isOfUser reports whether a change concerns only the user of its name.
func isOfUser(c *object.Change) bool {
	return c.Kind == object.KindUser || c.Kind == object.KindPermission
}

// groupByUser puts the changes of each user and its permissions side by side. It returns false, and changes nothing, if other changes
// affect their rights: changes of roles or topic policies, or deletions beside wanted objects.
func (a Arrangement) groupByUser() bool {
	first, count, deletes, wants := 0, 0, false, false
	for i, at := range a.Order {
		switch c := &a.Changes[at]; {
		case c.Kind == object.KindRole, c.Kind == object.KindTopicPolicy:
			return false
		case c.Delete != "" && !IsTopology(c.Kind) && !isOfUser(c):
			return false // a deleted policy must stay in one portion with the one that replaces it
		case isOfUser(c):
			if count++; count == 1 {
				first = i
			}
			deletes, wants = deletes || c.Delete != "", wants || c.Delete == ""
		}
	}
	if deletes && wants {
		return false
	}
	slices.SortStableFunc(a.Order[first:first+count], func(i, j int) int { return strings.Compare(a.Changes[i].Name, a.Changes[j].Name) })
	return true
}

// IsTopology reports whether objects of a kind are exchanges, queues or bindings.
func IsTopology(k object.Kind) bool {
	return k == object.KindExchange || k == object.KindQueue || k == object.KindBinding
}

func inOrder(a, b *object.Change) int {
	switch {
	case a.Delete != "" && b.Delete != "":
		return b.Key.Compare(a.Key)
	case a.Delete != "":
		return -1
	case b.Delete != "":
		return 1
	}
	return a.Key.Compare(b.Key)
}

// nameBySpec gives an object the name that follows from its spec.
func nameBySpec[S interface{ Name() string }](c object.Change) (object.Change, error) {
	if c.Delete != "" && c.Name != "" {
		return c, nil
	}
	spec, err := object.Decode[S](c.Object)
	if err != nil {
		return c, err
	}
	name := spec.Name()
	if c.Name != "" && c.Name != name {
		return c, fmt.Errorf("the name of this %s follows from its spec: it is %q, or leave it empty", strings.ToLower(string(c.Kind)), name)
	}
	c.Name = name
	return c, nil
}
