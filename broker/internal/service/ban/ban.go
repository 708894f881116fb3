// Package ban makes the changes of bans that no administrator makes: it bans MQTT clients that reconnect too often, and deletes bans that
// have expired. Package server runs it on every node. The catalogue stores the bans, and package auth enforces them.
package ban

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/audit"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

const (
	// maxWaiting is how many automatic bans wait to be stored. Further ones fail.
	maxWaiting = 1000
	// changeInterval is the time between two rounds of changes. It bounds the work that clients can cause in the catalogue.
	changeInterval = time.Second
)

// A Keeper keeps the bans of a hub. Its methods are safe for concurrent use.
type Keeper struct {
	// Banned counts the automatic bans that were stored, and Failed those that could not be.
	Banned, Failed atomic.Uint64

	hub         *hub.Hub
	logger      *slog.Logger
	actor       audit.Actor
	disconnects tally
	waiting     chan object.BanTarget
}

// New returns a keeper, which changes nothing until Run.
func New(h *hub.Hub, logger *slog.Logger, records *audit.Log) *Keeper {
	return &Keeper{hub: h, logger: logger, actor: audit.Actor{Log: records, Via: "broker"}, waiting: make(chan object.BanTarget, maxWaiting)}
}

// CountDisconnect counts that an authenticated client has ended its connection. It does not block.
//
// Any peer can send any client id. So the count and the ban are for the id together with its user and its address.
func (k *Keeper) CountDisconnect(clientID, user string, peer netip.Addr) {
	c := k.hub.Configuration().Auth.Flapping
	if c.MaxDisconnects == 0 || !peer.IsValid() || catalog.CheckName(clientID) != nil {
		return
	}
	target := object.BanTarget{ClientID: clientID, User: auth.NameInBans(user), Network: peer.String()}
	if !k.disconnects.add(target, c, time.Now()) {
		return
	}
	select {
	case k.waiting <- target:
	default:
		k.Failed.Add(1)
	}
}

// Run changes the bans until ctx ends.
func (k *Keeper) Run(ctx context.Context) {
	for syncs.Sleep(changeInterval, ctx.Done()) {
		if err := errors.Join(k.deleteExpired(ctx), k.banWaiting(ctx)); err != nil && ctx.Err() == nil {
			k.logger.Warn("cannot change the bans", "error", err)
		}
	}
}

func (k *Keeper) deleteExpired(ctx context.Context) error {
	if !k.hub.Node().IsMetadataLeader() {
		return nil
	}
	var changes []object.Change
	for _, name := range k.hub.Authority().Bans().Expired(time.Now()) { // an administrator may extend one meanwhile
		changes = append(changes, object.Change{Object: object.Object{Key: object.Key{Kind: object.KindBan, Name: name}}, Delete: object.DeleteIfExpired})
	}
	_, err := k.apply(ctx, changes)
	return err
}

func (k *Keeper) banWaiting(ctx context.Context) error {
	c := k.hub.Configuration().Auth.Flapping
	var changes []object.Change
	for range len(k.waiting) {
		spec := object.BanSpec{
			BanTarget: <-k.waiting, Automatic: true, Expires: time.Now().Add(c.BanTime()),
			Reason: fmt.Sprintf("more than %d disconnects in %.0f seconds", c.MaxDisconnects, c.Window().Seconds()),
		}
		defer k.disconnects.forget(spec.BanTarget)
		o, err := object.New(object.KindBan, "", spec.Name(), spec)
		if err != nil {
			return err
		}
		changes = append(changes, object.Change{Object: o})
	}
	results, err := k.apply(ctx, changes)
	k.Failed.Add(uint64(len(changes) - len(results)))
	for _, r := range results {
		switch r.Outcome {
		case object.Conflict: // another node or an administrator has banned the client
		case object.Refused:
			k.Failed.Add(1)
			err = errors.New(r.Message)
		default:
			k.Banned.Add(1)
			k.actor.AutomaticBan(r.Name, c.BanTime())
			k.logger.Warn("client is banned because it reconnects too often", "ban", r.Name, "for", c.BanTime())
		}
	}
	return err
}

func (k *Keeper) apply(ctx context.Context, changes []object.Change) ([]object.Result, error) {
	if len(changes) == 0 {
		return nil, nil
	}
	return k.hub.Apply(ctx, catalog.Anyone, changes, hub.ApplyOptions{})
}
