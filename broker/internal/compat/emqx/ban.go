package emqx

import (
	"iter"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func targetOf(as, who string) (t object.BanTarget, err error) {
	switch as {
	case "clientid":
		t.ClientID = who
	case "username":
		t.User = who
	case "peerhost", "peerhost_net":
		t.Network = who
	default:
		err = invalid("Turnstone does not support bans as %.60q: it has clientid, username, peerhost and peerhost_net", as)
	}
	return t, err
}

// showBan returns nil for a ban that has ended, or that has several fields, which EMQX cannot express.
func showBan(e entry[object.BanSpec]) fields {
	b, f := e.spec, fields{"reason": e.spec.Reason, "until": "infinity"}
	switch network, _ := object.ParseNetwork(b.Network); {
	case b.Expired(time.Now()) || bit[b.ClientID != ""]+bit[b.User != ""]+bit[b.Network != ""] != 1:
		return nil
	case b.ClientID != "":
		f["as"], f["who"] = "clientid", b.ClientID
	case b.User != "":
		f["as"], f["who"] = "username", b.User
	case network.IsSingleIP():
		f["as"], f["who"] = "peerhost", network.Addr()
	default:
		f["as"], f["who"] = "peerhost_net", network
	}
	if !b.Expires.IsZero() {
		f["until"] = date(b.Expires)
	}
	return f
}

func isShown(f fields) bool { return f != nil }

func listBans(r *request, all iter.Seq[entry[object.BanSpec]]) (any, error) {
	return pageOf(r, management.Map(all, showBan), isShown)
}

func createBan(r *request) (any, error) {
	var in struct {
		As, Who, Reason string
		Until           moment
		// The audit log has the true ones.
		By string
		At moment
	}
	if err := r.decode(management.Administrator, &in); err != nil {
		return nil, err
	}
	target, err := targetOf(in.As, in.Who)
	if err != nil {
		return nil, err
	}
	e, err := load[object.BanSpec](r, object.KindBan, target.Name())
	if err == nil && showBan(e) != nil {
		return nil, exists("ban", e.Name)
	}
	if e.spec = (object.BanSpec{BanTarget: target, Reason: in.Reason, Expires: in.Until.Time}); e.spec.Expired(time.Now()) {
		return nil, invalid("until is in the past")
	}
	return showBan(e), r.apply(e.put())
}

func deleteBan(r *request) (any, error) {
	target, err := targetOf(r.args[0], r.args[1])
	if err != nil {
		return nil, err
	}
	return nil, r.remove(object.KindBan, target.Name())
}

func clearBans(r *request) (any, error) { return nil, r.removeAll(object.KindBan) }
