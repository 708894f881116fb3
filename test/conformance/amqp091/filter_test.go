package amqp091_test

import (
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestBindingFilters: filters select messages, an action makes a changed copy, and both outlast a restart.
func TestBindingFilters(t *testing.T) {
	p := start(t)
	_, ch := p.channel()
	check(t, ch.ExchangeDeclare("orders", "fanout", true, false, false, false, amqp.Table{"alternate-exchange": "amq.fanout"}))
	check(t, ch.QueueBind(declare(t, ch, "rest", true, nil), "", "amq.fanout", false, nil))
	declare(t, ch, "red", true, nil)
	for _, arguments := range []amqp.Table{
		{"x-filter-jms-selector": "color = 'red'"},
		{"x-filter-equals": amqp.Table{"user.color": "red", "sys.CorrelationId": "c"}},
		{
			"x-filter-sql": "Count / @two = 2.5", "x-filter-parameters": amqp.Table{"two": amqp.Table{"double": 2.0}}, "x-rule-name": "double",
			"x-action-sql": "SET count = count * 2; REMOVE color; SET sys.CorrelationId = 'd'; SET sys.TimeToLive = '1:00:00'",
		},
	} {
		check(t, ch.QueueBind("red", "", "orders", false, arguments))
	}
	for _, queue := range []string{"red", declare(t, ch, "transient", false, nil)} {
		_, ch := p.channel()
		if err := ch.QueueBind(queue, "", "orders", false, amqp.Table{"x-filter-sql": "color = "}); err == nil || !strings.Contains(err.Error(), "position 9") {
			t.Errorf("an invalid filter for %s: %v", queue, err)
		}
	}

	p.restart()
	_, ch = p.channel()
	check(t, ch.Confirm(false))
	publish(t, ch, "orders", "", amqp.Publishing{Headers: amqp.Table{"color": "red", "count": int32(5)}, CorrelationId: "c", Type: "order", Body: []byte("first")})
	publish(t, ch, "orders", "", amqp.Publishing{Headers: amqp.Table{"color": "blue"}, Body: []byte("second")})
	d := get(t, ch, "red")
	if len(d.Headers) != 2 || d.Headers["count"] != int32(10) || d.Headers["RuleName"] != "double" || d.CorrelationId != "d" || d.Expiration != "3600000" || d.Type != "order" {
		t.Errorf("the copy is %+v", d)
	}
	if d := get(t, ch, "red"); len(d.Headers) != 2 || d.Headers["count"] != int32(5) || string(d.Body) != "first" {
		t.Errorf("the original is %+v", d)
	}
	if _, more, _ := ch.Get("red", true); more || string(get(t, ch, "rest").Body) != "second" {
		t.Errorf("further messages: %t", more)
	}
}
