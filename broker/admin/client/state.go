package client

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
)

// SafeToStop is the answer to GET /v1/safe-to-stop: whether stopping this broker now loses nothing that was promised.
type SafeToStop struct {
	Safe    bool     `json:"safe"`
	Reasons []string `json:"reasons,omitempty"` // why not
	// Draining: clients are kept out, and those that were there have been asked to leave.
	Draining bool `json:"draining"`
	// Connections that are open and authenticated.
	Connections int `json:"connections"`
	// Ending lists the data that end with the process, as transient ones do: transient messages, connections.
	Ending []string `json:"ending,omitempty"`
}

// ConfigState is the answer to GET /v1/config.
type ConfigState struct {
	// Hash identifies the keys in force that need a restart to change.
	Hash string `json:"hash"`
	// Config is the configuration in force, as in the configuration file.
	Config json.RawMessage `json:"config" jsonschema:"type=object"`
	Keys   []ConfigKey     `json:"keys"`
	// Pending are the keys that the file changed and that wait for a restart; Problem is why the file could not be read.
	Pending []string `json:"pending,omitempty"`
	Problem string   `json:"problem,omitempty"` // why the file cannot be used
	// Content is the SHA-256, in hexadecimal digits, of the configuration file that is wholly in force, or of the text that was
	// put ahead of it; empty while there is none, or keys of it wait.
	Content string `json:"content,omitempty"`
	// Abilities are what the broker's program can do that no key shows.
	Abilities []string `json:"abilities,omitempty"`
}

// AbilityRestorePolicies means that the command restore has the flags --if-empty, --if-available, --hold-links and --owner.
const AbilityRestorePolicies = "restore-policies"

// ConfigFile is the body of PUT /v1/config.
type ConfigFile struct {
	// Text is the configuration file as it will be.
	Text string `json:"text"`
}

// Overview is the answer to GET /v1/overview: the contents of a broker in a few numbers.
type Overview struct {
	Version     string `json:"version"`
	Connections int64  `json:"connections"` // authenticated ones
	Queues      int64  `json:"queues"`      // those of MQTT sessions included
	Consumers   int64  `json:"consumers"`   // consumers, connected MQTT sessions included
	Ready       int64  `json:"ready"`       // messages that wait in queues
	Messages    int64  `json:"messages"`    // the same, and those delivered and not settled
	Bytes       int64  `json:"bytes"`       // of the messages
	Sessions    int64  `json:"sessions"`    // of MQTT, connected or not
	// StorageUsed is how many bytes of the disk the data directory takes, StorageSize how many its file system has; zero
	// when that is unknown.
	StorageUsed int64 `json:"storageUsed"`
	StorageSize int64 `json:"storageSize"` // size of the disk; 0 if unknown
}

// Overview returns the broker's contents in a few numbers.
func (c *Client) Overview(ctx context.Context) (Overview, error) {
	return ask[Overview](ctx, c, http.MethodGet, "/v1/overview", nil, nil)
}

// ConfigKey is one key of the configuration, such as "limits.connections".
type ConfigKey struct {
	Name string `json:"name"`
	Live bool   `json:"live"` // takes effect on reload
}

// SafeToStop asks whether the broker may be stopped.
func (c *Client) SafeToStop(ctx context.Context) (SafeToStop, error) {
	return ask[SafeToStop](ctx, c, http.MethodGet, "/v1/safe-to-stop", nil, nil)
}

// Drain keeps clients out and asks those that are there to leave, until Undrain or a restart.
func (c *Client) Drain(ctx context.Context) (SafeToStop, error) {
	return ask[SafeToStop](ctx, c, http.MethodPost, "/v1/drain", nil, struct{}{})
}

// DropLoginCache has all nodes forget the cached answers and keys of their login sources.
func (c *Client) DropLoginCache(ctx context.Context) error {
	_, err := ask[struct{}](ctx, c, http.MethodDelete, "/v1/login-cache", nil, nil)
	return err
}

// Undrain lets clients in again.
func (c *Client) Undrain(ctx context.Context) (SafeToStop, error) {
	return ask[SafeToStop](ctx, c, http.MethodDelete, "/v1/drain", nil, nil)
}

// Metrics asks for the metrics in the text format of Prometheus; with byQueue, for those of each queue.
func (c *Client) Metrics(ctx context.Context, byQueue bool) ([]byte, error) {
	if byQueue {
		return c.text(ctx, "/metrics/queues")
	}
	return c.text(ctx, "/metrics")
}

// Goroutines returns the stacks of the broker's goroutines.
func (c *Client) Goroutines(ctx context.Context) ([]byte, error) {
	return c.text(ctx, "/v1/goroutines")
}

// text asks for an answer that is not JSON.
func (c *Client) text(ctx context.Context, path string) ([]byte, error) {
	resp, err := c.send(ctx, http.MethodGet, path, nil, nil, nil)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		return nil, fmt.Errorf("GET %s: %w", path, err)
	}
	return b, nil
}

// Config asks for the configuration in force.
func (c *Client) Config(ctx context.Context) (ConfigState, error) {
	return ask[ConfigState](ctx, c, http.MethodGet, "/v1/config", nil, nil)
}

// TakeConfig sends a configuration file to the broker before the file itself is there. It returns the configuration in
// force then. The broker refuses a text that changes keys which need a restart, with http.StatusConflict and their names.
func (c *Client) TakeConfig(ctx context.Context, text string) (ConfigState, error) {
	return ask[ConfigState](ctx, c, http.MethodPut, "/v1/config", nil, ConfigFile{Text: text})
}

// Question is the body of POST /v1/authorize: may this user do that.
type Question struct {
	// User is empty for an anonymous client.
	User        string `json:"user"`
	VirtualHost string `json:"vhost,omitempty"`    // "/" when it is empty
	ClientID    string `json:"clientID,omitempty"` // MQTT client id, for rules with %c
	// Action is configure, write or read, of which Target names an exchange or a queue, or publish, subscribe, receive or
	// unsubscribe, for which Target is a topic or filter of MQTT.
	Action string `json:"action" jsonschema:"enum=configure,enum=write,enum=read,enum=publish,enum=subscribe,enum=receive,enum=unsubscribe"`
	// The name of an exchange or queue; for publish, subscribe, receive and unsubscribe a topic or filter of MQTT.
	Target string `json:"target"`
	// Exchange makes Target the routing or binding key that an AMQP client uses with this exchange.
	Exchange string `json:"exchange,omitempty"`
	// Password is a password or a token with which the user first logs in, at Listener or else at the first listener. Without it, a user of
	// a login source is judged by one of its connections to the node.
	Password string `json:"password,omitempty"`
	Listener string `json:"listener,omitempty"` // The scheme or the URL of the listener for that login. The default is the first listener.
}

// Decision is the answer.
type Decision struct {
	Allowed bool `json:"allowed"`
	// Rules are the rules that allow it, in the order in which the broker asks.
	Rules []string `json:"rules,omitempty"`
	// Why it is refused, in the words of the client's error.
	Why string `json:"why,omitempty"`
	// Topic is the topic or filter after topic policies have renamed it.
	Topic string `json:"topic,omitempty"`
	// Login says which login source has admitted the user, and with which roles.
	Login string `json:"login,omitempty"`
	// Notes say what the login sources have seen in the question's password or token, and which roles and scopes give nothing.
	Notes []string `json:"notes,omitempty"`
}

// Authorize asks whether a user may do something.
func (c *Client) Authorize(ctx context.Context, q Question) (Decision, error) {
	return ask[Decision](ctx, c, http.MethodPost, "/v1/authorize", nil, q)
}
