package auth

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/object"
)

func BenchmarkBans(b *testing.B) {
	for name, target := range map[string]func(i int) object.BanTarget{
		"one shape": func(i int) object.BanTarget { return object.BanTarget{ClientID: fmt.Sprint("c", i)} },
		"blocklist": func(i int) object.BanTarget {
			if i%2 == 0 {
				return object.BanTarget{Network: netip.PrefixFrom(netip.AddrFrom4([4]byte{11 + byte(i>>8), byte(i), 0, 0}), 16+i/2%17).String()}
			}
			return object.BanTarget{Network: netip.PrefixFrom(netip.AddrFrom16([16]byte{0x20, 1, byte(i >> 8), byte(i)}), 32+i/2%33).String()}
		},
	} {
		w := newWorld(b)
		var all []object.Change
		for i := range 20_000 {
			all = append(all, wish(b, object.KindBan, "", "", object.BanSpec{BanTarget: target(i), Expires: time.Now().Add(time.Hour)}))
		}
		w.apply(all...)
		b.Run("Check/"+name, func(b *testing.B) {
			for b.Loop() {
				if err := w.Bans().Check("client-12345", "user", remote); err != nil {
					b.Fatal(err)
				}
			}
		})
		b.Run("CheckNewest/"+name, func(b *testing.B) {
			for b.Loop() {
				if err := w.bans.check(w.Bans().Generation(), "user", Credentials{ClientID: "client-12345", Peer: remote, Connected: true}); err != nil {
					b.Fatal(err)
				}
			}
		})
		b.Run("Expired/"+name, func(b *testing.B) {
			for b.Loop() {
				w.Bans().Expired(time.Now())
			}
		})
	}
}
