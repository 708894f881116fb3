package emqx

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// A client of EMQX is an MQTT session, with its connection if it has one.

// sessions returns the sessions that the query selects.
func (r *request) sessions() (iter.Seq[client.Session], error) {
	if !r.selects("conn_state", "connected") && !r.selects("conn_state", "disconnected") {
		return nil, unsupported("the conn_state", r.query.Get("conn_state"))
	}
	l, err := r.service.Sessions(r.caller, management.Query{VirtualHost: r.vhost})
	return func(yield func(client.Session) bool) {
		for s := range l.Items {
			state := "connected"
			if s.Connection == 0 {
				state = "disconnected"
			}
			if r.selects("clientid", s.ClientID) && r.selects("username", s.User) && r.selects("conn_state", state) &&
				strings.Contains(s.ClientID, r.query.Get("like_clientid")) && strings.Contains(s.User, r.query.Get("like_username")) && !yield(s) {
				return
			}
		}
	}, err
}

func (r *request) clients(sessions iter.Seq[client.Session]) iter.Seq[fields] {
	return management.Map(r.service.Locate(r.Context(), r.caller, sessions), showClient)
}

func showClient(l management.LocatedSession) fields {
	s, c := l.Session, l.Connection
	f := fields{
		"clientid": s.ClientID, "username": s.User, "connected": s.Connection != 0, "is_persistent": s.Persistent, "expiry_interval": s.ExpirySeconds,
		"subscriptions_cnt": len(s.Subscriptions), "mqueue_len": s.Ready, "inflight_cnt": s.Unacked,
	}
	if c.ID == 0 {
		return f
	}
	maps.Copy(f, fields{"node": c.Node, "connected_at": date(c.Since), "keepalive": c.HeartbeatSeconds, "recv_oct": c.ReceivedBytes, "send_oct": c.SentBytes})
	f.addProtocol(c.Protocol)
	if peer, err := netip.ParseAddrPort(c.Peer); err == nil {
		f["ip_address"], f["port"] = peer.Addr().Unmap().String(), peer.Port()
	}
	return f
}

func listClients(r *request, sessions iter.Seq[client.Session]) (any, error) {
	if ofConnection := []string{"ip_address", "node", "proto_ver"}; slices.ContainsFunc(ofConnection, r.query.Has) {
		return pageOf(r, r.clients(sessions), func(f fields) bool {
			return !slices.ContainsFunc(ofConnection, func(name string) bool { return !r.selects(name, fmt.Sprint(f[name])) })
		})
	}
	p, err := pageOf(r, sessions, nil) // only the page needs its connections
	if err != nil {
		return nil, err
	}
	return page[fields]{slices.AppendSeq([]fields{}, r.clients(slices.Values(p.Data))), p.Meta}, nil
}

func aboutClient(err error) error {
	if errcode.CodeOf(err) == errcode.NotFound {
		return errcode.Wrap(errcode.NotFound, err.Error(), errorCode("CLIENTID_NOT_FOUND"))
	}
	return err
}

func getClient(r *request) (any, error) {
	s, err := r.service.Session(r.caller, r.vhost, r.args[0])
	return slices.Collect(r.clients(slices.Values([]client.Session{s})))[0], aboutClient(err)
}

// kick ends the session too, as EMQX does.
func kick(r *request) (any, error) {
	return nil, aboutClient(r.service.EndSession(r.Context(), r.caller, r.vhost, r.args[0]))
}

func kickBulk(r *request) (any, error) {
	var ids []string
	if err := r.decode(management.Administrator, &ids); err != nil {
		return nil, err
	}
	if len(ids) > maxBulk {
		return nil, invalid("there are %d clients, the maximum is %d", len(ids), maxBulk)
	}
	for _, id := range ids {
		if err := r.service.EndSession(r.Context(), r.caller, r.vhost, id); err != nil && errcode.CodeOf(err) != errcode.NotFound {
			return nil, err
		}
	}
	return nil, nil
}

type subscription struct {
	ClientID          string `json:"clientid"`
	Topic             string `json:"topic"`
	QoS               uint8  `json:"qos"`
	NoLocal           uint8  `json:"nl"`
	RetainAsPublished uint8  `json:"rap"`

	group, filter string // the parts of Topic
}

var bit = map[bool]uint8{true: 1}

func subscriptionsOf(s client.Session) []subscription {
	all := []subscription{}
	for _, own := range s.Subscriptions {
		one := subscription{s.ClientID, own.Filter, own.QoS, bit[own.NoLocal], bit[own.RetainAsPublished], "", own.Filter}
		if rest, shared := strings.CutPrefix(own.Filter, sharePrefix); shared {
			if one.group, one.filter, _ = strings.Cut(rest, "/"); strings.HasPrefix(rest, queuePrefix) {
				one.Topic = rest
			}
		}
		all = append(all, one)
	}
	return all
}

func listSubscriptionsOf(r *request) (any, error) {
	s, err := r.service.Session(r.caller, r.vhost, r.args[0])
	return subscriptionsOf(s), aboutClient(err)
}

func listSubscriptions(r *request, sessions iter.Seq[client.Session]) (any, error) {
	all := func(yield func(subscription) bool) {
		for s := range sessions {
			if slices.ContainsFunc(subscriptionsOf(s), func(one subscription) bool { return !yield(one) }) {
				return
			}
		}
	}
	return pageOf(r, all, func(s subscription) bool {
		return (r.selects("topic", s.Topic) || r.selects("topic", s.filter)) && r.selects("share_group", s.group) &&
			r.selects("qos", strconv.Itoa(int(s.QoS))) && (!r.query.Has("match_topic") || topic.Match(s.filter, r.query.Get("match_topic")))
	})
}

// nodes returns the nodes that respond.
func (r *request) nodes() (all []fields, err error) {
	if err := r.caller.Require(management.Monitoring); err != nil {
		return nil, err
	}
	status, err := r.service.ClusterStatus(r.Context(), r.caller)
	for _, n := range status.Nodes {
		all = append(all, fields{"node": n.Name, "node_status": "running", "role": "core", "version": n.Version, "uptime": n.Node.UptimeSeconds * 1000})
	}
	return all, err
}

func listNodes(r *request) (any, error) { return r.nodes() }

func getNode(r *request) (any, error) {
	all, err := r.nodes()
	if i := slices.IndexFunc(all, func(f fields) bool { return f["node"] == r.args[0] }); i >= 0 {
		return all[i], nil
	}
	return nil, cmp.Or(err, missing("running node", r.args[0]))
}
