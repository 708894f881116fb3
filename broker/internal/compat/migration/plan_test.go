package migration

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/must"
)

func decoded[T any](text string) (v T) {
	must.Get(0, json.Unmarshal([]byte(text), &v))
	return v
}

const shop = `{"rabbit_version": "4.2.0", "vhosts": [{"name": "a/b"}],
	"users": [{"name": "root", "password": "theirs", "tags": []}, {"name": "app", "password": "x", "tags": []}],
	"exchanges": [{"vhost": "a/b", "name": "x", "type": "topic", "durable": true}],
	"queues": [{"vhost": "a/b", "name": "orders", "durable": true}, {"vhost": "a/b", "name": "brief", "durable": true, "auto_delete": true}],
	"bindings": [{"vhost": "a/b", "source": "x", "destination": "orders", "destination_type": "queue"},
		{"vhost": "a/b", "source": "x", "destination": "brief", "destination_type": "queue"}],
	"parameters": [{"vhost": "a/b", "component": "shovel", "name": "out", "value": {"src-uri": "amqp:///a%2Fb", "src-queue": "orders", "dest-uri": "amqp://far", "dest-queue": "q"}}]}`

var root = mustNew(object.Key{Kind: object.KindUser, Name: "root"}, "", object.UserSpec{Tags: []string{administrator}})

func planShop(s rabbitSurvey, present inventory) *plan {
	s.definitions = []byte(shop)
	return must.Get(planRabbitMQ(s, object.LinkEnd{URLs: []string{"amqp://old"}, Username: "root", Password: "hunter2"}, object.LinkEnd{URLs: []string{"http://old/api/"}}, present))
}

// after returns an inventory after changes of the migration.
func after(present inventory, changes []object.Change) inventory {
	objects := slices.DeleteFunc(slices.Clone(present.objects), func(o object.Object) bool {
		return slices.ContainsFunc(changes, func(c object.Change) bool { return c.Key == o.Key })
	})
	for _, c := range changes {
		if c.Owner = Owner; c.Delete == "" {
			objects = append(objects, c.Object)
		}
	}
	slices.SortFunc(objects, func(a, b object.Object) int { return a.Compare(b.Key) })
	return must.Get(newInventory(objects))
}

// linkedShop returns the plan, and Turnstone's objects after it.
func linkedShop() (*plan, inventory) {
	present := must.Get(newInventory([]object.Object{root}))
	p := planShop(rabbitSurvey{}, present)
	imports, _ := p.imports(present)
	return p, after(present, append(imports, p.links(phaseLinked, present, nil, rewrite)...))
}

func names(changes []object.Change) string {
	var all []string
	for _, c := range changes {
		all = append(all, strings.TrimSpace(fmt.Sprint(c.Name, " ", c.Delete)))
	}
	return strings.Join(all, ", ")
}

func TestImportCreatesOnlyWhatIsMissing(t *testing.T) {
	p, present := linkedShop()
	var got []string
	for _, o := range present.owned(refImported, refSuspended) {
		got = append(got, o.Name)
	}
	if want := []string{"a/b", "app", "turnstone-links", "turnstone-links", "x", "orders", "x|queue|orders|", "out"}; !slices.Equal(got, want) {
		t.Errorf("imported %q instead of %q", got, want)
	}
	if _, paused := withPaused(present.byKey[object.Key{Kind: object.KindLink, VirtualHost: "a/b", Name: "out"}], true); !paused {
		t.Error("the shovel runs twice")
	}
	imports, notes := planShop(rabbitSurvey{}, present).imports(present)
	if again := append(imports, p.links(phaseLinked, present, nil, !rewrite)...); len(again) > 0 || len(notes) != 1 || notes[0].what != `User "root"` {
		t.Errorf("a second run changes %s, and says %v", names(again), notes)
	}
}

func TestLinksFollowThePhase(t *testing.T) {
	p, present := linkedShop()
	for in, want := range map[phase]string{
		phaseLinked: "follow-consumers [amqp://old/a%2Fb] []", phaseFinishing: "move [amqp://old/a%2Fb] []", phaseUndoing: "move [] [amqp://old/a%2Fb]",
	} {
		s := must.Get(object.Decode[object.LinkSpec](p.links(in, present, nil, rewrite)[0].Object))
		if got := fmt.Sprint(s.Mode, " ", s.Source.URLs, s.Target.URLs); got != want || s.Check() != nil {
			t.Errorf("%s: got %s instead of %s, %v", in, got, want, s.Check())
		}
	}
	if got := names(p.links(phaseLinked, present, []object.Result{{Key: queueKey("a/b", "orders")}}, rewrite)); got != "migrate:orders Always" {
		t.Errorf("a refused queue leads to %s", got)
	}
}

func TestUndoSparesWhatAQueueWithMessagesNeeds(t *testing.T) {
	for spared, want := range map[string]string{"": "", "orders": "a/b x orders x|queue|orders|"} {
		_, present := linkedShop()
		present = must.Get(newInventory(slices.DeleteFunc(present.objects, func(o object.Object) bool { return o.Ref == refTemporary })))
		for _, kind := range removalOrder {
			present = after(present, slices.DeleteFunc(removals(present, kind), func(c object.Change) bool { return c.Name == spared && c.Delete == object.DeleteIfEmpty }))
		}
		var left []string
		for _, o := range present.owned(refImported, refSuspended) {
			left = append(left, o.Name)
		}
		if got := strings.Join(left, " "); got != want {
			t.Errorf("got %q instead of %q", got, want)
		}
	}
}

