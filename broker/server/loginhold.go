package server

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// readLoginHold returns the hold beside a configuration file; nil if there is none.
func readLoginHold(configFile string) (hold *object.LoginHold, _ error) {
	if configFile == "" {
		return nil, nil
	}
	path := filepath.Join(filepath.Dir(configFile), object.LoginHoldFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &hold)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	return hold, nil
}

// reloadLoginHold follows the file of a hold that is in force. A pod that a tool has restored may start with the file of a former MessageBroker.
func (s *Server) reloadLoginHold() {
	if !s.hub.Authority().IsHeld() {
		return
	}
	if hold, err := readLoginHold(s.options.ConfigFile); err == nil && hold != nil {
		hold.Incarnation = s.hub.Incarnation()
		s.hub.Authority().ReplaceHold(*hold)
	}
}
