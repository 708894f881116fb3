package catalog

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"github.com/turnstone-mq/turnstone/broker/object"
)

const (
	// maxBans is how many bans a broker may have. Clients cause automatic bans, so those end at half of it.
	maxBans           = 20_000
	maxBanReasonBytes = 512
)

func checkBan(s *object.BanSpec) error {
	if s.BanTarget == (object.BanTarget{}) {
		return errors.New("a ban needs clientID, user or network")
	}
	if err := CheckName(s.ClientID); err != nil && s.ClientID != "" {
		return fmt.Errorf("clientID %w", err)
	}
	if err := CheckName(s.User); err != nil && s.User != "" {
		return fmt.Errorf("user %w", err)
	}
	if s.Network != "" {
		network, err := object.ParseNetwork(s.Network)
		if err != nil {
			return fmt.Errorf("network: %w", err)
		}
		s.Network = network.String()
	}
	if len(s.Reason) > maxBanReasonBytes {
		return fmt.Errorf("reason is %d bytes long, the maximum is %d", len(s.Reason), maxBanReasonBytes)
	}
	s.Expires = s.Expires.UTC()
	if _, err := s.Expires.MarshalJSON(); err != nil {
		return errors.New("expires is out of range: leave it out for a ban without an end")
	}
	return nil
}

// admitBan returns why a valid ban cannot be stored now.
func (d *Draft) admitBan(o *object.Object) error {
	bans := d.count(object.KindBan)
	switch s, before, now := Stored[object.BanSpec](o), d.get(o.Key), d.with.Now(); {
	case s.Expired(now):
		return fmt.Errorf("expires is in the past: choose a time after %s, or leave it out", now.UTC().Format(time.RFC3339))
	case before == nil && (bans >= maxBans || s.Automatic && bans >= maxBans/2):
		return fmt.Errorf("the broker has %d bans and takes no more of this kind: delete some, or ban a network or a user instead", bans)
	}
	return nil
}

// keepsBan reports whether an object is a ban in force that an automatic ban would change. Each node asks for the bans of the clients that
// it counts, and does not know what other nodes and administrators have done meanwhile.
func (d *Draft) keepsBan(before, wanted *object.Object) bool {
	return wanted.Kind == object.KindBan && Stored[object.BanSpec](wanted).Automatic &&
		!Stored[object.BanSpec](before).Expired(d.with.Now()) && !bytes.Equal(before.Spec, wanted.Spec)
}

// banInForce returns the conflict with a ban that is kept.
func banInForce(before *object.Object, wanted object.Object) object.Result {
	return object.Result{
		Key: before.Key, Outcome: object.Conflict, Reason: object.ReasonDiffers, Revision: before.Revision, Differences: differences(before, wanted),
		Message: "an automatic ban does not replace a ban in force: leave out automatic",
	}
}
