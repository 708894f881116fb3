# shellcheck shell=bash disable=SC2089,SC2090 # the go command reads the quotes
# goflags.sh: one set of flags for the go commands of tests, linters and tools. Sourced, never run.
# Go's cache has a package once for each set of flags, and Kubernetes' libraries take minutes for each.
#
# The flags only shorten the compilation: no information for debuggers, and no inlining in Kubernetes' libraries, which the broker
# does not use. With -trimpath, the module of the tests would compile the product a second time. "make build" and releases do not
# read this file.

GOFLAGS=$(go env GOFLAGS)
[[ $GOFLAGS == *-dwarf=false* ]] || GOFLAGS+=" -ldflags=-w -gcflags=all=-dwarf=false '-gcflags=k8s.io/...=-dwarf=false -l'"
export GOFLAGS CGO_ENABLED=0 TRIMPATH=false
