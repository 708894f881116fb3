#!/bin/sh
# Compose files for RabbitMQ call this name. rabbitmq-server does the work.
exec "$@"
