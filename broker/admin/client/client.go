// Package client is the Go client of the broker's admin API, and the types that travel over it beside package object's.
// The operator and the command line use it; it knows HTTP and JSON, and nothing of how a broker works inside.
package client

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// ApplyRequest is the body of POST /v1/apply. Changes may come in any order; the broker sorts them by dependency and
// commits the possible ones as one change of its metadata, or in portions if they are more than 1,000. One change that is refused
// does not hold up the others.
type ApplyRequest struct {
	// The owner making the changes. Objects of another owner are conflicts; empty leaves objects without an owner; * keeps each object's owner and
	// overrides it.
	Owner   string          `json:"owner,omitempty"`
	Changes []object.Change `json:"changes" jsonschema:"maxItems=20000"`
}

// ApplyResponse is the answer to POST /v1/apply.
type ApplyResponse struct {
	Incarnation string          `json:"incarnation"` // identifies the data directory
	Revision    uint64          `json:"revision"`
	Results     []object.Result `json:"results"` // one per change, in the order of the request
}

// Digests is the answer to GET /v1/digest: one digest per kind over the objects of one owner (see object.Digest).
// Incarnation changes when the broker starts with a new data directory.
type Digests struct {
	Incarnation string                 `json:"incarnation"`
	Revision    uint64                 `json:"revision"`
	Kinds       map[object.Kind]Digest `json:"kinds,omitempty"`
	// Buckets are those of one kind, when the request named it; then there are no Kinds.
	Buckets []Digest `json:"buckets,omitempty"`
}

// Digest covers the objects of one owner and kind, or those of one bucket of them (see object.Key.Bucket).
type Digest struct {
	Count  int    `json:"count"`
	Digest string `json:"digest"`
}

// ObjectList is the answer to GET /v1/objects.
type ObjectList struct {
	Incarnation string          `json:"incarnation"`
	Revision    uint64          `json:"revision"`
	Objects     []object.Object `json:"objects"`
}

// Event is one line of GET /v1/watch. A line without an object only has the stream's revision.
type Event struct {
	Revision uint64         `json:"revision"`
	Object   *object.Object `json:"object,omitempty"`
	Deleted  bool           `json:"deleted,omitempty"` // Object is its last state
}

// QueueState is a live queue in GET /v1/queues.
type QueueState struct {
	VirtualHost string           `json:"vhost"`
	Name        string           `json:"name"`
	Spec        object.QueueSpec `json:"spec"`
	Exclusive   bool             `json:"exclusive,omitempty"`
	Owner       string           `json:"owner,omitempty"`
	// Leader is the name of the member that leads the queue, in a cluster.
	Leader string `json:"leader,omitempty"`
	// Policy and OperatorPolicy are the names of those that apply to it.
	Policy         string `json:"policy,omitempty"`
	OperatorPolicy string `json:"operatorPolicy,omitempty"`
	Ready          int    `json:"ready"`
	Unacked        int    `json:"unacked"`
	DeadLetters    int    `json:"deadLetters,omitempty"`  // that wait, because no other queue takes them
	Bytes          int64  `json:"bytes"`                  // of the bodies of ready and unacknowledged messages
	UnackedBytes   int64  `json:"unackedBytes,omitempty"` // the unacknowledged part of Bytes
	Consumers      int    `json:"consumers"`
	Published      uint64 `json:"published"` // messages enqueued since the queue was opened
	Delivered      uint64 `json:"delivered"`
	Settled        uint64 `json:"settled"`
	Fates          Fates  `json:"fates"`
	// Scheduled, Deferred and Retrying count the messages of a work queue that are neither ready nor unacknowledged.
	Scheduled int `json:"scheduled,omitempty"`
	Deferred  int `json:"deferred,omitempty"` // messages that wait until a consumer asks for them
	Retrying  int `json:"retrying,omitempty"` // messages that have come back and wait for their next delivery
	// SubQueueMessages counts the dead letters in its sub-queue.
	SubQueueMessages int `json:"subQueueMessages,omitempty"`
	// StateBytes is the memory of its annotations, its states of groups and the IDs in its duplicate window.
	StateBytes int64 `json:"stateBytes,omitempty"`
}

