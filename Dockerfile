# All images from one file: docker build --target operator . (or broker). These two hold one static binary and nothing else.
# The target rabbitmq is the broker with a shell and RabbitMQ's commands, for Compose files and tests that expect RabbitMQ's image.
#
# BINARIES says where the binaries come from: "source" compiles them here, "prebuilt" takes bin/ of the build context,
# which is how hack/images builds them without a network. (buildah 1.28 wants the default spelled out, too:
# --build-arg BINARIES=source.)
ARG BINARIES=source

FROM golang:1.27 AS source
WORKDIR /src
COPY . .

# Each image compiles only its program: the broker needs none of Kubernetes' libraries. The context has no .git, so the program
# knows its commit only with --build-arg COMMIT=$(git rev-parse HEAD).
FROM source AS source-broker
ARG COMMIT=""
RUN hack/build / turnstone && mkdir /volume

FROM source AS source-operator
ARG COMMIT=""
RUN hack/build / turnstone-operator

FROM source AS source-rabbitmq
RUN apt-get update && apt-get install -y --no-install-recommends busybox-static bash-static && hack/rabbitmq-root /rabbitmq-root

FROM scratch AS prebuilt-rabbitmq
COPY rabbitmq-root /rabbitmq-root

FROM scratch AS prebuilt-broker
COPY bin/turnstone /
COPY volume /volume

FROM scratch AS prebuilt-operator
COPY bin/turnstone-operator /

FROM ${BINARIES}-broker AS broker-files
FROM ${BINARIES}-operator AS operator-files
FROM ${BINARIES}-rabbitmq AS rabbitmq-files

FROM scratch AS operator
COPY --from=operator-files /turnstone-operator /turnstone-operator
USER 65532:65532
ENTRYPOINT ["/turnstone-operator"]

# Its commands run as root, as in RabbitMQ's image; rabbitmq-server runs the broker as user 999. The control socket is in /dev/shm,
# which can be written also where the root file system cannot.
FROM scratch AS rabbitmq
COPY --from=rabbitmq-files /rabbitmq-root /
COPY --from=broker-files /turnstone /turnstone
ENV PATH=/opt/rabbitmq/sbin:/usr/local/bin:/usr/bin:/bin \
    TURNSTONE_DATA=/var/lib/rabbitmq/turnstone \
    TURNSTONE_LISTEN="amqp://:5672 mqtt://:1883 ws://:15675 http://:15672 metrics://:15692" \
    TURNSTONE_RABBITMQ_DIR=/etc/rabbitmq \
    TURNSTONE_METRICS_FROM=network \
    TURNSTONE_CONTROL_SOCKET=/dev/shm/turnstone/control
EXPOSE 1883 8883 5672 5671 15672 15671 15675 15692 61613 61614 15674 15673
VOLUME /var/lib/rabbitmq
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["rabbitmq-server"]

# COPY --chmod applies to the content of a directory, so the volume's directory is copied as that of its parent.
FROM scratch AS broker-volume
COPY --from=broker-files /volume /parent/turnstone

FROM scratch AS broker
COPY --from=broker-files /turnstone /turnstone
# An empty directory for the image's user and for group 0, in which OpenShift runs any user; a new volume takes its owner
# and mode over.
COPY --from=broker-volume --chown=65532:0 --chmod=775 /parent /var/lib
# Defaults: a configuration file and flags count before them.
ENV TURNSTONE_DATA=/var/lib/turnstone/data \
    TURNSTONE_LISTEN="mqtt://:1883 amqp://:5672 http://:15672" \
    TURNSTONE_GENERATED_USER=admin \
    TURNSTONE_RABBITMQ_DIR=/etc/rabbitmq \
    TURNSTONE_MOSQUITTO_CONFIG=/mosquitto/config/mosquitto.conf:/etc/mosquitto/mosquitto.conf
USER 65532:65532
EXPOSE 1883 8883 5672 5671 5300 15672 15671 61613 61614 15674 15673 61616 61617
VOLUME /var/lib/turnstone
ENTRYPOINT ["/turnstone"]
CMD ["serve"]
