# Turnstone. Thin on purpose: each target is one line, and the logic is in hack/.

SHELL := /bin/bash
.DEFAULT_GOAL := help

##@ Build
.PHONY: build
build: ## Compile the broker, the operator and the kubectl plugin into bin/
	hack/build

.PHONY: ui
ui: ## Build the web page from ui/ into broker/internal/admin/page/built; needs Node.js
	hack/ui

.PHONY: docs
docs: ## Build the manual as a site in .build/site; needs mdBook 0.5 or micromamba
	hack/docs

.PHONY: images
images: build ## Make both container images in .build/images (REGISTRY=... pushes them there instead)
	hack/images $(REGISTRY)

.PHONY: dist
dist: ## Build a release in dist/ without publishing it (PLATFORMS=linux/amd64 and IMAGES=no build less)
	hack/release build

.PHONY: generate
generate: ## Generate Go code (deep copies, protocol tables), openapi.json and the conformance matrix of MQTT
	hack/generate code

.PHONY: manifests
manifests: ## Generate CRDs and RBAC, for config/ and for the chart, and docs/reference
	hack/generate manifests

##@ Check
.PHONY: fmt
fmt: ## Format the Go code
	gofmt -l -w $$(git ls-files '*.go')

.PHONY: vet
vet: ## go vet
	go vet ./...

.PHONY: lint
lint: ## gofmt, golangci-lint, ESLint, ShellCheck, generated files, the chart
	hack/lint

##@ Test
.PHONY: test
test: ## The gate: linters and a part of every suite, with fixed seeds; needs root
	hack/test gate

.PHONY: test-quick
test-quick: ## Unit tests, scenarios and layers; at most 3 minutes with warm caches
	hack/test quick

.PHONY: test-long
test-long: ## Every test with a new seed, fuzzing, and the upgrades from earlier releases; needs root
	hack/test long

.PHONY: test-unit
test-unit: ## Unit tests with -race
	hack/test long-unit long-race

.PHONY: test-clients
test-clients: ## Real clients, kills, the soak test and clusters against the program; installs Debian packages
	hack/test long-clients long-dialects long-load long-memory long-cluster

.PHONY: test-cluster-clients
test-cluster-clients: ## The part of test-clients that runs AMQP clients against a cluster of three
	hack/test cluster-clients-long

.PHONY: envtest
envtest: ## The operator against a real etcd and kube-apiserver
	hack/test long-operator long-topology

.PHONY: fuzz
fuzz: ## Look for new inputs with every fuzz target, FUZZTIME (10s) each
	hack/fuzz

.PHONY: e2e
e2e: ## End to end, on a local cluster of three nodes of its own (KEEP=1 leaves it up)
	hack/e2e

.PHONY: crash
crash: ## Kill the broker under load, an hour each for AMQP and MQTT, and check for lost messages
	go test -C test -count=1 -timeout 140m ./crash -v -crash.for=1h -crash.kills=100000

.PHONY: soak
soak: ## Use all durable features at once and kill the broker, for SOAKTIME (4h) with changing seeds
	go test -C test -count=1 -timeout 0 ./soak -v -soak.for=$(or $(SOAKTIME),4h) -soak.seed=0

.PHONY: cluster-test
cluster-test: ## Run clusters of processes under faults, for CLUSTERTIME (20m) with new seeds; needs root
	go run -C test ./cluster -time $(or $(CLUSTERTIME),20m)

.PHONY: simulate
simulate: ## Simulate clusters under faults, for SIMTIME (10m) with new seeds
	hack/simulate $(SIMTIME)

.PHONY: bench
bench: ## Throughput and CPU per message, beside mosquitto and rabbitmq-server
	hack/bench

.PHONY: bench-manual
bench-manual: ## One run of the benchmark, which writes docs/reference/benchmarks.md and the README's figures
	hack/bench -json .build/bench.json -manual .

.PHONY: bench-compare
bench-compare: ## Report every figure that is more than 5 % worse than at the commit BASE
	hack/bench-compare $(BASE)

.PHONY: bench-targets
bench-targets: ## Check the targets for clusters and durable messages, beside RabbitMQ and the commit cd1b7cc
	hack/bench-compare cd1b7cc -targets -tolerance 0 -only . -modes standalone,one,three -peers turnstone,disk,rabbitmq -rounds 120 -length 2s -warm-up 1s

.PHONY: bench-operator
bench-operator: ## The operator over many objects and brokers
	hack/bench-operator

##@ Run
.PHONY: up
up: ## Start a Kubernetes cluster with a running broker (CLUSTER=current REGISTRY=... for your own)
	hack/up

.PHONY: down
down: ## Remove the resources that "make up" created
	hack/down

.PHONY: clean
clean: ## Delete the build output (the cache of compiled tools stays)
	rm -rf bin .build

.PHONY: help
help: ## This list
	@awk 'BEGIN {FS = ":.*## "} /^##@/ {printf "\n%s\n", substr($$0, 5)} /^[a-z0-9-]+:.*## / {printf "  make %-14s %s\n", $$1, $$2}' $(MAKEFILE_LIST)
