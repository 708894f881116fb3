package catalog

import "slices"

// maxAuthors bounds the authors of a binding.
const maxAuthors = 8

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
