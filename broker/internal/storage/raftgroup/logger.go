package raftgroup

import (
	"context"
	"fmt"
	"log/slog"
)

// logger logs raft's messages. Those of raft's level info are steps of its protocol, and are logged at debug level here.
type logger struct{ *slog.Logger }

// Debugf is called for every append to a peer, so it formats only what is logged.
func (l logger) Debugf(f string, v ...any) {
	if l.Enabled(context.Background(), slog.LevelDebug) {
		l.Logger.Debug(fmt.Sprintf(f, v...))
	}
}

func (l logger) Debug(v ...any)              { l.Debugf("%s", fmt.Sprint(v...)) }
func (l logger) Info(v ...any)               { l.Debug(v...) }
func (l logger) Infof(f string, v ...any)    { l.Debugf(f, v...) }
func (l logger) Warning(v ...any)            { l.Logger.Warn(fmt.Sprint(v...)) }
func (l logger) Warningf(f string, v ...any) { l.Logger.Warn(fmt.Sprintf(f, v...)) }
func (l logger) Error(v ...any)              { l.Logger.Error(fmt.Sprint(v...)) }
func (l logger) Errorf(f string, v ...any)   { l.Logger.Error(fmt.Sprintf(f, v...)) }
func (l logger) Fatal(v ...any)              { panic(fmt.Sprint(v...)) }
func (l logger) Fatalf(f string, v ...any)   { panic(fmt.Sprintf(f, v...)) }
func (l logger) Panic(v ...any)              { panic(fmt.Sprint(v...)) }
func (l logger) Panicf(f string, v ...any)   { panic(fmt.Sprintf(f, v...)) }
