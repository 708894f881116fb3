package auth

import (
	"context"
	"encoding/json"
	"errors"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/object"
)

func TestHoldEndsOnlyWithItsOwnRelease(t *testing.T) {
	w := newWorld(t)
	w.Hold(object.LoginHold{Broker: "uid", Generation: 3, Incarnation: "data"})
	declared := wish(t, object.KindUser, "", "shop", object.UserSpec{Password: "secret"})
	declared.Ref = "shop/shop"
	w.apply(declared)
	w.user("operator", "secret")
	release := func(h object.LoginHold) {
		value, err := json.Marshal(h)
		if err != nil {
			t.Fatal(err)
		}
		w.apply(wish(t, object.KindGlobalParameter, "", object.LoginRelease, object.GlobalParameterSpec{Value: value}))
	}
	expect := func(want error) {
		t.Helper()
		w.mustLogin(Credentials{User: "operator", Password: "secret"})
		_, ofUser := w.login(Credentials{User: "shop", Password: "secret"})
		_, ofDevice := w.AuthenticateDevice(t.Context(), Credentials{}, func(context.Context) (Device, error) { return Device{Name: "pump"}, nil })
		if !errors.Is(ofUser, want) || !errors.Is(ofDevice, want) || w.Failures() > 0 {
			t.Errorf("the user gets %v and the device %v, with %d failures; want %v", ofUser, ofDevice, w.Failures(), want)
		}
	}
	expect(ErrBusy)
	for _, other := range []object.LoginHold{
		{Broker: "former", Generation: 4, Incarnation: "data"},
		{Broker: "uid", Generation: 2, Incarnation: "data"},
		{Broker: "uid", Generation: 4, Incarnation: "of the backup"},
	} {
		release(other)
		expect(ErrBusy)
	}
	release(object.LoginHold{Broker: "successor", Generation: 4, Incarnation: "data"})
	expect(ErrBusy)
	w.ReplaceHold(object.LoginHold{Broker: "successor", Generation: 3, Incarnation: "data"})
	expect(nil)
	w.ReplaceHold(object.LoginHold{Broker: "successor", Generation: 5, Incarnation: "data"})
	w.remove(object.KindGlobalParameter, "", object.LoginRelease)
	expect(nil)
}
