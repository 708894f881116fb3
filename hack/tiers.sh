# shellcheck shell=bash
# tiers.sh: the tiers of tests and their steps. Sourced by hack/test, which has run, beside and await.
#
# A step is a function step_NAME with a description behind "##". It installs what it needs, so that it can run alone. The soak and
# cluster tests judge real time, so no other step runs beside them. docs/development/test-suites.md has the budgets.

product=github.com/turnstone-mq/turnstone
released=(96c2281 cd1b7cc 82005d6c)   # the commits whose data later ones open; they work with the programs of the last one
tools=${TURNSTONE_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/turnstone}/bin

# Tiers

tier_quick() { ## before each commit; needs only Go
  run unit layers
}

tier_gate() { ## what CI runs: linters and a part of every suite; installs packages, needs root
  never_cached
  # The programs get the tag of the tests. As release builds, they would compile nearly all of the broker a second time.
  local GOFLAGS="$GOFLAGS -tags=faults"
  beside downloads
  run build generated programs compile   # side by side, these would compile their common libraries twice
  await
  beside lint
  beside operator kubernetes
  beside topology manifests lint-new workflows types api web-page docs
  beside brokers
  run unit layers injected-bugs race
  await
  beside cluster-clients kills everything awsiot dialects activemq   # these and the clients mostly wait, and need about one core each
  run clients
  await
  run cluster
}

tier_long() { ## all the parts below, with one new seed; installs packages, needs root
  local part
  for part in static unit race fuzz clients dialects load memory cluster operator topology kubernetes release; do "tier_long-$part"; done
}
tier_long-static() { ## all linters, generated files, the manifests, the page and the manual
  run downloads programs build generated compile lint lint-new lint-long workflows types api manifests web-page docs
}
tier_long-unit() { ## the broker in one process
  with_new_seed unit-long layers injected-bugs simulator
}
tier_long-race() { ## the race detector
  with_new_seed race-long
}
tier_long-fuzz() { ## every fuzz target
  run fuzz
}
tier_long-clients() { ## real clients of MQTT and AMQP, the health checks and the image
  with_new_seed clients-long cluster-clients-long health image
}
tier_long-dialects() { ## the clients of Service Bus, ActiveMQ and the platforms for devices
  with_new_seed servicebus awsiot-long dialects activemq-long
}
tier_long-load() { ## kills, all features at once, and greedy clients
  with_new_seed kills-long everything-long soak-long exhaustion
}
tier_long-memory() { ## backlogs and large messages under a memory limit
  with_new_seed stalls large-messages
}
tier_long-cluster() { ## clusters of processes under faults, and their upgrade
  with_new_seed cluster-long cluster-random upgrade-cluster
}
tier_long-operator() { ## the operator's brokers against a real API server
  with_new_seed operator-long operator-replicas-long
}
tier_long-topology() { ## the operator's objects against a real API server
  with_new_seed topology-long
}
tier_long-kubernetes() { ## a Kubernetes of three nodes, Argo CD, and the upgrade of the chart
  with_new_seed kubernetes-long argocd upgrade-kubernetes
}
tier_long-release() { ## a release, from its tag to its first example
  run release install
}

never_cached() { [[ $GOFLAGS == *-count=1* ]] || GOFLAGS+=" -count=1"; }
with_new_seed() { # with_new_seed STEP...
  never_cached
  [ -n "${TEST_SEED:-}" ] || { export TEST_SEED=$((2 + SRANDOM % 1000000000)); echo "TEST_SEED=$TEST_SEED"; }
  run "$@"
}

# Commands

# with_more_memory COMMAND...: Go programs collect less often, and keep their freed pages. That saves up to a third of their time.
# Brokers that tests measure as users run them must not inherit it.
with_more_memory() { GOGC=400 GODEBUG=madvdontneed=0 "$@"; }

