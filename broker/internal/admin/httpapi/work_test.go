package httpapi

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/must"
)

// The scenario cli/testdata/manage/work.txt has scheduled messages, sub-queues and groups.

func TestLocksAreSettledByToken(t *testing.T) {
	a := newAPI(t)
	a.want(t, object.KindPermission, "/", "root", object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"})
	a.want(t, object.KindQueue, "/", "q", object.QueueSpec{Durable: true, Arguments: object.Arguments{object.LockDuration: int64(60_000), object.DeadLetterQueue: true}})
	ctx, c := t.Context(), a.client(t, "root")
	access := must.Get(must.Get(a.hub.Authority().Authenticate(ctx, auth.Credentials{User: "root", Password: "pw"})).In("/"))
	consumer := must.Get(must.Get(a.hub.VirtualHost("/")).Queues.Consume(access, "q", hub.ConsumerOptions{Passive: true}))
	defer consumer.Close()
	settle := func(o client.Outcome, token string) client.Settled {
		return must.Get(c.Settle(ctx, client.SettleRequest{Queue: "q", Tokens: []string{token}, Outcome: o}))
	}
	outcomes := []client.Outcome{client.OutcomeComplete, client.OutcomeAbandon, client.OutcomeRelease, client.OutcomeDefer, client.OutcomeDeadLetter}
	var tokens []string
	for _, o := range outcomes {
		must.Get(c.Publish(ctx, client.PublishRequest{RoutingKey: "q", Payload: string(o)}))
		d, _, _ := consumer.Get()
		tokens = append(tokens, mapping.TokenText(queue.Token{ID: d.ID, Secret: d.Lock.Secret}))
	}
	if held := must.Get(c.Peek(ctx, client.PeekRequest{Queue: "q", Count: 1})); held.Messages[0].State != client.StateDelivered || held.Messages[0].Lock != nil || held.Next == 0 {
		t.Errorf("the list of locked messages is %+v", held)
	}
	for i, o := range outcomes {
		if got := settle(o, tokens[i]); got.Messages != 1 {
			t.Errorf("%s: %+v", o, got)
		}
	}
	left := must.Get(c.Peek(ctx, client.PeekRequest{Queue: "q"})).Messages
	var got []string
	for _, m := range left {
		got = append(got, m.Payload+" "+string(m.State))
	}
	if want := []string{"abandon ready", "release ready", "defer deferred"}; !slices.Equal(got, want) || left[0].DeliveryCount != 1 || left[1].DeliveryCount != 0 {
		t.Fatalf("the queue has %+v, want %v", left, want)
	}
	if q := must.Get(c.Queues(ctx, "/"))[0]; q.Deferred != 1 || q.SubQueueMessages != 1 {
		t.Errorf("the counts are %+v", q)
	}

	lock := must.Get(c.TakeDeferred(ctx, client.DeferredRequest{Queue: "q", Sequences: []uint64{left[2].Sequence}}))[0].Lock
	renewed := must.Get(c.Renew(ctx, client.RenewRequest{Queue: "q", Tokens: []string{tokens[0], strings.ToUpper(lock.Token)}}))
	if len(renewed.Locks) != 1 || renewed.Locks[0].Until.Before(lock.Until) || !slices.Equal(renewed.Lost, tokens[:1]) {
		t.Errorf("renewed %+v", renewed)
	}
	if first, second := settle(client.OutcomeComplete, lock.Token), settle(client.OutcomeComplete, lock.Token); first.Messages != 1 || len(second.Lost) != 1 {
		t.Errorf("settled %+v, and then %+v", first, second)
	}
}

func TestWorkRoutesNeedThePermissionToRead(t *testing.T) {
	a := newAPI(t)
	a.want(t, object.KindPermission, "/", "root", object.PermissionSpec{Configure: ".*", Write: ".*", Read: "^mine$"})
	for _, name := range []string{"mine", "other"} {
		a.want(t, object.KindQueue, "/", name, object.QueueSpec{Arguments: object.Arguments{object.ExclusiveGroups: true}})
	}
	const tokens = `"tokens": ["00000000-0000-0001-0000-000000000001"]`
	for _, c := range []struct {
		method, path, body string
		allowed            int
	}{
		{"GET", "messages?name=Q", "", 200},
		{"POST", "cancel", `{"queue": "Q", "sequences": [1]}`, 200},
		{"POST", "cancel", `{"queue": "Q"}`, 400},
		{"POST", "deferred", `{"queue": "Q", "sequences": [1]}`, 404},
		{"POST", "renew", `{"queue": "Q", ` + tokens + `}`, 200},
		{"POST", "settle", `{"queue": "Q", "outcome": "defer", ` + tokens + `}`, 200},
		{"GET", "groups?name=Q", "", 200},
		{"PUT", "group-state?name=Q&group=", `{"state": "?", "encoding": "base64"}`, 400},
		{"PUT", "group-state?name=Q&group=", `{"state": ""}`, 200},
		{"GET", "group-state?name=Q&group=", "", 200},
		{"DELETE", "group-state?name=Q&group=", "", 200},
		{"GET", "group-state?name=Q&group=", "", 404},
	} {
		for name, want := range map[string]int{"mine": c.allowed, "other": http.StatusForbidden} {
			path, body := strings.Replace(c.path, "Q", name, 1), strings.Replace(c.body, "Q", name, 1)
			if status, answer := a.call(t, c.method, "/v1/queue/"+path, "root", "application/json", body); status != want {
				t.Errorf("%s %s %s: %d %s, want %d", c.method, path, body, status, answer, want)
			}
		}
	}
}
