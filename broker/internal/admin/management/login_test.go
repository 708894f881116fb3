package management

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func (f *fixture) login(c *Caller) string {
	token, _, err := f.Logins.Begin(c)
	return must(token, err)
}

func (f *fixture) valid(token string) bool {
	_, err := f.Logins.Resume(token, auth.Credentials{})
	return err == nil
}

func TestLoginEnds(t *testing.T) {
	ann := object.Object{Key: object.Key{Kind: object.KindUser, Name: "ann"}, Spec: []byte("{}")}
	for name, end := range map[string]func(f *fixture, token string){
		"logout":   func(f *fixture, token string) { f.Logins.End(token) },
		"idle":     func(*fixture, string) { pass(loginIdleTimeout) },
		"password": func(f *fixture, _ string) { f.user("ann", "new", Monitoring) },
		"deleted":  func(f *fixture, _ string) { f.change(object.Change{Object: ann, Delete: object.DeleteAlways}) },
		"no tags":  func(f *fixture, _ string) { f.change(object.Change{Object: ann}) },
		"old": func(f *fixture, token string) {
			for end := time.Now().Add(loginTimeout); time.Now().Before(end); pass(loginIdleTimeout / 2) {
				must(f.Logins.Resume(token, auth.Credentials{}))
			}
		},
		"too many": func(f *fixture, _ string) {
			pass(time.Second)
			c := f.user("ann", "pw", Monitoring)
			for range maxLoginsPerUser {
				f.login(c)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFixture(t)
				token := f.login(f.user("ann", "pw", Management))
				f.user("ann", "pw", Monitoring)
				if !f.valid(token) || f.valid(token+"x") {
					t.Fatal("the token alone is not valid")
				}
				if end(f, token); f.valid(token) {
					t.Error("the login has not ended")
				}
			})
		})
	}
}
