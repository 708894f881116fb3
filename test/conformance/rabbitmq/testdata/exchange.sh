#!/bin/sh
# exchange.sh DIR DEFINITIONS EXPORT: a RabbitMQ in DIR loads definitions and exports them again. It has a network and processes of its own
# (unshare --net --pid --fork --mount-proc), which end with this script.
set -eu
dir=$1 definitions=$2 export=$3
ip link set lo up
export HOME="$dir" RABBITMQ_NODENAME=rabbit@localhost RABBITMQ_CONF_ENV_FILE=/dev/null RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS='+S 1'
export RABBITMQ_MNESIA_BASE="$dir/mnesia" RABBITMQ_LOG_BASE="$dir/log" RABBITMQ_PID_FILE="$dir/pid" RABBITMQ_GENERATED_CONFIG_DIR="$dir/generated"
export RABBITMQ_ENABLED_PLUGINS_FILE="$dir/plugins" RABBITMQ_FEATURE_FLAGS_FILE="$dir/flags" RABBITMQ_CONFIG_FILE="$dir/rabbitmq"
echo '[rabbitmq_consistent_hash_exchange,rabbitmq_random_exchange,rabbitmq_recent_history_exchange,rabbitmq_shovel,rabbitmq_federation].' >"$dir/plugins"
echo "load_definitions = $definitions" >"$dir/rabbitmq.conf"
rabbitmq-server >"$dir/out" 2>&1 &
rabbitmqctl --quiet wait --timeout 120 "$dir/pid" || { cat "$dir/out"; exit 1; }
rabbitmqctl --quiet export_definitions "$export"
