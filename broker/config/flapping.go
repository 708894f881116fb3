package config

import (
	"cmp"
	"time"
)

// Flapping configures the automatic bans of MQTT clients that reconnect too often. Default leaves its keys unset, as for Health.
type Flapping struct {
	// MaxDisconnects is how many connections to one node an MQTT client may end within WindowSeconds. The next one bans it. 0 bans no client.
	MaxDisconnects int `json:"maxDisconnects,omitempty"`
	// WindowSeconds is the time after which all counts begin again. 0 is the default of 60.
	WindowSeconds int `json:"windowSeconds,omitempty"`
	// BanSeconds is how long an automatic ban lasts. 0 is the default of 300.
	BanSeconds int `json:"banSeconds,omitempty"`
}

// Window returns the time in which disconnects are counted.
func (f Flapping) Window() time.Duration {
	return time.Duration(cmp.Or(f.WindowSeconds, 60)) * time.Second
}

// BanTime returns how long an automatic ban lasts.
func (f Flapping) BanTime() time.Duration {
	return time.Duration(cmp.Or(f.BanSeconds, 300)) * time.Second
}

func (f Flapping) validate(errs *problems) {
	within(errs, "auth.flapping.maxDisconnects", f.MaxDisconnects, 0, 1_000_000)
	within(errs, "auth.flapping.windowSeconds", f.WindowSeconds, 0, 86400)
	within(errs, "auth.flapping.banSeconds", f.BanSeconds, 0, 30*86400)
	errs.addIf(f.MaxDisconnects == 0 && f != Flapping{}, "auth.flapping: needs maxDisconnects, without which no client is banned")
}
