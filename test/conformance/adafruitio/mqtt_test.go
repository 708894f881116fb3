package adafruitio_test

import (
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

func formats(s *site) {
	python, circuitPython, arduino, inJSON := s.connect("~/feeds/temp"), s.connect("~/f/temp"), s.connect("~/f/Temp/csv"), s.connect("~/feeds/temp/json")
	for _, c := range []struct{ topic, payload, value, csv string }{
		{"feeds/temp", "21.50", "21.50", "21.50,,,"},
		{"f/temp", "", "", ",,,"},
		{"f/Temp/csv", `"22",0.000000,0.000000,0.00`, "22", "22,,,"},
		{"f/temp/csv", `"a,b",40.726190,-74.005334,6.00`, "a,b", `"a,b",40.72619,-74.005334,6`},
		{"f/temp/csv", `"{"on":""}",0,0,0`, `{"on":""}`, `"{""on"":""""}",,,`},
		{"f/temp/csv", `"say ""hi""",,,`, `say "hi"`, `"say ""hi""",,,`},
		{"feeds/default.temp/csv", "7,1,2", "7", "7,1,2,"},
		{"feeds/temp/json", `{"value": 1.10, "lat": "3", "lon": 4, "ele": null}`, "1.10", "1.10,3,4,"},
		{"feeds/temp", `{"value": {"a": [1, 2]}}`, `{"a":[1,2]}`, `"{""a"":[1,2]}",,,`},
		{"feeds/temp", `{"other": 1}`, `{"other": 1}`, `"{""other"": 1}",,,`},
	} {
		python.publish("~/"+c.topic, c.payload)
		python.expect("~/feeds/temp=" + c.value)
		circuitPython.expect("~/f/temp=" + c.value)
		arduino.expect("~/f/Temp/csv=" + c.csv)
		inJSON.expect(fmt.Sprintf(`~/feeds/temp/json={"id":"…","value":%q,"feed_id":…,"feed_key":"temp","created_at":…}`, c.value))
		s.ask("GET feeds/temp/data/last", "").ok(fmt.Sprintf(`{"value": %q}`, c.value))
	}
	s.ask("POST feeds/temp/data", `{"value": "by HTTP"}`).ok("{}")
	circuitPython.expect("~/f/temp=by HTTP")
}

func wildcards(s *site) {
	plus, hash, below, all := s.connect("~/f/+"), s.connect("~/f/#"), s.connect("~/feeds/+/+"), s.connect("~/#")
	for _, value := range []string{"1", "2"} { // the second shows that the first has caused no more messages
		plus.publish("~/feeds/a", value)
		plus.expect("~/f/a=" + value)
		hash.expect("~/f/a="+value, "~/f/a/json={…}", "~/f/a/csv="+value+",,,")
		below.expect("~/feeds/a/json={…}", "~/feeds/a/csv="+value+",,,")
		all.expect("~/feeds/a="+value, "~/feeds/a/json={…}", "~/feeds/a/csv="+value+",,,")
		plus.publish("~/plain", value)
		all.expect("~/plain=" + value)
	}
	ordinary := s.connect("~/+/a/csv")
	plus.publish("~/plain/a/csv", "as it is")
	ordinary.expect("~/plain/a/csv=as it is")

	hash.subscribe("~/feeds/a/csv")
	hash.wait(hash.client.Unsubscribe(s.own("~/f/#")))
	plus.publish("~/f/a", "3")
	plus.publish("~/f/a", "4")
	hash.expect("~/feeds/a/csv=3,,,", "~/feeds/a/csv=4,,,")
}

func lastValues(s *site) {
	bystander := s.connect("~/feeds/lamp")
	bystander.publish("~/feeds/lamp/get", "") // there is no value yet
	bystander.wait(bystander.client.Publish(s.own("~/feeds/lamp"), 1, true, "ON"))
	bystander.expect("~/feeds/lamp=ON")
	python, arduino, deaf := s.connect("~/feeds/lamp"), s.connect("~/f/lamp/csv"), s.connect("~/feeds/Other_Feed")
	python.publish("~/feeds/lamp/get", "")
	arduino.publish("~/f/lamp/csv/get", "\x00")
	deaf.publish("~/feeds/lamp/get", "")
	deaf.publish("~/feeds/other-feed", "1")
	deaf.publish("~/feeds/lamp", "OFF")
	python.expect("~/feeds/lamp=ON", "~/feeds/lamp=OFF")
	arduino.expect("~/f/lamp/csv=ON,,,", "~/f/lamp/csv=OFF,,,")
	bystander.expect("~/feeds/lamp=OFF")
	deaf.expect("~/feeds/Other_Feed=1")
}

func groupTopics(s *site) {
	python, arduino, member := s.connect("~/groups/shed"), s.connect("~/g/shed/csv"), s.connect("~/f/shed.temp/csv")
	python.publish("~/g/shed", `{"feeds": {"temp": 21, "shed.door": "open"}, "location": {"lat": 1.5, "lon": 2, "ele": 3}}`)
	python.expect(`~/groups/shed={"feeds":{"door":"open","temp":"21"},"location":{"lat":1.5,"lon":2,"ele":3}}`)
	arduino.expect("~/g/shed/csv=door,open\ntemp,21\nlocation,1.5,2,3\n")
	member.expect("~/f/shed.temp/csv=21,1.5,2,3")

	arduino.publish("~/g/shed/csv", "temp,22\nwind,3\n")
	python.expect(`~/groups/shed={"feeds":{"temp":"22","wind":"3"}}`)
	member.publish("~/feeds/shed.door", "shut")
	python.expect(`~/groups/shed={"feeds":{"door":"shut"}}`)

	late := s.connect("~/g/shed/json", "~/errors")
	late.publish("~/g/shed", `{"feeds": {"temp": 99, "no/key": 1}}`)
	late.publish("~/g/shed/get", "")
	late.expect("~/errors=…no/key…", `~/g/shed/json={"feeds":{"door":"shut","temp":"22","wind":"3"}}`)
}

func timeTopics(s *site) {
	seconds, millis, iso := s.connect("time/seconds"), s.connect("time/millis"), s.connect("time/ISO-8601")
	number := func(b *board) int64 {
		_, text, _ := strings.Cut(b.next(), "=")
		return process.Must(strconv.ParseInt(text, 10, 64))
	}
	first, second := number(seconds), number(seconds)
	if first >= second {
		s.Errorf("second %d is followed by %d", first, second) // as if several nodes told the time
	}
	written := process.Must(time.Parse(time.RFC3339, strings.TrimPrefix(iso.next(), "time/ISO-8601=")))
	for _, t := range []time.Time{time.Unix(first, 0), time.UnixMilli(number(millis)), written} {
		if time.Since(t).Abs() > time.Minute {
			s.Errorf("the time is told as %v", t)
		}
	}
}

func errorTopics(s *site) {
	b := s.connect("~/errors", "~/f/a")
	for topic, c := range map[string]struct{ payload, why string }{
		"~/f/a/xml":  {"1", "not a valid topic"},
		"~/f/a$":     {"1", "a key must have"},
		"~/f/a/csv":  {"1,north,2,3", "lat must be a number"},
		"~/f/a":      {"\xff", "UTF-8"},
		"~/feeds/a":  {strings.Repeat("x", 101<<10), "larger than the limit"},
		"~/g/a":      {"1", "must be JSON"},
		"~/throttle": {"1", "the broker alone"},
		"time/hours": {"1", "not authorized"},
	} {
		b.publish(topic, c.payload)
		b.expect("~/errors=… 127.0.0.1… PUBLISH " + topic + " rejected, …" + c.why + "…")
	}
	largest := strings.Repeat("\x01", 100<<10) // its JSON is six times as long
	b.publish("~/f/a", largest)
	if b.next() != s.own("~/f/a=")+largest {
		s.Error("the largest value has not come back")
	}
	b.subscribe("~/g/+")
	for _, group := range []string{"b", "c", "d"} {
		s.ask("POST groups", "name="+group).has(http.StatusCreated, "{}")
		s.ask("POST groups/"+group+"/add", "feed_key=a").ok("{}")
	}
	b.publish("~/f/a", largest)
	b.expect("~/errors=…the messages about the points…")
}

func isolation(s *site) {
	b := s.connectWith(s.options().SetClientID("sketch"))
	b.subscribe("~/errors")
	other := s.connectWith(s.options().SetUsername("errors").SetClientID("sketch"))
	for _, filter := range []string{"errors/feeds/secret", "errors/#", "+/feeds/+", "#", "$share/g/errors/f/+", "$SYS/#"} {
		if b.subscribe(filter) {
			s.Errorf("%s is granted", filter)
		}
		b.expect("~/errors=~:sketch … SUBSCRIBE " + filter + " rejected, …not authorized…")
	}
	other.publish("errors/feeds/secret", "mine")
	b.publish("errors/feeds/secret", "forged")
	b.publish("errors/f/secret/get", "")
	b.expect("~/errors=…not authorized…", "~/errors=…not authorized…")
	s.ask("GET /api/v2/errors/feeds/secret/data", "").ok(`[{"value": "mine"}]`) // all users have one key
	s.ask("GET feeds", "").ok("[]")

	r := process.Must(http.NewRequestWithContext(s.Context(), http.MethodGet, "http://"+s.address("iot")+"/api/v2/errors/feeds", nil))
	s.send(http.DefaultTransport, r).fails(http.StatusUnauthorized, "")
	r.SetBasicAuth(s.user, key)
	s.send(http.DefaultTransport, r).fails(http.StatusForbidden, "not authorized")
	r.Header.Set("X-AIO-Key", "wrong")
	s.send(http.DefaultTransport, r).fails(http.StatusUnauthorized, "")
	if t := paho.NewClient(s.options().SetProtocolVersion(4).SetPassword("wrong")).Connect(); t.Wait() && t.Error() == nil {
		s.Error("a wrong key is admitted")
	}
}

// The user may send one value in 100 seconds.
func throttle(s *site) {
	const text = "~ data rate limit reached, 100 seconds until throttle released"
	b := s.connect("~/throttle")
	for range 3 {
		b.wait(b.client.Publish(s.own("~/f/a"), 0, false, "1"))
	}
	b.expect("~/throttle="+text, "~/throttle="+text)
	s.turn.Add(-1) // the same node, since others learn of the use a moment later
	s.ask("POST feeds/a/data", "value=2").fails(http.StatusTooManyRequests, text)
	s.ask("GET feeds/a/data", "").ok(`[{"value": "1"}]`)
}

func rules(s *site) {
	rule := func(name, sql, topic, payload string) object.Change {
		return change(object.KindRule, "/", name, object.RuleSpec{
			User: root, SQL: s.own(sql), MaxHops: 3, Actions: []object.RuleAction{{Republish: &object.RuleRepublish{Topic: s.own(topic), Payload: payload}}},
		})
	}
	binding := object.BindingSpec{Source: "amq.topic", DestinationType: object.DestinationQueue, Destination: "values", RoutingKey: s.own("~.feeds.*")}
	s.apply(change(object.KindQueue, "/", "values", object.QueueSpec{Durable: true}), change(object.KindBinding, "/", binding.Name(), binding),
		rule("will", `SELECT payload FROM "~/status"`, "~/feeds/status", "${payload}"),
		rule("loop", `SELECT payload.value AS v FROM "~/feeds/loop"`, "~/f/loop", "${v}+"))
	conn := process.Must(amqp.Dial("amqp://" + root + ":" + key + "@" + s.address("amqp")))
	defer conn.Close() //nolint:errcheck // the test has all deliveries
	deliveries := process.Must(process.Must(conn.Channel()).Consume("values", "", true, false, false, false, nil))
	expect := func(feed, value string) {
		s.Helper()
		if d := process.Receive(s, "a delivery", deliveries); d.RoutingKey != s.own("~.feeds."+feed) || !fits(string(d.Body), `{…"value":"`+value+`"…}`) {
			s.Fatalf("got %s %s, want %s of %s", d.RoutingKey, d.Body, value, feed)
		}
	}
	b := s.connect("~/f/#")
	b.publish("~/f/a/csv", "1,2,3,4")
	expect("a", "1")
	b.publish("~/g/shed", `{"feeds": {"a": 2}}`)
	expect("shed/a", "2")
	s.ask("POST feeds/a/data", "value=3").ok("{}")
	expect("a", "3")

	var socket net.Conn
	s.connectWith(s.options().SetWill(s.own("~/status"), "gone", 1, false).SetCustomOpenConnectionFn(func(to *url.URL, _ paho.ClientOptions) (_ net.Conn, err error) {
		socket, err = new(net.Dialer).DialContext(s.Context(), "tcp", to.Host)
		return socket, err
	}))
	process.Check(s, socket.Close())
	expect("status", "gone")

	b.publish("~/f/loop", "0")
	admin := s.admin()
	process.Patience.Until(s, "the loop has ended", func() bool {
		all := process.Must(admin.Rules(s.Context(), client.Query{Name: "loop"}))
		return len(all) == 1 && all[0].Looped == 1
	})
	s.ask("GET feeds/loop/data", "").ok(`[{"value": "0+++"}, {"value": "0++"}, {"value": "0+"}, {"value": "0"}]`)
}

// failover kills a node while values are on their way. Each value that is stored must reach a session, and each acknowledged one be stored.
func failover(s *site) {
	const feeds, rounds = 6, 10
	session := func() *board { return s.connectWith(s.options().SetClientID("keeper").SetCleanSession(false)) }
	keeper := session()
	keeper.subscribe("~/feeds/+")
	keeper.client.Disconnect(100)

	b := s.connect()
	victim := s.cluster.Nodes[int(s.turn.Load())%len(s.cluster.Nodes)] // the publisher's
	tokens := make(map[string]paho.Token)
	for i := range feeds * rounds {
		topic, value := fmt.Sprintf("%s/feeds/f%d", s.user, i%feeds), strconv.Itoa(i)
		if tokens[topic+"="+value] = b.client.Publish(topic, 1, false, value); i == feeds*rounds/2 {
			b.wait(tokens[topic+"="+value])
		}
	}
	victim.Kill()

	var stored []string
	for i := range feeds {
		var page client.FleetPage[client.Point]
		name := fmt.Sprintf("%s/feeds/f%d", s.user, i)
		process.Patience.Until(s, "the cluster serves again", func() bool {
			var err error
			page, err = s.admin().Points(s.Context(), client.SeriesKey{Name: name}, client.PointQuery{})
			return err == nil
		})
		for _, p := range page.Items {
			stored = append(stored, name+"="+p.Value)
		}
	}
	for message, t := range tokens {
		if t.WaitTimeout(process.WaitTimeout) && t.Error() == nil && !slices.Contains(stored, message) {
			s.Errorf("%s was acknowledged, and is not stored", message)
		}
	}
	for keeper = session(); len(stored) > 0; {
		got := keeper.next()
		if tokens[got] == nil {
			s.Fatalf("%s was never sent", got)
		}
		stored = slices.DeleteFunc(stored, func(message string) bool { return message == got })
	}
}
