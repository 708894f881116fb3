package brokertest

import (
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A Catalog holds declared objects and judges changes as a broker does. It has no queues and no storage, and the hash of a
// password is "$argon2id$" and the password.
type Catalog struct{ state *catalog.State }

// NewCatalog returns an empty Catalog.
func NewCatalog() Catalog { return Catalog{catalog.New()} }

// Apply declares objects in the name of owner. The test fails if an object is refused.
func (c Catalog) Apply(t testing.TB, owner string, objects []object.Object) {
	t.Helper()
	var changes []object.Change
	for _, o := range objects {
		changes = append(changes, object.Change{Object: o})
	}
	plan, err := c.state.Plan(owner, changes, catalog.Passwords{
		Hash:   func(p string) (string, error) { return "$argon2id$" + p, nil },
		Keys:   func(string, []string) ([]string, error) { return nil, nil },
		Verify: func(string, string) bool { return false },
		Now:    time.Now,
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range plan.Results {
		if r.Outcome == object.Refused || r.Outcome == object.Conflict {
			t.Fatalf("%s: %s", r.Key, r.Message)
		}
	}
	if _, err := c.state.Apply(plan.Command); err != nil {
		t.Fatal(err)
	}
}

// Objects returns all objects.
func (c Catalog) Objects() []object.Object { return c.state.List("", "") }
