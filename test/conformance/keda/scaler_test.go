package keda

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/controllers/resource"
	"github.com/turnstone-mq/turnstone/test/kit/loopback"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// A scaler reads the figure of a trigger, as KEDA's RabbitMQ scaler does (pkg/scalers/rabbitmq_scaler.go).
type scaler func() (float64, error)

// newScaler returns the scaler of a trigger whose Service leads to one node. Auth has the parameters of its TriggerAuthentication.
func newScaler(t *testing.T, metadata, auth map[string]string, n *loopback.Node) scaler {
	host := process.Must(url.Parse(metadata["host"]))
	if want := map[string]int{"amqps": resource.PortAMQPS, "https": resource.PortAdmin}[host.Scheme]; host.Port() != strconv.Itoa(want) {
		t.Fatalf("the Service has no port for %s", host)
	}
	host.User = url.UserPassword(auth["username"], auth["password"])
	trust := &tls.Config{RootCAs: x509.NewCertPool()}
	if auth["tls"] == "enable" {
		trust.RootCAs.AppendCertsFromPEM([]byte(auth["ca"]))
	}
	dial := func(network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(t.Context(), network, n.Address(host.Scheme))
	}
	if host.Scheme == "amqps" {
		return overAMQP(t, host, metadata, amqp.Config{Dial: dial, TLSClientConfig: trust, Vhost: metadata["vhostName"]})
	}
	client := &http.Client{Transport: &http.Transport{
		TLSClientConfig: trust, DialContext: func(_ context.Context, network, address string) (net.Conn, error) { return dial(network, address) },
	}}
	t.Cleanup(client.CloseIdleConnections)
	return overHTTP(t, host, metadata, client)
}

func overAMQP(t *testing.T, host *url.URL, metadata map[string]string, c amqp.Config) scaler {
	if metadata["mode"] != "QueueLength" {
		t.Fatalf("KEDA refuses the mode %q over AMQP", metadata["mode"])
	}
	conn := process.Must(amqp.DialConfig(host.String(), c))
	t.Cleanup(func() { conn.Close() }) //nolint:errcheck // the test is over
	ch := process.Must(conn.Channel())
	return func() (float64, error) {
		q, err := ch.QueueDeclarePassive(metadata["queueName"], false, false, false, false, amqp.Table{})
		return float64(q.Messages), err
	}
}

func overHTTP(t *testing.T, host *url.URL, metadata map[string]string, client *http.Client) scaler {
	address := host.String() + "/api/queues/" + url.QueryEscape(metadata["vhostName"]) + "/" + url.QueryEscape(metadata["queueName"])
	return func() (float64, error) {
		response, err := client.Do(process.Must(http.NewRequestWithContext(t.Context(), http.MethodGet, address, nil)))
		if err != nil {
			return 0, err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return 0, fmt.Errorf("GET %s: %s", response.Request.URL.Path, response.Status)
		}
		var q struct {
			Messages int
			Stats    struct {
				Publish struct{ Rate float64 } `json:"publish_details"`
			} `json:"message_stats"`
		}
		err = json.NewDecoder(response.Body).Decode(&q)
		return map[string]float64{"QueueLength": float64(q.Messages), "MessageRate": q.Stats.Publish.Rate}[metadata["mode"]], err
	}
}
