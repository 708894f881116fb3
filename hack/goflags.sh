# shellcheck shell=bash
# goflags.sh: one set of flags for the go commands of tests, linters and tools. Sourced, never run.
# Go's cache has a package once for each set of flags, and Kubernetes' libraries take minutes for each.
#
# The flags leave out the information for debuggers, in all packages. Large libraries that no message passes also compile without inlining,
# which takes about a quarter less time. With -trimpath, the module of the tests would compile the product a second time.
# "make build", releases and benchmarks do not read this file.

GOFLAGS=$(go env GOFLAGS)
if [[ $GOFLAGS != *-dwarf=false* ]]; then
  GOFLAGS+=" -ldflags=-w -gcflags=all=-dwarf=false"
  for library in k8s.io sigs.k8s.io/{controller-runtime,controller-tools,kustomize,structured-merge-diff} go.etcd.io/{etcd,bbolt} go.opentelemetry.io \
    google.golang.org/{grpc,genproto} golang.org/x/tools cel.dev \
    github.com/{onsi,google/cel-go,google/gnostic-models,antlr4-go,prometheus/prometheus,Azure/azure-sdk-for-go,minio/minio-go,rivo/tview,gdamore,coredns,miekg,quic-go}; do
    GOFLAGS+=" '-gcflags=$library/...=-dwarf=false -l'"
  done
fi
export GOFLAGS CGO_ENABLED=0 TRIMPATH=false