// Fates count the messages that have left a queue since it was made, each once. A node forgets at a restart those that were only in its memory.
type Fates struct {
	Acknowledged uint64 `json:"acknowledged"` // by a consumer, or delivered without acknowledgement
	Expired      uint64 `json:"expired"`      // deleted at the end of their time to live
	Overflowed   uint64 `json:"overflowed"`   // deleted because the queue was over its limit
	Rejected     uint64 `json:"rejected"`     // deleted after a rejection, or at a delivery limit that the user has set
	Purged       uint64 `json:"purged"`       // purged, discarded or cancelled on request
	PassedOn     uint64 `json:"passedOn"`     // dead-lettered, forwarded or moved to another queue or system
	SetAside     uint64 `json:"setAside"`     // moved to the sub-queue
	Replaced     uint64 `json:"replaced"`     // by a newer message with their key
	Filtered     uint64 `json:"filtered"`     // excluded by a selector, a rule or a permission
	Ended        uint64 `json:"ended"`        // with the connection of their clean session
}

// ConnectionState is a live connection in GET /v1/connections.
type ConnectionState struct {
	ID          uint64    `json:"id"`
	Protocol    string    `json:"protocol"`
	VirtualHost string    `json:"vhost"`
	User        string    `json:"user"`
	ClientID    string    `json:"clientID,omitempty"`
	Peer        string    `json:"peer"`
	TLS         bool      `json:"tls"`
	Since       time.Time `json:"since"`
	Channels    int       `json:"channels,omitempty"`
}

// ImportReport is the answer to POST /v1/definitions: how many objects there are now because of it, and the items that were
// not imported.
type ImportReport struct {
	Created   int       `json:"created"`
	Updated   int       `json:"updated"`
	Unchanged int       `json:"unchanged"`
	Skipped   []Skipped `json:"skipped,omitempty"` // items that were not imported
	// Translated are the items that have another form here with the same meaning.
	Translated []Skipped `json:"translated,omitempty"`
}

// Skipped is something in definitions that was not taken over, or not as it stands there: where it stands, such as queues[3], and why.
type Skipped struct {
	What string `json:"what"` // position in the definitions, such as queues[3]
	Why  string `json:"why"`
	// Advisory means that the import lacks nothing for it, as with an unknown field, which RabbitMQ ignores as well.
	Advisory bool `json:"advisory,omitempty"`
}

// Failures returns the skipped items that are not advisory. With any, the import is incomplete.
func (r ImportReport) Failures() []Skipped {
	return slices.DeleteFunc(slices.Clone(r.Skipped), func(s Skipped) bool { return s.Advisory })
}

// Health is the answer to GET /healthz and /readyz.
type Health struct {
	OK       bool     `json:"ok"`
	Version  string   `json:"version"`
	Problems []string `json:"problems,omitempty"`
	// Waiting, in the answer to /healthz, means that the node has no data that it may use, and waits until a cluster adds it.
	Waiting bool `json:"waiting,omitempty"`
	// Stuck, in the answer to /readyz, means that a component makes no progress. Problems names it.
	Stuck bool `json:"stuck,omitempty"`
}

// Error is the API's answer to a failed request.
type Error struct {
	Status  int    `json:"-"`
	Message string `json:"error"`
	// Stuck is Health.Stuck, in the error of Ready.
	Stuck bool `json:"stuck,omitempty"`
}

func (e *Error) Error() string { return fmt.Sprintf("admin API: %s (HTTP %d)", e.Message, e.Status) }

// HasStatus reports whether an error is or wraps an Error with one of some HTTP status codes.
func HasStatus(err error, statuses ...int) bool {
	answer, ok := errors.AsType[*Error](err)
	return ok && slices.Contains(statuses, answer.Status)
}

// ErrGone: the broker no longer has the revisions since the asked one; list again and watch from there. Of Members: the node was
// removed from its cluster.
var ErrGone = errors.New("revision is too old")

// Client talks to one broker. It is safe for concurrent use.
type Client struct {
	base    *url.URL
	options *Options
	http    *http.Client
}

// Options of New. URL is http://HOST:PORT or https://HOST:PORT. Token is sent in place of user and password, for a proxy
// before the broker that wants one.
type Options struct {
	URL      string
	User     string
	Password string
	Token    string
	TLS      *tls.Config
	// Wrap puts something between the client and its connections, such as a counter; nil is nothing.
	Wrap func(http.RoundTripper) http.RoundTripper
	// Proxy is an HTTP proxy to go through; nil is none.
	Proxy *url.URL
	// Allow is asked about every address before the client connects to it, after names were resolved; nil allows all.
	Allow func(netip.AddrPort) error
}

// A machine that lost its power sends nothing, not even the end of a connection. Requests share one connection of HTTP/2,
// and without pings all of them would wait on it until the kernel gives it up, a quarter of an hour later.
const (
	silence = 10 * time.Second // after which a connection is asked whether it is there
	timeout = 5 * time.Second  // to answer that, and to accept a connection
)

