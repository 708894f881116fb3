package page_test

import (
	"fmt"
	"math"
	"net/http"
	"os"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/internal/testkit/web"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// The administrator of testdata/definitions.json. All its users have this password.
const user, password = "admin", "secret"

// declare imports the users and the topology of a small shop.
func declare(broker *process.Process) {
	broker.Helper()
	file := process.Must(os.ReadFile("testdata/definitions.json"))
	if r := web.Call(broker, http.MethodPost, "http://guest:guest@"+broker.Address("http")+"/v1/definitions", string(file)); r.Status != http.StatusOK {
		broker.Fatalf("import definitions: %d", r.Status)
	}
}

// repeat calls fn ten times a second, until the test ends.
func repeat(broker *process.Process, fn func(tick int)) {
	ticker, done := time.NewTicker(100*time.Millisecond), make(chan struct{})
	broker.Cleanup(func() { <-done })
	go func() { // ends with the context of the test
		defer close(done)
		for tick := 0; broker.Context().Err() == nil; tick++ {
			fn(tick)
			<-ticker.C
		}
	}()
}

// startAMQP connects a publisher whose rate varies, consumers, and an idle client for the page to close.
func startAMQP(broker *process.Process) {
	open := func(name string) *amqp.Channel {
		config := amqp.Config{Properties: amqp.Table{"connection_name": name, "product": "amqp091-go"}}
		conn, err := amqp.DialConfig(fmt.Sprintf("amqp://%s:%s@%s/", user, password, broker.Address("amqp")), config)
		process.Check(broker, err)
		broker.Cleanup(func() { conn.Close() }) //nolint:errcheck // the page may have closed it
		return process.Must(conn.Channel())
	}
	open("idle-client")
	for name, queue := range map[string]string{"billing-service": "orders.billing", "warehouse": "orders.shipping"} {
		ch := open(name)
		process.Check(broker, ch.Qos(50, 0, false))
		deliveries := process.Must(ch.Consume(queue, name, false, false, false, false, nil))
		go func() { // ends with the connection
			for d := range deliveries {
				d.Ack(false) //nolint:errcheck // fails only at the end of the test
			}
		}()
	}
	checkout, keys := open("checkout"), []string{"order.created.eu", "order.paid.eu", "order.created.us", "order.paid.us", "order.refunded.eu"}
	repeat(broker, func(tick int) {
		for i := range 6 + int(4*math.Sin(float64(tick)/45)) {
			body := fmt.Appendf(nil, `{"order": %d, "total": 49.90}`, tick*10+i)
			checkout.Publish("orders", keys[i%len(keys)], false, false, amqp.Publishing{ContentType: "application/json", Body: body}) //nolint:errcheck // background traffic
		}
	})
}

// startMQTT connects two publishers, and subscribers with persistent sessions.
func startMQTT(broker *process.Process) {
	wait := func(token paho.Token) {
		if !token.WaitTimeout(process.WaitTimeout) || token.Error() != nil {
			broker.Fatalf("MQTT request did not succeed: %v", token.Error())
		}
	}
	connect := func(id, user string) paho.Client {
		client := paho.NewClient(paho.NewClientOptions().AddBroker("tcp://" + broker.Address("mqtt")).
			SetClientID(id).SetUsername(user).SetPassword(password).SetCleanSession(false).SetAutoReconnect(false))
		wait(client.Connect())
		broker.Cleanup(func() { client.Disconnect(0) })
		return client
	}
	for _, id := range []string{"dashboard", "old-display"} {
		wait(connect(id, user).Subscribe("plant/+/temperature", 1, func(paho.Client, paho.Message) {}))
	}
	sensor, meter := connect("sensor-1", user), connect("meter-1", "meter")
	repeat(broker, func(tick int) {
		meter.Publish("plant/power", 0, false, "230")
		sensor.Publish(fmt.Sprintf("plant/%d/temperature", tick%4+1), 0, true, fmt.Sprintf(`{"celsius": %.1f}`, 21+math.Sin(float64(tick))))
	})
}