# All tests have the tag faults, like the linter, so that each package is compiled once. Outside of the gate, the brokers that tests
# start as processes are release builds, except where they inject faults. The linter runs go vet.
in_product() { with_more_memory go test -tags faults -vet=off -timeout 20m "$@"; }
# These tests build and start programs, which Go's cache of test results does not see.
in_test() { go test -C test -tags faults -vet=off -timeout 20m -count=1 "$@"; }
# list_without PATTERN ARGUMENT...: set the array "listed" to the packages of "go list" that the pattern does not match.
list_without() {
  local names
  names=$(go list "${@:2}" | grep -vE "$1")
  mapfile -t listed <<<"$names"
}
with_race() { # with_race FLAG PACKAGE...
  packages gcc=gcc /usr/include/stdio.h=libc6-dev
  CGO_ENABLED=1 with_more_memory go test -race -short -tags invariants -vet=off -timeout 30m "$@"
}
with_api_server() {
  KUBEBUILDER_ASSETS=$(hack/localcluster/localcluster assets)
  export KUBEBUILDER_ASSETS KUBEBUILDER_CONTROLPLANE_START_TIMEOUT=3m   # beside other steps, a start can take more than the default 20 s
  with_more_memory "$@"
}
# Without these the tests would be skipped, and the step would pass.
can_make_networks() { [[ $EUID = 0 && -c /dev/net/tun ]] || { echo "clusters of processes need root and /dev/net/tun" >&2; return 1; }; }

client_libraries() {
  local python=/usr/lib/python3/dist-packages
  packages amqp-publish=amqp-tools mosquitto_rr=mosquitto-clients /usr/sbin/mosquitto=mosquitto \
    $python/pika=python3-pika $python/proton=python3-qpid-proton $python/paho=python3-paho-mqtt $python/celery=python3-celery $python/kombu=python3-kombu \
    /usr/share/doc/ruby-bunny=ruby-bunny php=php-cli /usr/share/php/PhpAmqpLib=php-amqplib \
    javac=default-jdk-headless /usr/share/java/amqp-client.jar=librabbitmq-client-java chromium=chromium ip=iproute2 \
    check_rabbitmq_overview=nagios-plugins-rabbitmq /usr/sbin/slapd=slapd
  node_modules test/conformance/amqp091/amqplib
  node_modules test/conformance/amqp10/rhea
  node_modules test/conformance/mqtt/mqttjs
  node_modules test/conformance/management/page/browser
  mkdir -p "$tools/rabbitmqadmin-3"
  [ -x "$tools/rabbitmqadmin-3/rabbitmqadmin" ] || hack/prebuilt rabbitmqadmin "$tools/rabbitmqadmin-3/rabbitmqadmin"
  PATH=$tools/rabbitmqadmin-3:$PATH
}
aws_clients() {
  packages openssl=openssl
  node_modules test/conformance/awsiot/js --ignore-scripts
}
dialect_clients() { node_modules test/conformance/watsoniot/js --ignore-scripts; }
# libactivemq-java has the client, the broker's classes and Spring. The package activemq, which starts a server, is not needed.
activemq_clients() {
  local python=/usr/lib/python3/dist-packages
  packages javac=default-jdk-headless /usr/share/java/activemq-client.jar=libactivemq-java \
    $python/stomp=python3-stomp $python/pika=python3-pika chromium=chromium
  node_modules test/conformance/stomp/browser
}

# Steps that prepare

step_downloads() { ## Go modules, client libraries, Helm, the linter and the packages of the local Kubernetes
  local name
  go mod download   # or the linter would download the rest, at a priority at which that can time out
  go mod download -C test
  go mod download -C hack/localcluster/etcd
  go mod download -C hack/tools/controller-gen
  client_libraries
  aws_clients
  dialect_clients
  activemq_clients
  hack/localcluster/localcluster packages
  for name in $(hack/localcluster/programs --list); do [ -z "$(hack/prebuilt "$name")" ] || hack/localcluster/programs "$name"; done
  hack/tool -path helm
  hack/lint downloads
}
step_programs() { ## the programs of the local Kubernetes that have no package
  with_more_memory hack/localcluster/programs
}
step_build() { ## the broker, the operator and the plugin
  with_more_memory hack/build
}
step_compile() { ## the tests of both modules
  with_more_memory go list -tags faults -export -test ./... >/dev/null
  with_more_memory go list -C test -tags faults -export -test ./... >/dev/null
}

# Static checks