// New returns a client; it does not connect yet.
func New(o Options) (*Client, error) {
	base, err := url.Parse(o.URL)
	if err != nil || base.Host == "" {
		return nil, fmt.Errorf("admin URL %q: want http://HOST:PORT or https://HOST:PORT", o.URL)
	}
	dialer := &net.Dialer{Timeout: timeout}
	if o.Allow != nil {
		dialer.Control = func(_, address string, _ syscall.RawConn) error {
			a, err := netip.ParseAddrPort(address)
			if err != nil {
				return err
			}
			return o.Allow(a)
		}
	}
	direct := &http.Transport{
		TLSClientConfig: o.TLS, ForceAttemptHTTP2: true, MaxIdleConnsPerHost: 4, IdleConnTimeout: 90 * time.Second,
		DialContext: dialer.DialContext, Proxy: http.ProxyURL(o.Proxy),
		HTTP2: &http.HTTP2Config{SendPingTimeout: silence, PingTimeout: timeout},
	}
	var t http.RoundTripper = direct
	if o.Wrap != nil {
		t = o.Wrap(t)
	}
	// The API never redirects: a server that does is another one, and must not get the password.
	stay := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &Client{base: base, options: &o, http: &http.Client{Transport: t, CheckRedirect: stay}}, nil
}

// Close ends idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Apply sends a batch of changes.
func (c *Client) Apply(ctx context.Context, r ApplyRequest) (ApplyResponse, error) {
	return ask[ApplyResponse](ctx, c, http.MethodPost, "/v1/apply", nil, r)
}

// Plan is Apply that changes nothing.
func (c *Client) Plan(ctx context.Context, r ApplyRequest) (ApplyResponse, error) {
	return ask[ApplyResponse](ctx, c, http.MethodPost, "/v1/apply", url.Values{"dryRun": {"true"}}, r)
}

// Digest asks for the digests of an owner's objects.
func (c *Client) Digest(ctx context.Context, owner string) (Digests, error) {
	return ask[Digests](ctx, c, http.MethodGet, "/v1/digest", url.Values{"owner": {owner}}, nil)
}

// BucketDigests asks for the digests of an owner's objects of one kind, by bucket.
func (c *Client) BucketDigests(ctx context.Context, owner string, kind object.Kind) (Digests, error) {
	return ask[Digests](ctx, c, http.MethodGet, "/v1/digest", url.Values{"owner": {owner}, "kind": {string(kind)}}, nil)
}

// ObjectsIn lists an owner's objects of one kind in some buckets.
func (c *Client) ObjectsIn(ctx context.Context, owner string, kind object.Kind, buckets []int) (ObjectList, error) {
	numbers := make([]string, len(buckets))
	for i, b := range buckets {
		numbers[i] = strconv.Itoa(b)
	}
	q := url.Values{"owner": {owner}, "kind": {string(kind)}, "buckets": {strings.Join(numbers, ",")}}
	return ask[ObjectList](ctx, c, http.MethodGet, "/v1/objects", q, nil)
}

// Objects lists objects; an empty owner or kind means all.
func (c *Client) Objects(ctx context.Context, owner string, kind object.Kind) (ObjectList, error) {
	q := Query{Kind: kind}.Values()
	if owner != "" {
		q.Set("owner", owner)
	}
	return ask[ObjectList](ctx, c, http.MethodGet, "/v1/objects", q, nil)
}

// Import brings RabbitMQ's definitions into force, in one virtual host if it is named. With dryRun nothing is changed.
func (c *Client) Import(ctx context.Context, file []byte, vhost string, dryRun bool) (ImportReport, error) {
	return c.ImportWith(ctx, file, ImportOptions{VirtualHost: vhost, DryRun: dryRun})
}

// ImportOptions are the options of ImportWith.
type ImportOptions struct {
	VirtualHost string
	DryRun      bool
	// Discard allows changes of links and rules that lose their waiting messages.
	Discard bool
}

// ImportWith is Import with further options.
func (c *Client) ImportWith(ctx context.Context, file []byte, o ImportOptions) (ImportReport, error) {
	q := Query{VirtualHost: o.VirtualHost}.Values()
	if o.DryRun {
		q.Set("dryRun", "true")
	}
	if o.Discard {
		q.Set("discard", "true")
	}
	return ask[ImportReport](ctx, c, http.MethodPost, "/v1/definitions", q, json.RawMessage(file))
}

// Export asks for the definitions of all virtual hosts, or of one.
func (c *Client) Export(ctx context.Context, vhost string) ([]byte, error) {
	return ask[json.RawMessage](ctx, c, http.MethodGet, "/v1/definitions", Query{VirtualHost: vhost}.Values(), nil)
}

// Queues lists live queues; an empty virtual host means all.
func (c *Client) Queues(ctx context.Context, vhost string) ([]QueueState, error) {
	return ask[[]QueueState](ctx, c, http.MethodGet, "/v1/queues", Query{VirtualHost: vhost}.Values(), nil)
}

