package server

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/config"
)

func TestLogHasNoTokenFromAUserName(t *testing.T) {
	const token = "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJhbm4ifQ.c2lnbmF0dXJl"
	var out strings.Builder
	newLogger(&out, config.Log{Level: "info"}, new(slog.LevelVar)).Warn("login refused", "user", token, "error", "user "+token+": unknown")
	if !strings.Contains(out.String(), `user=[hidden] error="user [hidden]: unknown"`) {
		t.Errorf("the log has %s", &out)
	}
}