step_generated() { ## formatting, generated files and the chart; no other step may read the sources meanwhile
  with_more_memory hack/lint files
}
step_lint() { ## golangci-lint, in the processor time that other steps leave
  with_more_memory nice -n 19 hack/lint code
}
step_lint-new() { ## ESLint and ShellCheck on new files
  hack/lint-new shellcheck
  hack/lint-new eslint
}
step_lint-long() { ## go vet of the broker for other platforms, and golangci-lint's slowest checks
  hack/lint deep
  hack/lint platforms
}
step_workflows() { ## the workflows for GitHub, and the configuration of GoReleaser
  . hack/release-tools.sh
  packages shellcheck=shellcheck   # actionlint checks the scripts of steps with it
  from_conda actionlint goreleaser
  actionlint
  goreleaser check
}
step_types() { ## the types of the release build, from its sources
  in_test ./release
}
step_api() { ## apidiff: the promised Go packages against the last release
  in_test ./apidiff
  go run -C test ./apidiff "${released[-1]}"
}
step_manifests() { ## the chart, the alerts and the other manifests
  in_test ./manifests
}
step_web-page() { ## the types of the web page, and that the embedded files match its sources
  hack/ui check
}
step_docs() { ## the links and the size of the manual, the build of its site, and its search
  in_product -count=1 ./hack/links
  in_test ./install   # only that each of the page's commands has a test
  hack/docs
  node --test hack/site/search.test.mjs
}

# The broker in one process

# With one thread each, the packages spend less time on waking threads.
step_unit() { ## unit tests and the scenarios of the protocols, with few random rounds
  list_without '/(broker/(internal/hub|cli)|hack/links)$' ./broker/... ./internal/... . ./cmd/... ./hack/...
  in_product -short -p 4 -cpu 1 -parallel 4 -skip 'InjectedBugs$' "${listed[@]}"
}
step_brokers() { ## whole brokers and clusters in the tests of the hub and the command line, without the slowest tests
  local slow='LostMajority|EmptiedFounderDoesNotServeAlone|ForceARunningSurvivor|OnlyTheFounder(Founds|Restores)|PasswordFileOfAMember'
  slow+='|DefinitionsWaitForAQuorum|OldCopyJoinsAgain|CloseConnectionsOfAllNodes|StopSpreadsDisconnects|PowerLossWhileShardsAreAdded'
  slow+='|SharedMessagesDoNotWaitForAnAbsentMember|DelaysInTransactionsOutlivePowerLoss|MemberWithABadDiskJoinsAgain|ThreeNodesOverTLS'
  slow+='|AddedShardsKeepEverything|PolicyForManyQueuesDelaysNoOtherChange'
  in_product -short -timeout 30m -cpu 1 -parallel 4 -skip "InjectedBugs\$|^Test($slow)\$" ./broker/{internal/hub,cli}
}
step_unit-long() { ## both with all tests and rounds, and without the tag faults; the tests of the benchmark
  go test -tags invariants -vet=off -timeout 30m ./broker/... ./internal/... . ./cmd/... ./hack/...
  in_product ./broker/internal/cluster/inject
  in_product ./broker/internal/hub -run FoundAtOnce
  in_test ./bench/...
}
step_layers() { ## the order of imports, and the owners of goroutines
  in_test ./layers
}
step_injected-bugs() { ## the simulator and the hub's tests notice each bug of package bugs
  in_product -run 'InjectedBugs$' ./broker/internal/cluster/sim ./broker/internal/hub
}
step_race() { ## the race detector on storage and replication, without their slowest tests
  local GOFLAGS="$GOFLAGS '-gcflags=all=-dwarf=false -l'"   # compiles faster, but allocates more
  with_race -skip='Allocations|PowerLoss|Churn$|AgainstModel$' \
    ./broker/internal/{storage/{journal,commit,raftgroup},cluster/transport,protocol/endpoint/outbox,platform/watchdog}
}
step_race-long() { ## the race detector on all packages with goroutines
  # State machines, codecs and generators have none. The race detector would only slow their random tests down.
  local sequential='internal/(model/(queue|catalog|topic)|platform/schedule|cluster/sim)|mqtt/packet|amqp091/frame|amqp10/frame'
  list_without "^$product/broker/($sequential)$" ./broker/... ./internal/...
  with_race -run=. -timeout 1h "${listed[@]}"
}
step_simulator() { ## simulated clusters, for two minutes
  in_product ./broker/internal/cluster/sim -run Invariants -sim.time=2m
}
step_fuzz() { ## every fuzz target, for ten seconds
  hack/fuzz
}

