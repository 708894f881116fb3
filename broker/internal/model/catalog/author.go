package catalog

import (
	"bytes"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// maxAuthors bounds the authors of a binding.
const maxAuthors = 8

// authorsAfter returns the authors of an object that is written again. An import that only repeats an exchange, a queue or a binding
// leaves them, so that it gives no user a right back. An adoption or a change ends them.
func authorsAfter(before, wanted *object.Object, how object.Adoption) []string {
	switch {
	case !IsTopology(wanted.Kind) || how != "" || before.Owner != wanted.Owner:
		return wanted.Authors
	case len(wanted.Authors) > 0:
		return JoinAuthors(before.Authors, wanted.Authors)
	case bytes.Equal(before.Spec, wanted.Spec):
		return before.Authors
	}
	return nil
}

// JoinAuthors returns the authors of a binding that is declared again. It has none if either declaration has none, because it then rests
// on an administrator. The oldest authors make room.
func JoinAuthors(former, added []string) []string {
	if len(former) == 0 || len(added) == 0 {
		return nil
	}
	all := slices.Clone(former)
	for _, author := range added {
		if !slices.Contains(all, author) {
			all = append(all, author)
		}
	}
	return all[max(0, len(all)-maxAuthors):]
}
