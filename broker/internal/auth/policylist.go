package auth

import (
	"strings"
	"sync"
)

// A policyList has the topic policies of a virtual host. It is immutable, and nil if there are none.
type policyList struct {
	all []*policy // the ones that win first
	// byPrefix returns the indexes of the policies with filters, by the literal levels with which those begin.
	byPrefix func() map[string][]int
}

func newPolicyList(all []*policy) *policyList {
	return &policyList{all: all, byPrefix: sync.OnceValue(func() map[string][]int {
		index := make(map[string][]int)
		for i, p := range all {
			if p.hasFilter {
				prefix := p.filter.literalPrefix()
				index[prefix] = append(index[prefix], i)
			}
		}
		return index
	})}
}

// literalPrefix returns the levels before the first wildcard or placeholder, without a final separator.
func (t template) literalPrefix() string {
	var texts []string
	for _, l := range t.levels {
		if l.kind != literal {
			break
		}
		texts = append(texts, l.text)
	}
	return strings.Join(texts, "/")
}

func (l *policyList) list() []*policy {
	if l == nil {
		return nil
	}
	return l.all
}

// winner returns the policy that decides for a topic; nil if none does.
func (l *policyList) winner(topic string, names placeholders) *policy {
	if l == nil {
		return nil
	}
	index, best := l.byPrefix(), len(l.all)
	for end := 0; end <= len(topic); end++ {
		if end > 0 && end < len(topic) && topic[end] != '/' {
			continue
		}
		for _, i := range index[topic[:end]] {
			if i >= best {
				break
			}
			if l.all[i].filter.matches(topic, names) {
				best = i
			}
		}
	}
	if best == len(l.all) {
		return nil
	}
	return l.all[best]
}