# The broker as a program

step_clients() { ## real clients, tools and the web page on one node, without the slowest tests
  client_libraries
  in_test -short -p 3 -skip '^Test(Applications|ReconnectStorm|QuorumRetries)$' ./conformance/{management/...,amqp091,mqtt,amqp10,gettingstarted,login,link}
}
step_clients-long() { ## all of them, KEDA, S3, RabbitMQ's definitions and API, and clients that reconnect while leaders are killed
  client_libraries
  # Debian's package starts a server, except where nothing may be started, as in containers.
  [ ! -x /usr/sbin/policy-rc.d ] || packages /usr/lib/rabbitmq/bin/rabbitmq-server=rabbitmq-server
  hack/rabbitmq
  hack/tool -path versitygw
  node_modules test/conformance/mqtt/apps --ignore-scripts --omit=optional
  list_without '/(openwire|stomp)$' -C test ./conformance/...   # those are the step activemq-long
  in_test -skip '^Test(Go|JavaScript)SDK' "${listed[@]}"   # those are the steps servicebus, awsiot-long and dialects
}
step_cluster-clients() { ## some of the clients' tests on three nodes
  client_libraries
  in_test -parallel 8 ./conformance/{amqp091,amqp10,mqtt,login} -args -conformance.cluster -test.run \
    '^Test(ConfirmedSurvivesKill|Blocked|Transaction|EveryDirection|Durable|ExactlyOnceOverReconnectsAndRestarts|SharedSubscription|CertificatePlaceholders.*)$'
}
step_cluster-clients-long() { ## all of them
  client_libraries
  in_test -parallel 8 ./conformance/{amqp091,amqp10,mqtt,login,link} -args -conformance.cluster
}
step_servicebus() { ## the live tests of the Go SDK for Service Bus and scenarios of the JavaScript SDK, on one node and on three
  node_modules test/conformance/servicebus/js --ignore-scripts
  in_test -p 1 -timeout 1h ./conformance/servicebus/...
  in_test -p 1 -timeout 1h ./conformance/servicebus/... -args -conformance.cluster
}
step_awsiot() { ## the SDKs of AWS IoT Core on three nodes
  aws_clients
  in_test -run ThreeNodes ./conformance/awsiot
}
step_awsiot-long() { ## the same also on one node, and the AWS CLI
  packages /usr/bin/aws=awscli
  aws_clients
  in_test -parallel 3 ./conformance/awsiot
}
step_dialects() { ## the clients of the other dialects for devices, on one node and on three
  dialect_clients
  in_test -p 2 ./conformance/{watsoniot,adafruitio,emqx}
}
step_activemq() { ## the clients of OpenWire and STOMP on one node, without kills and heart-beats
  activemq_clients
  in_test -short -p 2 -parallel 3 ./conformance/{openwire,stomp}
}
step_activemq-long() { ## all their scenarios, on one node, on three, and on ActiveMQ and RabbitMQ
  activemq_clients
  hack/rabbitmq
  in_test -p 1 ./conformance/{openwire,stomp}
  in_test -p 1 ./conformance/{openwire,stomp} -args -conformance.cluster
  in_test -p 1 ./conformance/{openwire,stomp} -args -conformance.peer
}
step_health() { ## endless loops fail the health checks; a hung disk and a stopped process do not
  in_test ./health
}
step_image() { ## the broker's image in a container
  packages buildah=buildah runc=runc ip=iproute2 /usr/share/doc/busybox-static=busybox-static bash-static=bash-static
  in_test ./image
}
step_kills() { ## seven kills under load for each protocol
  in_test ./crash -args -crash.kills=7
}
step_kills-long() { ## kills for 40 seconds for each protocol
  in_test ./crash -args -crash.for=40s
}
step_everything() { ## features at random, with an account of all messages: one seed on one node, and one on three
  in_test -short ./everything -args -everything.seeds=2
}
step_stalls() { ## a consumer of each kind stalls behind 2.5 GiB, in control groups of 256 MiB; needs root and 20 GiB of disk
  in_test -timeout 40m -run Stalled ./everything
}
step_large-messages() { ## large messages on each way between three nodes, in control groups of 256 MiB; needs root
  in_test -run LargeMessages ./everything
}
step_everything-long() { ## the same for 20 seeds, and with three injected bugs
  in_test -parallel 2 -skip 'Stalled|LargeMessages' ./everything -args -everything.seeds=20
}
step_soak-long() { ## all durable features at once, with kills, for three minutes
  in_test ./soak -args -soak.for=3m
}
step_exhaustion() { ## greedy clients of all protocols under a memory limit of 512 MiB, for ten minutes
  in_test ./exhaustion -args -exhaustion.for=10m
}
step_cluster() { ## clusters of processes: the checkers, two scenarios and the injected bugs
  can_make_networks
  in_test ./cluster/{history,network}
  in_test -parallel 2 ./cluster -run 'TestScenariosAndInjectedBugs/^(churn|stopped-router|leader-fsync|no-barrier)$'
}
step_cluster-long() { ## the same with all scenarios
  can_make_networks
  in_test -parallel 2 ./cluster/...
}
step_cluster-random() { ## three minutes of random faults
  go run -C test ./cluster -time 3m -seed "${TEST_SEED:-1}"
}
step_upgrade-cluster() { ## a cluster of the last release is upgraded node by node
  local earlier=$PWD/.build/released
  rm -rf "$earlier"
  mkdir -p "$earlier"
  git archive "${released[-1]}" | tar -x -C "$earlier"
  go build -C "$earlier" -tags faults -o turnstone ./broker
  go run -C test ./cluster -scenario rolling-upgrade -old-turnstone "$earlier/turnstone" -seed "${TEST_SEED:-1}"
  rm -rf "$earlier"
}
step_release() { ## a signed release for amd64 in a local registry
  with_more_memory env -u GOFLAGS hack/release-test
}
step_install() { ## the commands of the README and the page Install: "go install", the Debian package under systemd, and the container
  local debian=${tools%/bin}/debian-12
  packages debootstrap=debootstrap systemd-nspawn=systemd-container podman=podman runc=runc ip=iproute2 curl=curl
  PLATFORMS=linux/amd64 IMAGES=no hack/release tools
  if [ ! -d "$debian" ]; then
    rm -rf "$debian.new"
    debootstrap --variant=minbase --include=adduser,systemd bookworm "$debian.new"
    mv "$debian.new" "$debian"
  fi
  in_test -v -timeout 1h ./install -args -install.debian "$debian"
}