// EachQueue calls fn for every live queue, one after the other as they come, so that not all are in memory at once.
func (c *Client) EachQueue(ctx context.Context, vhost string, fn func(QueueState)) error {
	return each(ctx, c, "/v1/queues", Query{VirtualHost: vhost}, func(s QueueState) error {
		fn(s)
		return nil
	})
}

// Connections lists live connections.
func (c *Client) Connections(ctx context.Context) ([]ConnectionState, error) {
	return ask[[]ConnectionState](ctx, c, http.MethodGet, "/v1/connections", nil, nil)
}

// Ready asks whether the broker serves.
func (c *Client) Ready(ctx context.Context) (Health, error) {
	return ask[Health](ctx, c, http.MethodGet, "/readyz", nil, nil)
}

// Alive asks whether the process runs. It needs no login.
func (c *Client) Alive(ctx context.Context) (Health, error) {
	return ask[Health](ctx, c, http.MethodGet, "/healthz", nil, nil)
}

// Watch calls fn for every change of metadata after revision since, until ctx ends, the connection breaks or fn returns
// an error. It returns ErrGone when the broker cannot go back that far.
func (c *Client) Watch(ctx context.Context, since uint64, fn func(Event) error) error {
	return follow(ctx, c, "/v1/watch", url.Values{"since": {strconv.FormatUint(since, 10)}}, "watch "+c.base.Host, fn)
}

// ask sends a request, and returns the decoded response.
func ask[T any](ctx context.Context, c *Client, method, path string, q url.Values, in any) (out T, err error) {
	resp, err := c.send(ctx, method, path, q, in, nil)
	if err != nil {
		return out, err
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(&out); err != nil {
		return out, fmt.Errorf("%s %s: decode response: %w", method, path, err)
	}
	return out, nil
}

// do is ask for a response without content.
func (c *Client) do(ctx context.Context, method, path string, q url.Values, in any) error {
	_, err := ask[struct{}](ctx, c, method, path, q, in)
	return err
}

// follow calls fn for each event of a stream, until either fails. What names the stream in errors.
func follow[T any](ctx context.Context, c *Client, path string, q url.Values, what string, fn func(T) error) error {
	resp, err := c.send(ctx, http.MethodGet, path, q, nil, nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	for d := json.NewDecoder(resp.Body); err == nil; {
		var event T
		if err := d.Decode(&event); err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
		err = fn(event)
	}
	return err
}

// send returns a response with status 200, or the error of any other. Header may be nil.
func (c *Client) send(ctx context.Context, method, path string, q url.Values, in any, header http.Header) (*http.Response, error) {
	var body io.Reader
	switch in := in.(type) {
	case nil:
	case json.RawMessage: // a file of the caller, which the broker explains if it is wrong
		body = bytes.NewReader(in)
	default:
		b, err := json.Marshal(in)
		if err != nil {
			return nil, fmt.Errorf("%s %s: encode request: %w", method, path, err)
		}
		body = bytes.NewReader(b)
	}
	u := *c.base
	u.Path, u.RawQuery = strings.TrimSuffix(u.Path, "/")+path, q.Encode()
	req, err := http.NewRequestWithContext(ctx, method, u.String(), body)
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", method, path, err)
	}
	maps.Copy(req.Header, header)
	if in != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	switch {
	case c.options.Token != "":
		req.Header.Set("Authorization", "Bearer "+c.options.Token)
	case c.options.User != "":
		req.SetBasicAuth(c.options.User, c.options.Password)
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode == http.StatusOK {
		return resp, nil
	}
	if resp.StatusCode == http.StatusServiceUnavailable { // a load balancer may lead the next connection to a node that serves
		defer c.Close()
	}
	defer resp.Body.Close()
	return nil, failure(resp)
}

func failure(resp *http.Response) error {
	if resp.StatusCode == http.StatusGone {
		return ErrGone
	}
	const longest = 64 << 10
	b, err := io.ReadAll(io.LimitReader(resp.Body, longest))
	if err != nil {
		return fmt.Errorf("admin API: HTTP %d: %w", resp.StatusCode, err)
	}
	e := &Error{Status: resp.StatusCode}
	if h := (Health{}); json.Unmarshal(b, &h) == nil { // of /readyz
		e.Message = strings.Join(h.Problems, "; ")
	}
	if json.Unmarshal(b, e) != nil || e.Message == "" {
		e.Message = fmt.Sprintf("HTTP %d without an error message: this is not a Turnstone admin API, or a proxy is in front of it", resp.StatusCode)
	}
	return e
}
