# shellcheck shell=bash
# goflags.sh: one set of flags for the go commands of tests, linters and tools. Sourced, never run.
# Go's cache has a package once for each set of flags, and Kubernetes' libraries take minutes for each.
#
# The flags only leave out the information for debuggers. They are the same for all packages, because "go test" does not apply a pattern
# to packages that only tests import. With -trimpath, the module of the tests would compile the product a second time.
# "make build", releases and benchmarks do not read this file.

GOFLAGS=$(go env GOFLAGS)
[[ $GOFLAGS == *-dwarf=false* ]] || GOFLAGS+=" -ldflags=-w -gcflags=all=-dwarf=false"
export GOFLAGS CGO_ENABLED=0 TRIMPATH=false