# The operator

step_operator() { ## the operator against a real API server, without the specs that have the label "long"
  with_api_server in_test -short ./operator
}
step_operator-long() { ## the same with all specs
  with_api_server in_test -timeout 40m ./operator
}
step_operator-replicas-long() { ## all tests with replicas, and eight random sequences
  with_api_server in_test ./operator/replicas
}
step_topology() { ## the API types, the controllers' packages and the plugin, without the specs that have the label "long"
  with_api_server in_product -short ./api/... ./controllers/... ./plugin/...
}
step_topology-long() { ## the same with all specs, 200 random orders of deletion, and 200 random sequences of edits
  with_api_server in_product ./api/... ./controllers/... ./plugin/...
  with_api_server in_product ./controllers/topology -ginkgo.focus "Deletion in random order" \
    -args -deletion.seed $((${TEST_SEED:-1} + 40)) -deletion.seeds 160
  with_api_server in_product -timeout 1h ./controllers/topology -ginkgo.focus "Random edits" -args -sequence.seeds 200
}
step_kubernetes() { ## on a Kubernetes of three nodes: the samples, and a broker with three pods that loses one
  hack/e2e -ginkgo.label-filter gate
}
step_kubernetes-long() { ## all end-to-end specs
  hack/e2e
}
step_argocd() { ## Argo CD installs the chart, and syncs, changes, reverts, prunes and deletes the GitOps tree
  ARGOCD=1 hack/e2e
}
step_upgrade-kubernetes() { ## the upgrade from the chart and images of the last release
  FROM=${released[-1]} hack/e2e
}
