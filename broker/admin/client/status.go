package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// Status is the answer to GET /v1/status: the broker, or the part of it that the user may see.
type Status struct {
	Version     string    `json:"version"`
	Name        string    `json:"name"`                // of the node
	Clustered   bool      `json:"clustered,omitempty"` // the node is a member of a cluster
	Time        time.Time `json:"time"`
	MemoryAlarm bool      `json:"memoryAlarm"`
	DiskAlarm   bool      `json:"diskAlarm"`
	Totals      Totals    `json:"totals"`
	Rates       Rates     `json:"rates"`              // without the tag monitoring only received, delivered and acknowledged, of the user's queues
	Counters    *Counters `json:"counters,omitempty"` // needs the tag monitoring
	Node        *Node     `json:"node,omitempty"`     // needs the tag monitoring
}

// A Backlog is the messages that one queue or MQTT session keeps, beside their share of the disk or the memory.
type Backlog struct {
	VirtualHost string  `json:"vhost"`
	Queue       string  `json:"queue"`
	Bytes       int64   `json:"bytes"`
	Fill        float64 `json:"fill"` // the used part of its share, from 0 to 1
	Full        bool    `json:"full"` // its publishers wait
	// Consumer is the node's consumer with the most unacknowledged messages; empty if the node has no consumer of the queue.
	Consumer string `json:"consumer,omitempty"`
}

// Totals are the contents of a broker or of a virtual host.
type Totals struct {
	Connections int64 `json:"connections"`
	Channels    int64 `json:"channels"`
	Exchanges   int64 `json:"exchanges"`
	Queues      int64 `json:"queues"`    // those of MQTT sessions included
	Consumers   int64 `json:"consumers"` // connected MQTT sessions included
	Sessions    int64 `json:"sessions"`
	Retained    int64 `json:"retained"`
	Delayed     int64 `json:"delayed"`
	Ready       int64 `json:"ready"`
	Unacked     int64 `json:"unacked"`
	DeadLetters int64 `json:"deadLetters"` // that wait, because no queue takes them
	Bytes       int64 `json:"bytes"`       // of ready messages
}

// Counts has a number for each kind of event in a broker.
type Counts[N uint64 | float64] struct {
	Received           N `json:"received"`          // messages from publishers
	ReceivedToConfirm  N `json:"receivedToConfirm"` // of those: with a request for a confirmation
	Confirmed          N `json:"confirmed"`
	Routed             N `json:"routed"`             // once for each queue that a message went to
	UnroutableDropped  N `json:"unroutableDropped"`  // went to no queue
	UnroutableReturned N `json:"unroutableReturned"` // went to no queue, and back to the publisher
	Delivered          N `json:"delivered"`          // to consumers, without gets
	DeliveredManualAck N `json:"deliveredManualAck"`
	DeliveredAutoAck   N `json:"deliveredAutoAck"`
	GetManualAck       N `json:"getManualAck"`
	GetAutoAck         N `json:"getAutoAck"`
	GetEmpty           N `json:"getEmpty"`
	Redelivered        N `json:"redelivered"`
	Acknowledged       N `json:"acknowledged"`
	DeadLettered       N `json:"deadLettered"`
	ConnectionsOpened  N `json:"connectionsOpened"`
	ConnectionsClosed  N `json:"connectionsClosed"`
	ChannelsOpened     N `json:"channelsOpened"`
	ChannelsClosed     N `json:"channelsClosed"`
	QueuesDeclared     N `json:"queuesDeclared"`
	QueuesCreated      N `json:"queuesCreated"`
	QueuesDeleted      N `json:"queuesDeleted"`
}

// Counters are events since the start of the broker.
type Counters = Counts[uint64]

// Rates are events per second between the last two samples.
type Rates = Counts[float64]

// Node is the process of a broker and its resources. Sizes are bytes, and zero when they are unknown.
type Node struct {
	Started            time.Time  `json:"started"`
	UptimeSeconds      int64      `json:"uptimeSeconds"`
	PID                int        `json:"pid"`
	Processors         int        `json:"processors"`
	Goroutines         int        `json:"goroutines"`
	Memory             int64      `json:"memory"`               // resident, without mapped files such as the program
	MemoryLimit        int64      `json:"memoryLimit"`          // of the container, or else of the machine
	MessageMemory      int64      `json:"messageMemory"`        // of transient messages
	MessageMemoryLimit int64      `json:"messageMemoryLimit"`   // beyond which the memory alarm blocks publishers
	BudgetUsed         int64      `json:"budgetUsed,omitempty"` // of the memory budget
	Budget             int64      `json:"budget,omitempty"`     // the memory that clients may cause
	DiskUsed           int64      `json:"diskUsed"`             // by the data directory
	DiskFree           int64      `json:"diskFree"`
	DiskSize           int64      `json:"diskSize"`
	Files              int64      `json:"files"` // open file descriptors
	FileLimit          int64      `json:"fileLimit"`
	Sockets            int64      `json:"sockets"`
	SocketLimit        int64      `json:"socketLimit"`
	Listeners          []Listener `json:"listeners,omitempty"`
	Problems           []string   `json:"problems,omitempty"` // why the broker does not serve
	// Backlogs are up to 20 backlogs that have used up half of their shares, the fullest first.
	Backlogs []Backlog `json:"backlogs,omitempty"`
}

// A Listener is an address at which the broker accepts connections.
type Listener struct {
	Scheme  string `json:"scheme"`
	Address string `json:"address"`
}

// History is the answer to GET /v1/history.
type History struct {
	IntervalSeconds int      `json:"intervalSeconds"`
	Samples         []Sample `json:"samples"` // the oldest first
}

// A Sample is the totals of a broker at one time, with the rates per second since the sample before.
type Sample struct {
	Time         time.Time `json:"time"`
	Ready        int64     `json:"ready"`
	Unacked      int64     `json:"unacked"`
	Connections  int64     `json:"connections"`
	Memory       int64     `json:"memory"` // resident bytes, without mapped files such as the program
	Received     float64   `json:"received"`
	Confirmed    float64   `json:"confirmed"`
	Unroutable   float64   `json:"unroutable"`
	Delivered    float64   `json:"delivered"` // gets included
	Redelivered  float64   `json:"redelivered"`
	Acknowledged float64   `json:"acknowledged"`
}

// Credentials is the body of POST /v1/login.
type Credentials struct {
	User     string `json:"user"`
	Password string `json:"password"`
}

// Identity is the answer to GET and POST /v1/login: the user of the request.
type Identity struct {
	User    string    `json:"user"`
	Tags    []string  `json:"tags"`
	Expires time.Time `json:"expires,omitzero"` // the latest end of the login; absent without a cookie
}

// Status returns the totals, rates and resources of the broker.
func (c *Client) Status(ctx context.Context) (Status, error) {
	return ask[Status](ctx, c, http.MethodGet, "/v1/status", nil, nil)
}

// History returns the samples of the last period; with zero, all that the broker has.
func (c *Client) History(ctx context.Context, period time.Duration) (History, error) {
	return ask[History](ctx, c, http.MethodGet, "/v1/history", url.Values{"seconds": {strconv.Itoa(int(period.Seconds()))}}, nil)
}

// Identity returns the user as whom the broker knows the client.
func (c *Client) Identity(ctx context.Context) (Identity, error) {
	return ask[Identity](ctx, c, http.MethodGet, "/v1/login", nil, nil)
}
