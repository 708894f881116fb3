# shellcheck shell=bash disable=SC2089,SC2090 # the go command reads the quotes
# goflags.sh: one set of flags for the go commands of tests, linters and tools. Sourced, never run.
# Go's cache has a package once for each set of flags, and Kubernetes' libraries take minutes for each.
#
# The flags only shorten the compilation: no information for debuggers, and inlining only where tests spend their time: in the
# standard library, Argon2, Raft and Turnstone. With -trimpath, the module of the tests would compile the product a second time.
# "make build", releases and benchmarks do not read this file.

GOFLAGS=$(go env GOFLAGS)
if [[ $GOFLAGS != *-dwarf=false* ]]; then
  GOFLAGS+=" -ldflags=-w '-gcflags=all=-dwarf=false -l'"
  for inlined in std golang.org/x/crypto/... go.etcd.io/raft/... github.com/turnstone-mq/turnstone/{broker,internal,test}/...; do
    GOFLAGS+=" -gcflags=$inlined=-dwarf=false"
  done
fi
export GOFLAGS CGO_ENABLED=0 TRIMPATH=false
