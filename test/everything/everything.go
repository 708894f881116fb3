// Package everything tests that no confirmed message disappears when features meet. A seed chooses settings of the broker, flows of
// messages that run side by side, protocols, one node or three, and restarts and kills. The test keeps its own account of all messages.
//
// A setting is a file setting_*_test.go, a flow is a file flow_*_test.go, and a protocol is a file client_*_test.go. Each adds itself to a
// list. docs/development/test-suites.md describes a run.
package everything
