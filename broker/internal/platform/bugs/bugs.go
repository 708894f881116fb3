// Package bugs breaks the promises of the replication core, of shards and of links on purpose, to show that the simulator and the
// tests notice. Its switches are variables only with the build tag faults, where tests and package inject set them. In any
// other build they are false constants, and the compiler drops the code behind them.
package bugs
