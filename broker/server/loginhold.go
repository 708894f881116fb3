package server

import (
	"path/filepath"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// readLoginHold returns the hold beside a configuration file; nil if there is none.
func readLoginHold(configFile string) (hold *object.LoginHold, _ error) {
	if configFile == "" {
		return nil, nil
	}
	if _, err := readRecord(filepath.Join(filepath.Dir(configFile), object.LoginHoldFile), &hold); err != nil {
		return nil, err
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
