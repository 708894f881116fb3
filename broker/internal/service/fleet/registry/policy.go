package registry

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/devicepolicy"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// A Policy says what the devices may do whose credentials or groups have it.
type Policy struct {
	Name string `json:"name"`
	Meta
	Revisions []Revision `json:"revisions"`
	Current   int        `json:"current"` // the number of the revision in force
	Last      int        `json:"last"`    // the highest number that a revision has had
}

// A Revision is one text of a policy.
type Revision struct {
	Number     int                      `json:"number"`
	Created    time.Time                `json:"created"`
	Statements []devicepolicy.Statement `json:"statements"`
	// Source is the text from which a dialect has translated the statements; empty for none.
	Source string `json:"source,omitempty"`
}

// MaxRevisions is how many revisions a policy can keep.
const MaxRevisions = 5

// Add adds a revision, and returns its number. The first one is in force.
func (p *Policy) Add(statements []devicepolicy.Statement, source string) int {
	p.Last++
	p.Revisions, p.Current = append(p.Revisions, Revision{Number: p.Last, Statements: statements, Source: source}), cmp.Or(p.Current, p.Last)
	return p.Last
}

// Revision returns the revision with a number; nil if there is none.
func (p *Policy) Revision(number int) *Revision {
	if i := slices.IndexFunc(p.Revisions, func(r Revision) bool { return r.Number == number }); i >= 0 {
		return &p.Revisions[i]
	}
	return nil
}

func (r *Registry) preparePolicy(ctx context.Context, tx *document.Tx, before, p *Policy) error {
	if p == nil {
		return r.checkUnattached(ctx, before.Name)
	}
	if len(p.Revisions) > MaxRevisions {
		return errcode.Errorf(errcode.TooMany, "policy %q has %d revisions already: delete one first", p.Name, MaxRevisions)
	}
	if p.Revision(p.Current) == nil {
		return Invalid("policy %q needs a revision that is in force", p.Name)
	}
	if before != nil && p.Current != before.Current {
		tx.SetEssential() // it may take rights away
	}
	p.Revisions = slices.Clone(p.Revisions)
	for i := range p.Revisions {
		v := &p.Revisions[i]
		if err := devicepolicy.Check(v.Statements); err != nil {
			return Invalid("policy %q: %v", p.Name, err)
		}
		v.Created = cmp.Or(v.Created, tx.Now())
	}
	return cmp.Or(CheckName(policies, p.Name), p.Touch(tx))
}

func (r *Registry) checkUnattached(ctx context.Context, name string) error {
	const attached = "policy %q is still attached to %s: detach it first"
	return cmp.Or(r.checkUnused(ctx, holdersOf+name, attached, name, "credentials"), r.checkUnused(ctx, groupsWith+name, attached, name, "groups"))
}

// Holders yields the credentials with a policy, behind an ID.
func (r *Registry) Holders(ctx context.Context, policy, after string) iter.Seq2[*Credential, error] {
	return r.Credentials.In(ctx, holdersOf+policy, after)
}

// GroupsWith yields the names of the groups with a policy, behind a name.
func (r *Registry) GroupsWith(ctx context.Context, policy, after string) iter.Seq2[string, error] {
	return r.o.Store.Owners(ctx, groupsWith+policy, after)
}

// A policyCache has the statements in force of the policies that logins have used lately: a fleet has few policies, and many logins.
type policyCache struct {
	mu     sync.Mutex
	byName map[string]cachedPolicy // guarded by mu
	bytes  int                     // guarded by mu
}

type cachedPolicy struct {
	statements []devicepolicy.Statement
	watch      *document.Watch
}

// maxCachedBytes is the size of the stored policies from which on the cache begins again.
const maxCachedBytes = 1 << 20

// statementsOf returns the statements in force as this node's replica has them. It refuses the login if there is no such policy.
func (r *Registry) statementsOf(name string) ([]devicepolicy.Statement, error) {
	c := &r.policies
	c.mu.Lock()
	cached := c.byName[name]
	c.mu.Unlock()
	if !cached.watch.Changed() {
		return cached.statements, nil
	}
	cached.watch = r.o.Changes.Watch(r.o.VirtualHost)
	cached.watch.Add(r.Policies.Key(name))
	d, found, err := r.o.Store.Peek(r.Policies.Key(name))
	if !found {
		return nil, cmp.Or(err, auth.Refusal("policy %q is attached and does not exist: create it, or detach it", name))
	}
	var p Policy
	if err := d.Decode(&p); err != nil {
		return nil, err
	}
	cached.statements = orZero(p.Revision(p.Current)).Statements
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bytes += len(d.Body); c.byName == nil || c.bytes > maxCachedBytes {
		c.byName, c.bytes = make(map[string]cachedPolicy), len(d.Body)
	}
	c.byName[name] = cached
	return cached.statements, nil
}