func TestOnlyShovelsThatAreKnownToBeGoneResume(t *testing.T) {
	p, present := linkedShop()
	mosquitto := planMosquitto(nil, nil, object.LinkEnd{URLs: []string{"mqtt://old"}})
	if got := [][]object.Key{p.resumable(present), mosquitto.resumable(present), (&plan{hasAllLinks: true}).resumable(present)}; len(got[0])+len(got[1]) > 0 || len(got[2]) != 1 {
		t.Errorf("got %v", got)
	}
}

func TestNotesNameWhatNeedsCare(t *testing.T) {
	const orders = `"vhost": "a/b", "name": "orders", `
	for queue, want := range map[string]string{
		orders + `"arguments": {"x-single-active-consumer": true}`:                       "two can work at once",
		orders + `"effective_policy_definition": {"message-ttl": 5}`:                     "time to live begins again",
		orders + `"arguments": {"x-dead-letter-exchange": ""}`:                           "is dead-lettered with it",
		orders + `"arguments": {"x-expires": 5}, "effective_policy_definition": []`:      "does not expire",
		orders + `"arguments": {"x-max-length": 5}`:                                      "drops the oldest",
		orders + `"arguments": {"x-max-length": 5, "x-overflow": "reject-publish"}`:      "the link waits",
		orders + `"arguments": {"x-delivery-limit": 1}`:                                  "count of deliveries",
		orders + `"type": "classic"`:                                                     "its consumer is exclusive",
		`"name": "log", "type": "stream"`:                                                "stay at RabbitMQ",
		`"vhost": "a/b", "name": "mqtt-subscription-pumpqos1"`:                           `exchange "amq.topic"`,
		`"vhost": "a/b", "name": "mqtt-subscription-pumpqos1", "type": "classic"`:        "(pump at 192.0.2.1)",
		`"vhost": "a/b", "name": "replies", "exclusive": true`:                           "by its name",
		`"vhost": "a/b", "name": "other", "arguments": {"x-single-active-consumer": 1} `: "set_permissions",
	} {
		s := rabbitSurvey{
			queues:   decoded[[]rabbitQueue](`[{` + queue + `}]`),
			bindings: []rabbitBinding{{"a/b", "amq.topic", "mqtt-subscription-pumpqos1", "queue"}},
			consumers: decoded[[]rabbitConsumer](`[{"queue": {"vhost": "a/b", "name": "orders"}, "exclusive": true, "channel_details": []},
				{"queue": {"vhost": "a/b", "name": "mqtt-subscription-pumpqos1"}, "channel_details": {"user": "pump", "peer_host": "192.0.2.1"}}]`),
		}
		if got := fmt.Sprint(planShop(s, inventory{}).notes); !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
			t.Errorf("%s: %q is missing in %s", queue, want, got)
		}
	}
}

func TestLinksAreNoClients(t *testing.T) {
	a := rabbitActivity(rabbitOverview{}, decoded[[]rabbitConnection](`[
		{"name": "h:1 -> r", "user": "u", "client_properties": {"product": "Turnstone", "connection_name": "Link migrate:q"}},
		{"name": "h:2 -> r", "user": "u", "client_properties": {"product": "Turnstone", "connection_name": "Link other"}},
		{"name": "h:1 -> r", "user": "u"}, {"name": "h:3 -> r", "user": "u"}]`), nil, nil)
	if want := []string{"u at h:2", "u at h:3"}; !slices.Equal(a.clients, want) {
		t.Errorf("got %q instead of %q", a.clients, want)
	}
	running := []client.Link{{LinkProgress: client.LinkProgress{State: client.LinkRunning}}}
	for connected, inUse := range map[string]bool{"1": false, "2": true, "": true} {
		if a := mosquittoActivity(map[string]string{sysClients: connected}, running); len(a.clients) > 0 != inUse {
			t.Errorf("%q connected: got %+v", connected, a)
		}
	}
}

func TestQuietPeriodBeginsAgain(t *testing.T) {
	const period = 3
	for name, test := range map[string]struct {
		disturb func(second int, o *observation)
		want    int
	}{
		"never":              {func(int, *observation) {}, 3},
		"an unseen client":   {func(s int, o *observation) { o.published = uint64(min(s, 2)) }, 5},
		"a moved message":    {func(s int, o *observation) { o.moved = uint64(min(s, 1)) }, 4},
		"a failing link":     {func(s int, o *observation) { o.troubles = map[int][]string{2: {"fails"}}[s] }, 6},
		"a late count":       {func(s int, o *observation) { o.backlog = map[int]map[object.Key]depth{3: {{}: {unacked: 1}}}[s] }, 7},
		"a seldom statistic": {func(s int, o *observation) { o.stamp = fmt.Sprint(s / 5) }, 10},
	} {
		isQuiet := (&Migration{QuietPeriod: period * time.Second}).quietly(func(o observation) bool { return o.total() == 0 })
		got := slices.IndexFunc([]int{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10}, func(second int) bool {
			o := observation{at: time.Unix(int64(second), 0)}
			test.disturb(second, &o)
			return isQuiet(o)
		})
		if got != test.want {
			t.Errorf("%s: quiet after %d s instead of %d s", name, got, test.want)
		}
	}
}

func TestErrorsOfAddressesHaveNoPassword(t *testing.T) {
	for _, a := range []Address{
		{URL: "amqp://u:hunter2@h"}, {URL: "http://u:hunter2#@h"}, {URL: "http://u:1/hunter2@h"}, {URL: "http://u:hunter2@h:x"},
		{URL: "http://h", LinkURL: "amqp://u:hunter2@h"}, {URL: "http://u@h"}, {URL: "https://h", CA: "hunter2"},
	} {
		if _, err := RabbitMQ(a); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%+v: got %v", a, err)
		}
	}
}
