---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  labels:
    servicebinding.io/provisioned-service: "true"
  name: messagebrokers.messaging.turnstone.dev
spec:
  group: messaging.turnstone.dev
  names:
    categories:
    - turnstone
    kind: MessageBroker
    listKind: MessageBrokerList
    plural: messagebrokers
    shortNames:
    - mb
    singular: messagebroker
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .status.pods
      name: Replicas
      type: string
    - jsonPath: .status.version
      name: Version
      type: string
    - jsonPath: .status.usage.connections
      name: Connections
      type: integer
    - jsonPath: .status.usage.messages
      name: Messages
      type: integer
    - jsonPath: .status.conditions[?(@.type=="Available")].status
      name: Available
      priority: 1
      type: string
    - jsonPath: .status.mode
      name: Mode
      priority: 1
      type: string
    - jsonPath: .status.memberCount
      name: Members
      priority: 1
      type: integer
    - jsonPath: .status.usage.storageUsed
      name: Used
      priority: 1
      type: string
    - jsonPath: .status.certificateExpires
      name: Certificate
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Message
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1
    schema:
      openAPIV3Schema:
        description: MessageBroker is a message broker for MQTT, AMQP, STOMP and OpenWire.
        properties:
          apiVersion:
            description: 'APIVersion defines the versioned schema of this representation of an object. Servers should convert recognized schemas to the latest internal value, and may reject unrecognized values. More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources'
            type: string
          kind:
            description: 'Kind is a string value representing the REST resource this object represents. Servers may infer this from the endpoint the client submits requests to. Cannot be updated. In CamelCase. More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds'
            type: string
          metadata:
            type: object
          spec:
            default: {}
            description: MessageBrokerSpec is the wanted state of a broker.
            properties:
              activeMQ:
                description: ActiveMQ gives virtual hosts the destinations of ActiveMQ. It implies openWire and, unless stomp is set, stomp with webSocket. Changing it restarts the pods.
                properties:
                  vhosts:
                    description: VHosts have ActiveMQ's virtual topics, wildcards, composite destinations, message groups, dead-letter queue and delays; unset, /.
                    items:
                      maxLength: 255
                      minLength: 1
                      type: string
                    maxItems: 256
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: set
                  virtualTopics:
                    description: VirtualTopics say which queues get the messages of topics; unset, the name VirtualTopic.> with the prefix Consumer.*.
                    items:
                      description: VirtualTopic gives the messages of a topic to each queue whose name is a prefix and the topic's name.
                      properties:
                        name:
                          description: Name matches the topics, with the wildcard * and a final >.
                          maxLength: 255
                          minLength: 1
                          pattern: ^[^>]*>?$
                          type: string
                        prefix:
                          description: Prefix matches the first words of the queues' names, with the wildcard *. It ends with a dot.
                          maxLength: 255
                          pattern: ^[^>]+\.$
                          type: string
                      required: [name, prefix]
                      type: object
                    maxItems: 64
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              adminService:
                description: AdminService adds the Service BROKER-admin for the admin API alone.
                properties:
                  annotations:
                    additionalProperties:
                      type: string
                    description: Annotations of the Service.
                    type: object
                  labels:
                    additionalProperties:
                      type: string
                    description: Labels of the Service.
                    maxProperties: 64
                    type: object
                    x-kubernetes-validations:
                    - message: app.kubernetes.io/name, instance and managed-by are the operator's
                      rule: '!(''app.kubernetes.io/name'' in self || ''app.kubernetes.io/instance'' in self || ''app.kubernetes.io/managed-by'' in self)'
                  loadBalancerSourceRanges:
                    description: LoadBalancerSourceRanges are the networks that may connect.
                    items:
                      maxLength: 64
                      type: string
                      x-kubernetes-validations:
                      - message: must be a network such as 10.0.0.0/8 or fd00::/8
                        rule: isCIDR(self)
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                  trafficDistribution:
                    description: TrafficDistribution of the Service, which keeps clients in their zone or on their node where a pod serves there.
                    enum: [PreferClose, PreferSameZone, PreferSameNode]
                    type: string
                  type:
                    default: ClusterIP
                    description: Type of the Service.
                    enum: [ClusterIP, NodePort, LoadBalancer]
                    type: string
                type: object
                x-kubernetes-validations:
                - message: loadBalancerSourceRanges needs type LoadBalancer
                  rule: self.type == 'LoadBalancer' || !has(self.loadBalancerSourceRanges)
              affinity:
                description: Affinity as in a pod.
                properties:
                  nodeAffinity:
                    properties:
                      preferredDuringSchedulingIgnoredDuringExecution:
                        items:
                          properties:
                            preference:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                    required: [key, operator]
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                matchFields:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                    required: [key, operator]
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                              type: object
                              x-kubernetes-map-type: atomic
                            weight:
                              format: int32
                              maximum: 2147483647
                              minimum: -2147483648
                              type: integer
                          required: [preference, weight]
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                      requiredDuringSchedulingIgnoredDuringExecution:
                        properties:
                          nodeSelectorTerms:
                            items:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                    required: [key, operator]
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                matchFields:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                    required: [key, operator]
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                              type: object
                              x-kubernetes-map-type: atomic
                            type: array
                            x-kubernetes-list-type: atomic
                        required: [nodeSelectorTerms]
                        type: object
                        x-kubernetes-map-type: atomic
                    type: object
                  podAffinity:
                    properties:
                      preferredDuringSchedulingIgnoredDuringExecution:
                        items:
                          properties:
                            podAffinityTerm:
                              properties:
                                labelSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required: [key, operator]
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                matchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                mismatchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                namespaceSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required: [key, operator]
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                namespaces:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                topologyKey:
                                  type: string
                              required: [topologyKey]
                              type: object
                            weight:
                              format: int32
                              maximum: 2147483647
                              minimum: -2147483648
                              type: integer
                          required: [podAffinityTerm, weight]
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                      requiredDuringSchedulingIgnoredDuringExecution:
                        items:
                          properties:
                            labelSelector:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                    required: [key, operator]
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                matchLabels:
                                  additionalProperties:
                                    type: string
                                  type: object
                              type: object
                              x-kubernetes-map-type: atomic
                            matchLabelKeys:
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                            mismatchLabelKeys:
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                            namespaceSelector:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                    required: [key, operator]
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                matchLabels:
                                  additionalProperties:
                                    type: string
                                  type: object
                              type: object
                              x-kubernetes-map-type: atomic
                            namespaces:
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                            topologyKey:
                              type: string
                          required: [topologyKey]
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                    type: object
                  podAntiAffinity:
                    properties:
                      preferredDuringSchedulingIgnoredDuringExecution:
                        items:
                          properties:
                            podAffinityTerm:
                              properties:
                                labelSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required: [key, operator]
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                matchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                mismatchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                namespaceSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required: [key, operator]
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                namespaces:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                topologyKey:
                                  type: string
                              required: [topologyKey]
                              type: object
                            weight:
                              format: int32
                              maximum: 2147483647
                              minimum: -2147483648
                              type: integer
                          required: [podAffinityTerm, weight]
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                      requiredDuringSchedulingIgnoredDuringExecution:
                        items:
                          properties:
                            labelSelector:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                    required: [key, operator]
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                matchLabels:
                                  additionalProperties:
                                    type: string
                                  type: object
                              type: object
                              x-kubernetes-map-type: atomic
                            matchLabelKeys:
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                            mismatchLabelKeys:
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                            namespaceSelector:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                    required: [key, operator]
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                matchLabels:
                                  additionalProperties:
                                    type: string
                                  type: object
                              type: object
                              x-kubernetes-map-type: atomic
                            namespaces:
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                            topologyKey:
                              type: string
                          required: [topologyKey]
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                    type: object
                type: object
              allowedNamespaces:
                description: AllowedNamespaces are the other namespaces whose objects may refer to the broker; unset, none may.
                properties:
                  administrators:
                    description: Administrators gives the namespaces of names and selector full control of the broker. Otherwise they are restricted, to all virtual hosts.
                    type: boolean
                  names:
                    description: Names of namespaces whose objects may use every virtual host.
                    items:
                      maxLength: 63
                      minLength: 1
                      type: string
                    maxItems: 1024
                    type: array
                    x-kubernetes-list-type: set
                  restricted:
                    description: Restricted are namespaces limited to some virtual hosts. A namespace matched by several entries gets their union.
                    items:
                      description: RestrictedNamespaces selects namespaces and limits their access to the broker. They cannot have an OperatorPolicy, and their Users cannot adopt other users.
                      properties:
                        administrators:
                          description: Administrators lets Users have the tags administrator, monitoring and policymaker, which reach beyond virtualHosts.
                          type: boolean
                        names:
                          description: Names of namespaces.
                          items:
                            maxLength: 63
                            minLength: 1
                            type: string
                          maxItems: 1024
                          type: array
                          x-kubernetes-list-type: set
                        selector:
                          description: Selector matches labels of Namespaces, as in allowedNamespaces.
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  values:
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required: [key, operator]
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                type: string
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                        virtualHosts:
                          description: VirtualHosts that the namespaces may have and use, by their names in the broker; a trailing * matches any suffix.
                          items:
                            maxLength: 255
                            minLength: 1
                            type: string
                          maxItems: 256
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: set
                      required: [virtualHosts]
                      type: object
                      x-kubernetes-validations:
                      - message: an entry of restricted needs names or a selector; an empty selector {} chooses every namespace
                        rule: has(self.names) || has(self.selector)
                    maxItems: 256
                    type: array
                    x-kubernetes-list-type: atomic
                  selector:
                    description: 'Selector chooses such Namespaces by label; an empty one matches all. An operator limited to specific namespaces cannot read labels: use names instead.'
                    properties:
                      matchExpressions:
                        items:
                          properties:
                            key:
                              type: string
                            operator:
                              type: string
                            values:
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                          required: [key, operator]
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                      matchLabels:
                        additionalProperties:
                          type: string
                        type: object
                    type: object
                    x-kubernetes-map-type: atomic
                type: object
                x-kubernetes-validations:
                - message: allowedNamespaces needs names or a selector; an empty selector {} allows every namespace
                  rule: has(self.names) || has(self.selector) || has(self.restricted)
              antiAffinity:
                description: AntiAffinity keeps the pods on different nodes. If none is free, a pod shares one with Preferred, the default, and waits with Required. Changing it restarts the pods.
                enum: [Preferred, Required]
                type: string
              backup:
                description: Backup stores backups of the broker, made while it runs.
                properties:
                  identitySecretName:
                    description: IdentitySecretName is the Secret with a private key of age in "identity", for verify.
                    type: string
                  keep:
                    default: 7
                    description: Keep is the number of backups that are kept. The oldest ones are deleted after a new one has succeeded.
                    format: int32
                    maximum: 10000
                    minimum: 1
                    type: integer
                  recipients:
                    description: Recipients are public keys of age. Backups are encrypted to them, and then include the encryption key.
                    items:
                      pattern: ^age1[a-z0-9]+$
                      type: string
                    maxItems: 16
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                  s3:
                    description: S3 is the bucket for the backups.
                    properties:
                      bucket:
                        description: Bucket, which must exist.
                        maxLength: 63
                        minLength: 3
                        pattern: ^[A-Za-z0-9][A-Za-z0-9._-]*[A-Za-z0-9]$
                        type: string
                      endpoint:
                        description: Endpoint is the URL of a store that is not Amazon's.
                        maxLength: 512
                        pattern: ^https?://[^/\s]+/?$
                        type: string
                      prefix:
                        description: Prefix of the objects; unset, NAMESPACE/NAME of the MessageBroker. Brokers must not share one.
                        maxLength: 512
                        pattern: ^[A-Za-z0-9_.-]+(/[A-Za-z0-9_.-]+)*$
                        type: string
                      region:
                        description: Region of the bucket.
                        maxLength: 64
                        type: string
                      secretName:
                        description: 'SecretName is the Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and ca.crt if the endpoint''s authority is not a public one. Unset, the pods use the cloud identity of the broker''s ServiceAccount: a web identity token, or EKS Pod Identity.'
                        maxLength: 253
                        minLength: 1
                        type: string
                    required: [bucket]
                    type: object
                  schedule:
                    description: Schedule as in a CronJob, in UTC, such as "0 3 * * *".
                    maxLength: 128
                    minLength: 1
                    type: string
                    x-kubernetes-validations:
                    - message: schedule is in UTC and has no time zone
                      rule: '!self.contains(''TZ'')'
                    - message: schedule needs five fields, such as 0 3 * * *, or a word such as @daily
                      rule: self.contains('TZ') || self.matches(r'^(@(yearly|annually|monthly|weekly|daily|midnight|hourly|every .+)|\s*([-*?,/0-9]+\s+){3}[-*?,/0-9A-Za-z]+\s+[-*?,/0-9A-Za-z]+\s*)$')
                  suspend:
                    description: Suspend stops scheduled backups.
                    type: boolean
                  verify:
                    description: Verify restores the newest backup every night, into a volume that is deleted afterwards.
                    type: boolean
                required: [s3, schedule]
                type: object
                x-kubernetes-validations:
                - message: verify needs identitySecretName with recipients
                  rule: '!has(self.recipients) || !has(self.verify) || !self.verify || has(self.identitySecretName)'
              configuration:
                description: Configuration of the broker; unset keys have the broker's defaults.
                properties:
                  additional:
                    description: 'Additional are keys of the broker''s configuration file that have no field here, such as {limits: {tableDepth: 32}}. They override fields; keys set by the rest of the spec are refused.'
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  amqp:
                    description: AMQP holds the AMQP settings.
                    properties:
                      channelMax:
                        description: ChannelMax is the highest channel number of a connection.
                        maximum: 65535
                        minimum: 1
                        type: integer
                      frameMaxBytes:
                        description: FrameMaxBytes is the size of the largest frame.
                        maximum: 16777216
                        minimum: 4096
                        pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole bytes, written like 4096, 64Ki or 1Gi, at least 4096, at most 16777216
                          rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('4096')) && !v.isGreaterThan(quantity('16777216')))
                      heartbeatSeconds:
                        description: HeartbeatSeconds is the time between heartbeats; 0 proposes none.
                        maximum: 65535
                        minimum: 0
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at most 65535s
                          rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''0s'') && v <= duration(''65535s''))'
                    type: object
                  anonymous:
                    description: Anonymous admits clients without a name.
                    type: boolean
                  audit:
                    description: Audit configures the audit log. Changing it restarts the pod.
                    properties:
                      categories:
                        description: Categories to record; unset, all.
                        items:
                          enum: [logins, refusals, changes, topology]
                          type: string
                        type: array
                      stdout:
                        description: Stdout writes the records to the pod's log.
                        type: boolean
                      unknownNames:
                        description: UnknownNames records unknown user names, which may be passwords.
                        type: boolean
                    type: object
                  cipherSuites:
                    description: CipherSuites that clients may use, as OpenSSL or IANA name them. Changing them restarts the pod.
                    items:
                      type: string
                    type: array
                  defaultPasswords:
                    description: DefaultPasswords, such as guest/guest, are accepted from loopback addresses only, or always.
                    enum: [loopback, always]
                    type: string
                  drainSeconds:
                    description: DrainSeconds bounds a graceful stop.
                    maximum: 600
                    minimum: 0
                    pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at most 600s
                      rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''0s'') && v <= duration(''600s''))'
                  durability:
                    description: 'Durability is when stored messages are confirmed, unless the queue overrides it: after the fsync, or, with interval and none, after the write, so that a crash of the machine may lose the newest. Changing it restarts the pod.'
                    enum: [always, interval, none]
                    type: string
                  flapping:
                    description: Flapping bans MQTT clients that reconnect too often.
                    properties:
                      banSeconds:
                        description: BanSeconds that a ban lasts; unset, 300.
                        maximum: 2592000
                        minimum: 0
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at most 2592000s
                          rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''0s'') && v <= duration(''2592000s''))'
                      maxDisconnects:
                        description: MaxDisconnects of a client in a window.
                        maximum: 1000000
                        minimum: 1
                        type: integer
                      windowSeconds:
                        description: WindowSeconds of counting; unset, 60.
                        maximum: 86400
                        minimum: 0
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at most 86400s
                          rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''0s'') && v <= duration(''86400s''))'
                    required: [maxDisconnects]
                    type: object
                  limits:
                    description: Limits bound the resources that clients can use.
                    properties:
                      authFailuresPerMinute:
                        description: AuthFailuresPerMinute of a user at an address; further logins are delayed.
                        format: int64
                        minimum: 1
                        type: integer
                      backlogBytes:
                        description: BacklogBytes of one queue or session, beyond which its publishers wait; unset, only its share of the disk bounds it.
                        minimum: 1
                        pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole bytes, written like 4096, 64Ki or 1Gi, at least 1
                          rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('1')))
                      bodyCacheBytes:
                        description: BodyCacheBytes are bodies of durable messages that are kept in memory.
                        minimum: 1
                        pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole bytes, written like 4096, 64Ki or 1Gi, at least 1
                          rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('1')))
                      channels:
                        description: Channels of one AMQP connection.
                        format: int64
                        minimum: 1
                        type: integer
                      connectTimeoutMillis:
                        description: ConnectTimeoutMillis until a client must be authenticated.
                        minimum: 1
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?(\d+ms)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole milliseconds, written like 500, 500ms, 90s or 7d, at least 1ms
                          rule: 'type(self) == int || !self.contains(''.'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''1ms''))'
                      connections:
                        description: Connections that may be open at once.
                        format: int64
                        minimum: 1
                        type: integer
                      consumerTimeoutMillis:
                        description: ConsumerTimeoutMillis that a consumer of AMQP may hold a delivery, unless its queue sets one, and that a transaction of AMQP 1.0 may be open.
                        minimum: 1
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?(\d+ms)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole milliseconds, written like 500, 500ms, 90s or 7d, at least 1ms
                          rule: 'type(self) == int || !self.contains(''.'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''1ms''))'
                      consumersPerChannel:
                        description: ConsumersPerChannel of AMQP.
                        format: int64
                        minimum: 1
                        type: integer
                      delayedMessages:
                        description: DelayedMessages pending in one virtual host.
                        format: int64
                        minimum: 1
                        type: integer
                      documentBytes:
                        description: DocumentBytes of the devices, documents and jobs of one virtual host; unset, 8 GiB.
                        minimum: 1
                        pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole bytes, written like 4096, 64Ki or 1Gi, at least 1
                          rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('1')))
                      inFlight:
                        description: InFlight messages of one MQTT session that wait for their acknowledgement, in each direction.
                        format: int64
                        maximum: 32767
                        minimum: 1
                        type: integer
                      memoryBudgetBytes:
                        description: MemoryBudgetBytes is all memory that clients can cause on a node; unset, half of the memory that resources.limits allows the broker's container. Beyond their share of it, clients are blocked or refused.
                        minimum: 1
                        pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole bytes, written like 4096, 64Ki or 1Gi, at least 1
                          rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('1')))
                      memoryBytes:
                        description: MemoryBytes of transient messages in queues, from a quarter of which backlogs move to the disk; unset, 40 % of the memory that resources.limits allows the broker's container, or 512 MiB if that is not limited.
                        minimum: 1
                        pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole bytes, written like 4096, 64Ki or 1Gi, at least 1
                          rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('1')))
                      messageBytes:
                        description: MessageBytes of one message's body.
                        maximum: 33554432
                        minimum: 1
                        pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole bytes, written like 4096, 64Ki or 1Gi, at least 1, at most 33554432
                          rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('1')) && !v.isGreaterThan(quantity('33554432')))
                      outboxBytes:
                        description: OutboxBytes that wait to be written to one connection.
                        minimum: 1
                        pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole bytes, written like 4096, 64Ki or 1Gi, at least 1
                          rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('1')))
                      packetBytes:
                        description: PacketBytes of one MQTT packet.
                        maximum: 268435460
                        minimum: 1024
                        pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole bytes, written like 4096, 64Ki or 1Gi, at least 1024, at most 268435460
                          rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('1024')) && !v.isGreaterThan(quantity('268435460')))
                      rates:
                        description: Rates limit clients whose user has no limits of its own.
                        properties:
                          client:
                            description: 'Client is the rate of each client: of an MQTT client id, or of a connection of AMQP.'
                            properties:
                              bytesPerSecond:
                                description: BytesPerSecond of published payloads.
                                minimum: -1
                                pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                                x-kubernetes-int-or-string: true
                                x-kubernetes-validations:
                                - message: must be whole bytes, written like 4096, 64Ki or 1Gi
                                  rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('0')))
                              connectsPerSecond:
                                description: ConnectsPerSecond is the number of new connections; more are refused.
                                format: int64
                                minimum: -1
                                type: integer
                              messagesPerSecond:
                                description: MessagesPerSecond that are published.
                                format: int64
                                minimum: -1
                                type: integer
                            type: object
                          onExcess:
                            description: 'OnExcess is the treatment of clients that exceed a rate: slow-down (the broker reads from them more slowly), drop (messages over the rate are dropped or refused), disconnect.'
                            enum: [slow-down, drop, disconnect]
                            type: string
                          user:
                            description: User is the rate of all connections of a user together.
                            properties:
                              bytesPerSecond:
                                description: BytesPerSecond of published payloads.
                                minimum: -1
                                pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                                x-kubernetes-int-or-string: true
                                x-kubernetes-validations:
                                - message: must be whole bytes, written like 4096, 64Ki or 1Gi
                                  rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('0')))
                              connectsPerSecond:
                                description: ConnectsPerSecond is the number of new connections; more are refused.
                                format: int64
                                minimum: -1
                                type: integer
                              messagesPerSecond:
                                description: MessagesPerSecond that are published.
                                format: int64
                                minimum: -1
                                type: integer
                            type: object
                        type: object
                      retainedMessages:
                        description: RetainedMessages of one virtual host.
                        format: int64
                        minimum: 1
                        type: integer
                      sessionQueueBytes:
                        description: 'SessionQueueBytes of one MQTT session. Default: no limit.'
                        minimum: 1
                        pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole bytes, written like 4096, 64Ki or 1Gi, at least 1
                          rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('1')))
                      sessionQueueMessages:
                        description: 'SessionQueueMessages of one MQTT session; the oldest goes first. Default: no limit.'
                        format: int64
                        minimum: 1
                        type: integer
                      subscriptions:
                        description: Subscriptions of one MQTT session.
                        format: int64
                        minimum: 1
                        type: integer
                      suspendedLinks:
                        description: SuspendedLinks of AMQP 1.0 that may outlive their connections, of one virtual host.
                        format: int64
                        minimum: 1
                        type: integer
                      suspendedLinksPerUser:
                        description: SuspendedLinksPerUser of AMQP 1.0 that may outlive their connections, of one user in one virtual host.
                        format: int64
                        minimum: 1
                        type: integer
                      topicAliases:
                        description: TopicAliases of one MQTT connection, in each direction.
                        format: int64
                        maximum: 65535
                        minimum: 1
                        type: integer
                      topicLevels:
                        description: TopicLevels of a topic, words of a routing key.
                        format: int64
                        minimum: 1
                        type: integer
                      unackedBytes:
                        description: UnackedBytes of deliveries from which a consumer gets no more; unset, 256 MiB.
                        minimum: 65536
                        pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole bytes, written like 4096, 64Ki or 1Gi, at least 65536
                          rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('65536')))
                      unackedPerChannel:
                        description: UnackedPerChannel of AMQP.
                        format: int64
                        minimum: 1
                        type: integer
                      unsettledPerLink:
                        description: UnsettledPerLink is how many deliveries of one sender of AMQP 1.0 the broker remembers until the sender has settled them.
                        format: int64
                        minimum: 1
                        type: integer
                    type: object
                  links:
                    description: Links configures the connections that links make to other systems.
                    properties:
                      allowedNetworks:
                        description: AllowedNetworks are the networks that links may reach; unset, public ones, and private ones for the links of administrators.
                        items:
                          maxLength: 64
                          type: string
                          x-kubernetes-validations:
                          - message: must be an address, or a network such as 10.0.0.0/8
                            rule: isCIDR(self) || isIP(self)
                        maxItems: 64
                        type: array
                        x-kubernetes-list-type: set
                    type: object
                  logLevel:
                    description: LogLevel of the broker.
                    enum: [debug, info, warn, error]
                    type: string
                  minTLSVersion:
                    description: MinTLSVersion that clients may speak. Changing it restarts the pod.
                    enum: ["1.2", "1.3"]
                    type: string
                  mqtt:
                    description: MQTT holds the MQTT settings.
                    properties:
                      dynamicSecurity:
                        description: DynamicSecurity lets MQTT clients manage users and roles with the commands of Mosquitto's dynamic security.
                        type: boolean
                      exchange:
                        description: Exchange is the topic exchange through which MQTT publishes and subscribes. Changing it restarts the pod.
                        maxLength: 255
                        minLength: 1
                        type: string
                      maxKeepAliveSeconds:
                        description: MaxKeepAliveSeconds limits the keep alive of MQTT 5 clients, even those that request none; 0 is no limit.
                        maximum: 65535
                        minimum: 0
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at most 65535s
                          rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''0s'') && v <= duration(''65535s''))'
                      maxSessionExpirySeconds:
                        description: MaxSessionExpirySeconds limits a session's life after disconnect; 4294967295 is no limit.
                        maximum: 4294967295
                        minimum: 1
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at least 1s, at most 4294967295s
                          rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''1s'') && v <= duration(''4294967295s''))'
                      publish:
                        description: 'Publish handles unauthorised messages before MQTT 5, which has reason codes: refuse (the default) closes the connection; drop acknowledges and drops the message, as Mosquitto does.'
                        enum: [refuse, drop]
                        type: string
                      serverMoved:
                        description: ServerMoved permanently redirects all clients, connected and new, to serverReference.
                        type: boolean
                      serverReference:
                        description: ServerReference is where clients of version 5 are sent when the broker stops, such as "other.example:1883"; several are separated by spaces.
                        maxLength: 1024
                        pattern: ^[^ ]+( [^ ]+)*$
                        type: string
                      sharedSubscriptions:
                        description: 'SharedSubscriptions selects the member of a shared subscription for a message: round robin among those with capacity, one until it is full, or by a hash of topic or publisher.'
                        enum: [round-robin, sticky, hash-topic, hash-client]
                        type: string
                      subscribe:
                        description: 'Subscribe handles wildcard subscriptions that exceed the client''s permissions: refuse (the default), or filter, which grants them and delivers only permitted topics.'
                        enum: [refuse, filter]
                        type: string
                      sysIntervalSeconds:
                        description: SysIntervalSeconds is how often the topics $SYS/broker/… of the virtual host "/" are brought up to date; -1 is never.
                        maximum: 86400
                        minimum: -1
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at most 86400s
                          rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''0s'') && v <= duration(''86400s''))'
                      takeover:
                        description: 'Takeover is who may connect with a session''s client id: its owner (the default), or anyone.'
                        enum: [owner, anyone]
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: serverMoved needs serverReference
                      rule: '!has(self.serverMoved) || !self.serverMoved || has(self.serverReference)'
                  pageLogin:
                    description: PageLogin lets the web page log in at an identity provider.
                    properties:
                      audience:
                        description: Audience to ask for.
                        type: string
                      clientID:
                        description: ClientID at the source's issuer.
                        type: string
                      clientSecretRef:
                        description: ClientSecretRef has a confidential client's secret.
                        properties:
                          key:
                            description: Key in the Secret.
                            type: string
                          name:
                            description: Name of the Secret.
                            type: string
                        required: [key, name]
                        type: object
                      idToken:
                        description: IDToken uses the ID token, not the access token.
                        type: boolean
                      scopes:
                        description: Scopes to ask for; unset, openid.
                        items:
                          type: string
                        type: array
                      source:
                        description: Source names a login source of the kind token.
                        type: string
                    required: [clientID, source]
                    type: object
                  proxyProtocol:
                    description: ProxyProtocol lists which load balancers and proxies pass client addresses by the PROXY protocol. Changing it restarts the pod.
                    properties:
                      trustedNetworks:
                        description: TrustedNetworks are those of the proxies, such as 10.0.0.0/8. From elsewhere a header of the protocol is refused.
                        items:
                          maxLength: 64
                          type: string
                          x-kubernetes-validations:
                          - message: must be a network such as 10.0.0.0/8 or fd00::/8
                            rule: isCIDR(self)
                        maxItems: 64
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: set
                    required: [trustedNetworks]
                    type: object
                  scramIterations:
                    description: ScramIterations is the SCRAM iteration count for passwords set from now on; -1 creates no SCRAM keys.
                    maximum: 10000000
                    type: integer
                    x-kubernetes-validations:
                    - message: must be 4096 at least, or -1
                      rule: self == -1 || self >= 4096
                  syncIntervalMillis:
                    description: SyncIntervalMillis within which an fsync follows with durability interval. Changing it restarts the pod.
                    maximum: 60000
                    minimum: 1
                    pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?(\d+ms)?$
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: must be whole milliseconds, written like 500, 500ms, 90s or 7d, at least 1ms, at most 60000ms
                      rule: 'type(self) == int || !self.contains(''.'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''1ms'') && v <= duration(''60000ms''))'
                type: object
              credentials:
                description: Credentials are Secrets with the first users' passwords and the encryption key; unset, those are generated. Changed passwords need no restart.
                properties:
                  admin:
                    description: Admin is the administrator account of the operator.
                    properties:
                      key:
                        default: password
                        description: Key in it.
                        maxLength: 253
                        minLength: 1
                        type: string
                      name:
                        description: Name of the Secret.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required: [name]
                    type: object
                  defaultUser:
                    description: DefaultUser is the user of the binding.
                    properties:
                      key:
                        default: password
                        description: Key in it.
                        maxLength: 253
                        minLength: 1
                        type: string
                      name:
                        description: Name of the Secret.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required: [name]
                    type: object
                  encryptionKey:
                    description: EncryptionKey has the key, of at least 32 bytes, that seals shared access keys and the secrets of links and rules; unset, a key is generated. It must stay the same. Setting it restarts the pods, unless the broker has serviceBus or fleets.
                    properties:
                      key:
                        description: Key in the Secret.
                        type: string
                      name:
                        description: Name of the Secret.
                        type: string
                    required: [key, name]
                    type: object
                type: object
              deviceService:
                description: DeviceService exposes BROKER-devices, with the fields of the same names as in service.
                properties:
                  annotations:
                    additionalProperties:
                      type: string
                    description: Annotations of the Service.
                    type: object
                  externalTrafficPolicy:
                    description: ExternalTrafficPolicy Local keeps the addresses of devices.
                    enum: [Cluster, Local]
                    type: string
                  labels:
                    additionalProperties:
                      type: string
                    description: Labels of the Service.
                    maxProperties: 64
                    type: object
                    x-kubernetes-validations:
                    - message: app.kubernetes.io/name, instance and managed-by are the operator's
                      rule: '!(''app.kubernetes.io/name'' in self || ''app.kubernetes.io/instance'' in self || ''app.kubernetes.io/managed-by'' in self)'
                  loadBalancerSourceRanges:
                    description: LoadBalancerSourceRanges are the networks that may connect.
                    items:
                      maxLength: 64
                      type: string
                      x-kubernetes-validations:
                      - message: must be a network such as 10.0.0.0/8 or fd00::/8
                        rule: isCIDR(self)
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                  trafficDistribution:
                    description: TrafficDistribution of the Service, which keeps clients in their zone or on their node where a pod serves there.
                    enum: [PreferClose, PreferSameZone, PreferSameNode]
                    type: string
                  type:
                    default: ClusterIP
                    description: Type of the Service.
                    enum: [ClusterIP, NodePort, LoadBalancer]
                    type: string
                  withoutTLS:
                    description: WithoutTLS adds the listener iot, at ports 1883 and 80, for devices that cannot speak TLS. Their passwords are then readable on the network. Changing it restarts the pods.
                    type: boolean
                type: object
                x-kubernetes-validations:
                - message: loadBalancerSourceRanges needs type LoadBalancer
                  rule: self.type == 'LoadBalancer' || !has(self.loadBalancerSourceRanges)
              fleets:
                description: Fleets of devices, which connect to the Service BROKER-devices on port 8883, 8443 or 443. Changing them restarts the pods.
                items:
                  description: Fleet is a virtual host with a registry of devices, their documents and their jobs.
                  properties:
                    account:
                      description: Account in ARNs; unset, 000000000000.
                      pattern: ^([0-9]{12})?$
                      type: string
                    dialect:
                      description: 'Dialect is the system whose clients the fleet serves: AWS IoT Core, the Watson IoT Platform, Adafruit IO or EMQX 5; unset, Turnstone''s own. The API of EMQX is at the admin port.'
                      enum: [aws-iot, watson-iot, adafruit-io, emqx]
                      type: string
                    endpoint:
                      description: Endpoint that clients are told; unset, the address that they used.
                      type: string
                    hostNames:
                      description: HostNames by which clients reach this fleet. One fleet may have none, and gets all other clients.
                      items:
                        maxLength: 253
                        pattern: ^[a-z0-9_]([a-z0-9_.-]*[a-z0-9_.])?$
                        type: string
                      maxItems: 16
                      type: array
                      x-kubernetes-list-type: set
                    organization:
                      description: Organization in the client ids of watson-iot; unset, 000000.
                      pattern: ^([a-z0-9]{6})?$
                      type: string
                    region:
                      description: Region in ARNs; unset, us-east-1.
                      pattern: ^[a-z0-9-]{0,32}$
                      type: string
                    vhost:
                      default: /
                      description: VHost of the fleet.
                      maxLength: 255
                      type: string
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-map-keys:
                - vhost
                x-kubernetes-list-type: map
                x-kubernetes-validations:
                - message: 'only one fleet may lack hostNames: it gets all other clients'
                  rule: self.filter(f, !has(f.hostNames) || size(f.hostNames) == 0).size() <= 1
              globalParameters:
                additionalProperties:
                  x-kubernetes-preserve-unknown-fields: true
                description: GlobalParameters are values that the broker keeps for tools, by name. Only cluster_name has an effect on the broker.
                maxProperties: 64
                type: object
              image:
                description: Image of the broker; unset, the operator's default when the broker is created, and afterwards according to upgrades.
                maxLength: 512
                type: string
              imagePullPolicy:
                description: ImagePullPolicy as in a container.
                enum: [Always, IfNotPresent, Never]
                type: string
              imagePullSecrets:
                description: ImagePullSecrets are Secrets in the namespace to pull the image with.
                items:
                  description: LocalReference names an object in the same namespace.
                  properties:
                    name:
                      description: Name of the object.
                      maxLength: 253
                      minLength: 1
                      type: string
                  required: [name]
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-type: atomic
              inheritedMetadata:
                description: InheritedMetadata is labels and annotations that are added to all objects of the broker. Changing it restarts nothing.
                properties:
                  annotations:
                    additionalProperties:
                      type: string
                    description: Annotations of every object.
                    maxProperties: 64
                    type: object
                  labels:
                    additionalProperties:
                      type: string
                    description: Labels of every object.
                    maxProperties: 64
                    type: object
                    x-kubernetes-validations:
                    - message: app.kubernetes.io/name, instance and managed-by are the operator's
                      rule: '!(''app.kubernetes.io/name'' in self || ''app.kubernetes.io/instance'' in self || ''app.kubernetes.io/managed-by'' in self)'
                type: object
              listeners:
                description: Listeners beside that of the admin API; unset, all. Changing them restarts the pod.
                items:
                  enum: [mqtt, mqtts, amqp, amqps, ws, wss, stomp, stomps, stompws, stompwss, openwire, openwires]
                  type: string
                maxItems: 12
                minItems: 1
                type: array
                x-kubernetes-list-type: set
              loginSources:
                description: LoginSources admit clients without a password in the broker, and are asked in order. Changes, also of their Secrets, need no restart.
                items:
                  description: LoginSource is an entry of the chain of login sources.
                  properties:
                    anonymous:
                      description: Anonymous admits clients without a user name.
                      type: object
                    cacheSeconds:
                      description: CacheSeconds is how long a server's answer is used; unset, 60.
                      format: int32
                      maximum: 2147483647
                      minimum: 0
                      type: integer
                    certificate:
                      description: Certificate admits the clients that tls.clientAuthentication has verified.
                      properties:
                        name:
                          description: Name is the attribute with the user's name, such as uri.
                          type: string
                      type: object
                    grants:
                      description: Grants give roles and tags to the users that match.
                      items:
                        description: Grant gives roles and tags.
                        properties:
                          match:
                            additionalProperties:
                              type: string
                            description: Match has patterns by attribute; unset, all users match.
                            type: object
                          roles:
                            description: Roles by their names in the broker, in every virtual host.
                            items:
                              type: string
                            type: array
                          tags:
                            description: Tags as in a User.
                            items:
                              type: string
                            type: array
                        type: object
                      type: array
                    http:
                      description: HTTP asks a web service.
                      properties:
                        emqx:
                          description: EMQX is a service for EMQX.
                          properties:
                            authentication:
                              description: Authentication is the request about a login.
                              properties:
                                body:
                                  additionalProperties:
                                    type: string
                                  description: Body has fields with placeholders.
                                  type: object
                                form:
                                  description: Form sends a form instead of JSON.
                                  type: boolean
                                method:
                                  description: Method is get or post; unset, post.
                                  type: string
                                url:
                                  description: URL, with placeholders such as ${username}.
                                  type: string
                              required: [url]
                              type: object
                            authorization:
                              description: Authorization is the request about a topic, with the same fields.
                              properties:
                                body:
                                  additionalProperties:
                                    type: string
                                  description: Body has fields with placeholders.
                                  type: object
                                form:
                                  description: Form sends a form instead of JSON.
                                  type: boolean
                                method:
                                  description: Method is get or post; unset, post.
                                  type: string
                                url:
                                  description: URL, with placeholders such as ${username}.
                                  type: string
                              required: [url]
                              type: object
                          required: [authentication]
                          type: object
                        headers:
                          description: Headers of every request, each with value or valueSecretRef.
                          items:
                            description: HTTPHeader is a header of requests.
                            properties:
                              name:
                                description: Name of the header.
                                type: string
                              value:
                                description: Value of the header.
                                type: string
                              valueSecretRef:
                                description: ValueSecretRef has a value that is secret.
                                properties:
                                  key:
                                    description: Key in the Secret.
                                    type: string
                                  name:
                                    description: Name of the Secret.
                                    type: string
                                required: [key, name]
                                type: object
                            required: [name]
                            type: object
                          type: array
                        rabbitmq:
                          description: RabbitMQ is a service for rabbitmq_auth_backend_http.
                          properties:
                            method:
                              description: Method is get or post; unset, post.
                              type: string
                            resourceURL:
                              description: ResourceURL is asked about exchanges and queues.
                              type: string
                            topicURL:
                              description: TopicURL is asked about topics.
                              type: string
                            userURL:
                              description: UserURL is asked about logins.
                              type: string
                            virtualHostURL:
                              description: VirtualHostURL is asked about virtual hosts.
                              type: string
                          required: [userURL]
                          type: object
                        tls:
                          description: TLS as in token.
                          properties:
                            caSecretRef:
                              description: CASecretRef has the server's authorities; unset, the public authorities.
                              properties:
                                key:
                                  description: Key in the Secret.
                                  type: string
                                name:
                                  description: Name of the Secret.
                                  type: string
                              required: [key, name]
                              type: object
                            certificateSecretName:
                              description: CertificateSecretName names a Secret with the broker's tls.crt and tls.key.
                              type: string
                            serverName:
                              description: ServerName in the server's certificate; unset, the URL's host.
                              type: string
                          type: object
                      type: object
                    internal:
                      description: Internal stands for the broker's own users, whom the admin API always admits.
                      type: object
                    internalUsers:
                      description: InternalUsers only verifies who a client is; the rights are those of the User with that name.
                      type: boolean
                    ldap:
                      description: LDAP verifies passwords in a directory.
                      properties:
                        bindDN:
                          description: BindDN is the account that searches.
                          type: string
                        bindPasswordSecretRef:
                          description: BindPasswordSecretRef has that account's password.
                          properties:
                            key:
                              description: Key in the Secret.
                              type: string
                            name:
                              description: Name of the Secret.
                              type: string
                          required: [key, name]
                          type: object
                        groupBase:
                          description: GroupBase is where groups are searched; unset, memberOf has them.
                          type: string
                        groupFilter:
                          description: GroupFilter finds the groups of the DN %d.
                          type: string
                        nestedGroups:
                          description: NestedGroups also finds the groups of groups.
                          type: boolean
                        servers:
                          description: Servers are URLs with ldaps or ldap.
                          items:
                            type: string
                          type: array
                        startTLS:
                          description: StartTLS encrypts ldap URLs. The default is true, except on loopback.
                          type: boolean
                        tls:
                          description: TLS as in token.
                          properties:
                            caSecretRef:
                              description: CASecretRef has the server's authorities; unset, the public authorities.
                              properties:
                                key:
                                  description: Key in the Secret.
                                  type: string
                                name:
                                  description: Name of the Secret.
                                  type: string
                              required: [key, name]
                              type: object
                            certificateSecretName:
                              description: CertificateSecretName names a Secret with the broker's tls.crt and tls.key.
                              type: string
                            serverName:
                              description: ServerName in the server's certificate; unset, the URL's host.
                              type: string
                          type: object
                        userAttribute:
                          description: UserAttribute has the user's name in the broker.
                          type: string
                        userBase:
                          description: UserBase is where users are searched.
                          type: string
                        userDN:
                          description: UserDN binds without a search; %u is the user's name.
                          type: string
                        userFilter:
                          description: UserFilter finds a user; unset, (uid=%u).
                          type: string
                      required: [servers]
                      type: object
                    listeners:
                      description: Listeners that ask the source, such as mqtts, or https for the admin API; unset, all.
                      items:
                        type: string
                      type: array
                    maxLoginSeconds:
                      description: MaxLoginSeconds ends a login before its credential expires.
                      format: int32
                      maximum: 2147483647
                      minimum: 0
                      type: integer
                    name:
                      description: Name in the log and in metrics. Renaming a source disconnects its users.
                      pattern: ^[a-z0-9]([a-z0-9-]{0,48}[a-z0-9])?$
                      type: string
                    outageSeconds:
                      description: OutageSeconds is how long rights and keys outlast their server; unset, an hour and a day.
                      format: int32
                      maximum: 2147483647
                      minimum: 0
                      type: integer
                    require:
                      additionalProperties:
                        type: string
                      description: Require refuses users whose attributes do not match these patterns.
                      type: object
                    serviceAccounts:
                      description: ServiceAccounts admits pods by their projected tokens.
                      properties:
                        audiences:
                          description: Audiences of which a token needs one; unset, NAME.NAMESPACE.svc of the broker.
                          items:
                            type: string
                          type: array
                        keysURL:
                          description: KeysURL is where the broker fetches the cluster's keys; unset, the operator copies them from the API server.
                          type: string
                      type: object
                    sharedNames:
                      description: SharedNames makes a name the same user as in other sources.
                      type: boolean
                    timeoutMillis:
                      description: TimeoutMillis is how long a server may take; unset, 4000.
                      format: int32
                      maximum: 2147483647
                      minimum: 0
                      type: integer
                    token:
                      description: Token admits the JSON Web Tokens of one issuer.
                      properties:
                        algorithms:
                          description: Algorithms of signatures; unset, all.
                          items:
                            type: string
                          type: array
                        allowHTTP:
                          description: AllowHTTP allows URLs without TLS.
                          type: boolean
                        anyAudience:
                          description: AnyAudience ignores the claim aud.
                          type: boolean
                        audiences:
                          description: Audiences of which the claim aud needs one.
                          items:
                            type: string
                          type: array
                        discoveryURL:
                          description: DiscoveryURL is the issuer's metadata.
                          type: string
                        ignoreACL:
                          description: IgnoreACL ignores the claim acl.
                          type: boolean
                        issuer:
                          description: Issuer is the claim iss, and the base of the keys' discovery.
                          type: string
                        keys:
                          description: Keys in Secrets.
                          items:
                            description: TokenKey verifies tokens.
                            properties:
                              id:
                                description: ID is the tokens' kid.
                                type: string
                              publicKeySecretRef:
                                description: PublicKeySecretRef has public keys in PEM form, or JSON Web Keys.
                                properties:
                                  key:
                                    description: Key in the Secret.
                                    type: string
                                  name:
                                    description: Name of the Secret.
                                    type: string
                                required: [key, name]
                                type: object
                              sharedSecretRef:
                                description: SharedSecretRef has an HMAC secret of at least 32 bytes.
                                properties:
                                  key:
                                    description: Key in the Secret.
                                    type: string
                                  name:
                                    description: Name of the Secret.
                                    type: string
                                required: [key, name]
                                type: object
                            type: object
                          type: array
                        keysURL:
                          description: KeysURL is the issuer's JSON Web Key Set.
                          type: string
                        scopeAliases:
                          additionalProperties:
                            items:
                              type: string
                            type: array
                          description: ScopeAliases replace a scope by others.
                          type: object
                        scopeClaims:
                          description: ScopeClaims have further scopes.
                          items:
                            type: string
                          type: array
                        scopePrefix:
                          description: ScopePrefix begins this broker's scopes; unset, the first audience and a dot.
                          type: string
                        tls:
                          description: TLS to the issuer.
                          properties:
                            caSecretRef:
                              description: CASecretRef has the server's authorities; unset, the public authorities.
                              properties:
                                key:
                                  description: Key in the Secret.
                                  type: string
                                name:
                                  description: Name of the Secret.
                                  type: string
                              required: [key, name]
                              type: object
                            certificateSecretName:
                              description: CertificateSecretName names a Secret with the broker's tls.crt and tls.key.
                              type: string
                            serverName:
                              description: ServerName in the server's certificate; unset, the URL's host.
                              type: string
                          type: object
                        topicsNeedKeys:
                          description: TopicsNeedKeys lets no scope without a key grant topics.
                          type: boolean
                        userClaims:
                          description: UserClaims have the user's name; unset, sub.
                          items:
                            type: string
                          type: array
                      type: object
                    userPrefix:
                      description: UserPrefix is put in front of its users' names.
                      type: string
                    virtualHosts:
                      description: VirtualHosts that its users may enter; unset, all.
                      items:
                        type: string
                      type: array
                  required: [name]
                  type: object
                  x-kubernetes-validations:
                  - message: a login source needs exactly one of serviceAccounts, token, ldap, http, certificate, internal and anonymous
                    rule: '[has(self.serviceAccounts), has(self.token), has(self.ldap), has(self.http), has(self.certificate), has(self.internal), has(self.anonymous)].exists_one(k, k)'
                maxItems: 32
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              maintenanceWindows:
                description: MaintenanceWindows are the times at which the operator may begin to restart pods that serve; unset, any time.
                items:
                  description: MaintenanceWindow is a time of the week in which pods may be restarted.
                  properties:
                    days:
                      description: Days on which the window opens; unset, every day.
                      items:
                        enum: [Monday, Tuesday, Wednesday, Thursday, Friday, Saturday, Sunday]
                        type: string
                      maxItems: 7
                      type: array
                      x-kubernetes-list-type: set
                    duration:
                      description: Duration is how long the window stays open, from 1m to 7d.
                      maxLength: 32
                      pattern: ^([0-9]{1,5}d)?([0-9]{1,6}h)?([0-9]{1,7}m)?([0-9]{1,9}s)?$
                      type: string
                    start:
                      description: Start is the time of day at which the window opens, such as "22:30".
                      pattern: ^([01][0-9]|2[0-3]):[0-5][0-9]$
                      type: string
                    timeZone:
                      description: TimeZone of days and start, such as Europe/Berlin; unset, UTC.
                      maxLength: 64
                      type: string
                  required: [duration, start]
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-type: atomic
              management:
                description: Management exposes the broker's web page. Changing it restarts nothing.
                properties:
                  ingress:
                    description: Ingress, as in webSocket, exposes the page and the admin API; networkPolicy.adminFrom must list its controller.
                    properties:
                      annotations:
                        additionalProperties:
                          type: string
                        description: Annotations of the Ingress, such as timeouts.
                        type: object
                      className:
                        description: ClassName of the controller; unset, the cluster's default.
                        maxLength: 253
                        minLength: 1
                        type: string
                      host:
                        description: Host that clients name.
                        maxLength: 253
                        minLength: 1
                        type: string
                      tlsSecretRef:
                        description: TLSSecretRef names the Secret with the certificate that the Ingress shows; unset, it serves without TLS.
                        properties:
                          name:
                            description: Name of the object.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required: [name]
                        type: object
                    required: [host]
                    type: object
                type: object
              networkPolicy:
                description: NetworkPolicy restricts who may connect, where the cluster enforces it. Unset, only the admin port is restricted.
                properties:
                  adminFrom:
                    description: AdminFrom are the peers that may connect to the port of the admin API and of the metrics, beside the namespace of the operator; empty adds none.
                    items:
                      properties:
                        ipBlock:
                          properties:
                            cidr:
                              type: string
                            except:
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                          required: [cidr]
                          type: object
                        namespaceSelector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  values:
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required: [key, operator]
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                type: string
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                        podSelector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  values:
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required: [key, operator]
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                type: string
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                  enabled:
                    default: true
                    description: 'Enabled false creates no NetworkPolicy: only your own apply.'
                    type: boolean
                  from:
                    description: From are the peers, as in a NetworkPolicy, that may connect to the ports of clients and devices; empty allows all.
                    items:
                      properties:
                        ipBlock:
                          properties:
                            cidr:
                              type: string
                            except:
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                          required: [cidr]
                          type: object
                        namespaceSelector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  values:
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required: [key, operator]
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                type: string
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                        podSelector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  values:
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required: [key, operator]
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                type: string
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                  loginServers:
                    description: LoginServers are the peers to which the broker may connect while a login source has a server; empty allows all.
                    items:
                      properties:
                        ipBlock:
                          properties:
                            cidr:
                              type: string
                            except:
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                          required: [cidr]
                          type: object
                        namespaceSelector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  values:
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required: [key, operator]
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                type: string
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                        podSelector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  values:
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required: [key, operator]
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                type: string
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              nodeSelector:
                additionalProperties:
                  type: string
                description: NodeSelector as in a pod.
                type: object
              openWire:
                description: OpenWire, set to {}, serves ActiveMQ's clients, on ports 61616 and, with TLS, 61617. Setting and removing it restarts the pods.
                type: object
              podDisruptionBudget:
                description: PodDisruptionBudget configures the budget that lets one pod be evicted at a time.
                properties:
                  enabled:
                    default: true
                    description: Enabled false creates no budget, for platforms that forbid budgets or bring their own.
                    type: boolean
                type: object
              podTemplate:
                description: PodTemplate is a strategic merge patch of the pod's template, such as for variables, volumes or sidecars. The broker's container is called broker. A patch may not grant privileges on the node or of another service account, nor change the broker's command, image or mounts.
                type: object
                x-kubernetes-preserve-unknown-fields: true
              priorityClassName:
                description: PriorityClassName as in a pod.
                maxLength: 253
                type: string
              probes:
                description: Probes changes the timing of the broker's probes. Changing it restarts the pods.
                properties:
                  liveness:
                    description: Liveness restarts a container that does not respond; by default after 6 failures, 10 seconds apart.
                    properties:
                      failureThreshold:
                        description: FailureThreshold is the number of failed attempts in a row after which the probe fails.
                        format: int32
                        maximum: 100000
                        minimum: 1
                        type: integer
                      periodSeconds:
                        description: PeriodSeconds is the time between two attempts.
                        maximum: 3600
                        minimum: 1
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at least 1s, at most 3600s
                          rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''1s'') && v <= duration(''3600s''))'
                      timeoutSeconds:
                        description: TimeoutSeconds is how long an attempt may take; unset, 2.
                        maximum: 3600
                        minimum: 1
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at least 1s, at most 3600s
                          rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''1s'') && v <= duration(''3600s''))'
                    type: object
                  readiness:
                    description: Readiness takes a pod that does not serve out of the Services; by default after 2 failures, 2 seconds apart.
                    properties:
                      failureThreshold:
                        description: FailureThreshold is the number of failed attempts in a row after which the probe fails.
                        format: int32
                        maximum: 100000
                        minimum: 1
                        type: integer
                      periodSeconds:
                        description: PeriodSeconds is the time between two attempts.
                        maximum: 3600
                        minimum: 1
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at least 1s, at most 3600s
                          rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''1s'') && v <= duration(''3600s''))'
                      timeoutSeconds:
                        description: TimeoutSeconds is how long an attempt may take; unset, 2.
                        maximum: 3600
                        minimum: 1
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at least 1s, at most 3600s
                          rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''1s'') && v <= duration(''3600s''))'
                    type: object
                  startup:
                    description: Startup waits for the admin listener of a new container; by default 60 times, every 2 seconds.
                    properties:
                      failureThreshold:
                        description: FailureThreshold is the number of failed attempts in a row after which the probe fails.
                        format: int32
                        maximum: 100000
                        minimum: 1
                        type: integer
                      periodSeconds:
                        description: PeriodSeconds is the time between two attempts.
                        maximum: 3600
                        minimum: 1
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at least 1s, at most 3600s
                          rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''1s'') && v <= duration(''3600s''))'
                      timeoutSeconds:
                        description: TimeoutSeconds is how long an attempt may take; unset, 2.
                        maximum: 3600
                        minimum: 1
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at least 1s, at most 3600s
                          rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''1s'') && v <= duration(''3600s''))'
                    type: object
                type: object
              progressDeadline:
                description: ProgressDeadline is how long a change or an outage may go without progress before the broker is Stalled, and how long an object in it may wait; unset, 10m.
                maxLength: 32
                pattern: ^([0-9]{1,5}d)?([0-9]{1,6}h)?([0-9]{1,7}m)?([0-9]{1,9}s)?$
                type: string
              replicas:
                default: 1
                description: 'Replicas is the number of pods: 1, 3 or 5, each with all data; or 0 to hibernate the broker, which keeps the data.'
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
                x-kubernetes-validations:
                - message: 'replicas must be 1, 3 or 5, or 0 to hibernate: a majority must agree, so 2 pods survive no more failures than 1, and 4 no more than 3'
                  rule: self in [0, 1, 3, 5]
              resources:
                description: Resources of the broker's container; unset, 100m CPU and 256Mi of memory are requested and nothing is limited. A value replaces both requests.
                properties:
                  limits:
                    additionalProperties:
                      anyOf: [{type: integer}, {type: string}]
                      pattern: ^[+-]?(\d{1,30}(\.\d{0,30})?|\.\d{1,30})([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d{1,2})?$
                      x-kubernetes-int-or-string: true
                    type: object
                    x-kubernetes-validations:
                    - message: 'the suffix m means thousandths of a byte, so memory of 512m is half a byte: write 512Mi'
                      optionalOldSelf: true
                      rule: '!(''memory'' in self) || type(self[''memory'']) == int || !self[''memory''].endsWith(''m'') || !quantity(self[''memory'']).isLessThan(quantity(''1Mi'')) || oldSelf.hasValue() && ''memory'' in oldSelf.value() && self[''memory''] == oldSelf.value()[''memory'']'
                  requests:
                    additionalProperties:
                      anyOf: [{type: integer}, {type: string}]
                      pattern: ^[+-]?(\d{1,30}(\.\d{0,30})?|\.\d{1,30})([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d{1,2})?$
                      x-kubernetes-int-or-string: true
                    type: object
                    x-kubernetes-validations:
                    - message: 'the suffix m means thousandths of a byte, so memory of 512m is half a byte: write 512Mi'
                      optionalOldSelf: true
                      rule: '!(''memory'' in self) || type(self[''memory'']) == int || !self[''memory''].endsWith(''m'') || !quantity(self[''memory'']).isLessThan(quantity(''1Mi'')) || oldSelf.hasValue() && ''memory'' in oldSelf.value() && self[''memory''] == oldSelf.value()[''memory'']'
                type: object
              restore:
                description: Restore fills a new broker with the data of a backup, which may come from another broker. A volume with data stays as it is.
                properties:
                  backupRef:
                    description: BackupRef names a Backup in the namespace, in place of s3 and name.
                    properties:
                      name:
                        description: Name of the object.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required: [name]
                    type: object
                  identitySecretName:
                    description: IdentitySecretName is the Secret with a private key of age in "identity", for an encrypted backup.
                    type: string
                  links:
                    description: Links is the state in which the restored links and rules begin; unset, Paused if the backup is of a broker with another name or namespace. A paused link or rule runs once a Link or Rule object declares it, and all run once this is Running.
                    enum: [Paused, Running]
                    type: string
                  name:
                    description: Name of the backup, as status.backup.lastName has it; unset, the newest.
                    maxLength: 255
                    pattern: ^[A-Za-z0-9_.-]+$
                    type: string
                  policy:
                    description: 'Policy is what a new broker does if the store confirms that it has no backup: it waits with Required, the default, and starts empty with IfAvailable. It waits in any case for a store that it cannot read.'
                    enum: [Required, IfAvailable]
                    type: string
                  s3:
                    description: S3 is where the backup is, as in spec.backup. Without a prefix it is one of a broker of this namespace and name.
                    properties:
                      bucket:
                        description: Bucket, which must exist.
                        maxLength: 63
                        minLength: 3
                        pattern: ^[A-Za-z0-9][A-Za-z0-9._-]*[A-Za-z0-9]$
                        type: string
                      endpoint:
                        description: Endpoint is the URL of a store that is not Amazon's.
                        maxLength: 512
                        pattern: ^https?://[^/\s]+/?$
                        type: string
                      prefix:
                        description: Prefix of the objects; unset, NAMESPACE/NAME of the MessageBroker. Brokers must not share one.
                        maxLength: 512
                        pattern: ^[A-Za-z0-9_.-]+(/[A-Za-z0-9_.-]+)*$
                        type: string
                      region:
                        description: Region of the bucket.
                        maxLength: 64
                        type: string
                      secretName:
                        description: 'SecretName is the Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and ca.crt if the endpoint''s authority is not a public one. Unset, the pods use the cloud identity of the broker''s ServiceAccount: a web identity token, or EKS Pod Identity.'
                        maxLength: 253
                        minLength: 1
                        type: string
                    required: [bucket]
                    type: object
                type: object
                x-kubernetes-validations:
                - message: 'policy IfAvailable takes the newest backup: remove name and backupRef, or the policy'
                  rule: '!has(self.policy) || self.policy == ''Required'' || !(has(self.name) || has(self.backupRef))'
                - message: restore needs either backupRef, or s3 with an optional name
                  rule: 'has(self.backupRef) ? !has(self.s3) && !has(self.name) : has(self.s3)'
              routes:
                description: Routes lead from Gateways to listeners of MQTT, AMQP, STOMP, OpenWire and devices.
                items:
                  description: ListenerRoute passes traffic from Gateways through to a listener.
                  properties:
                    hostnames:
                      description: Hostnames make it a TLSRoute, for clients that name one of them in their TLS handshake. Without them it is a TCPRoute, which has a port of the Gateway for itself.
                      items:
                        maxLength: 253
                        minLength: 1
                        type: string
                      maxItems: 16
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: set
                    listener:
                      description: Listener that gets the traffic; iots is the listener of fleets.
                      enum: [mqtt, mqtts, amqp, amqps, stomp, stomps, openwire, openwires, iots]
                      type: string
                    parentRefs:
                      description: ParentRefs are the Gateways to attach to.
                      items:
                        description: GatewayReference names a Gateway.
                        properties:
                          name:
                            description: Name of the Gateway.
                            maxLength: 253
                            minLength: 1
                            type: string
                          namespace:
                            description: Namespace of the Gateway; unset, that of the MessageBroker.
                            maxLength: 63
                            type: string
                          sectionName:
                            description: SectionName is a listener of the Gateway; unset, all.
                            maxLength: 253
                            type: string
                        required: [name]
                        type: object
                      maxItems: 16
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: atomic
                  required: [listener, parentRefs]
                  type: object
                  x-kubernetes-validations:
                  - message: 'hostnames require TLS: only mqtts, amqps, stomps, openwires and iots have them'
                    rule: '!has(self.hostnames) || self.listener in [''mqtts'', ''amqps'', ''stomps'', ''openwires'', ''iots'']'
                maxItems: 9
                type: array
                x-kubernetes-list-map-keys:
                - listener
                x-kubernetes-list-type: map
              securityContext:
                description: SecurityContext has the user and groups of the pods, also those of backups; unset, 65532. Changing it restarts the pods.
                properties:
                  fsGroup:
                    description: FSGroup is the group that gets the files of the volumes; unset, runAsGroup.
                    format: int64
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                  runAsGroup:
                    description: RunAsGroup is the id of the primary group; unset, runAsUser.
                    format: int64
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                  runAsUser:
                    description: RunAsUser is the id of the user, which cannot be root.
                    format: int64
                    maximum: 2147483647
                    minimum: 1
                    type: integer
                  supplementalGroups:
                    description: SupplementalGroups are further groups of the user.
                    items:
                      format: int64
                      maximum: 2147483647
                      minimum: 0
                      type: integer
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              service:
                default: {}
                description: Service describes the Services for clients.
                properties:
                  annotations:
                    additionalProperties:
                      type: string
                    description: Annotations of the Service, such as those that load balancers read.
                    type: object
                  externalTrafficPolicy:
                    description: ExternalTrafficPolicy Local keeps the addresses of clients, which then reach only the node of the pod.
                    enum: [Cluster, Local]
                    type: string
                  ipFamilies:
                    description: IPFamilies of the Services, the first one primary. The broker itself listens on all.
                    items:
                      enum: [IPv4, IPv6]
                      type: string
                    maxItems: 2
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: set
                  ipFamilyPolicy:
                    description: IPFamilyPolicy of the Services.
                    enum: [SingleStack, PreferDualStack, RequireDualStack]
                    type: string
                  labels:
                    additionalProperties:
                      type: string
                    description: Labels of the Services for clients.
                    maxProperties: 64
                    type: object
                    x-kubernetes-validations:
                    - message: app.kubernetes.io/name, instance and managed-by are the operator's
                      rule: '!(''app.kubernetes.io/name'' in self || ''app.kubernetes.io/instance'' in self || ''app.kubernetes.io/managed-by'' in self)'
                  loadBalancerClass:
                    description: LoadBalancerClass chooses the implementation; it cannot be changed while the type is LoadBalancer.
                    maxLength: 316
                    minLength: 1
                    type: string
                  loadBalancerSourceRanges:
                    description: LoadBalancerSourceRanges are the networks from which the load balancer takes clients, such as 10.0.0.0/8.
                    items:
                      maxLength: 64
                      type: string
                      x-kubernetes-validations:
                      - message: must be a network such as 10.0.0.0/8 or fd00::/8
                        rule: isCIDR(self)
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                  nodePorts:
                    description: NodePorts are fixed ports of nodes; those that are unset are given by the cluster.
                    properties:
                      admin:
                        description: Admin is the port for the admin API.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      amqp:
                        description: AMQP is the port for AMQP.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      amqps:
                        description: AMQPS is the port for AMQP with TLS.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      mqtt:
                        description: MQTT is the port for MQTT.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      mqtts:
                        description: MQTTS is the port for MQTT with TLS.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      openwire:
                        description: OpenWire is the port for OpenWire.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      openwires:
                        description: OpenWires is the port for OpenWire with TLS.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      stomp:
                        description: STOMP is the port for STOMP.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      stomps:
                        description: STOMPS is the port for STOMP with TLS.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      stompws:
                        description: STOMPWS is the port for STOMP over WebSocket.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      stompwss:
                        description: STOMPWSS is the port for STOMP over WebSocket with TLS.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      ws:
                        description: WS is the port for WebSocket.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      wss:
                        description: WSS is the port for WebSocket with TLS.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                    type: object
                  ports:
                    description: Ports that the Service BROKER-external exposes. Unset, the clients' ports with TLS and the ports in nodePorts. Inside the cluster all ports are reached.
                    items:
                      enum: [mqtt, mqtts, amqp, amqps, https, ws, wss, stomp, stomps, stompws, stompwss, openwire, openwires]
                      type: string
                    maxItems: 13
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: set
                  trafficDistribution:
                    description: TrafficDistribution of the Services for clients, which keeps clients in their zone or on their node where a pod serves there.
                    enum: [PreferClose, PreferSameZone, PreferSameNode]
                    type: string
                  type:
                    default: ClusterIP
                    description: Type of the Service.
                    enum: [ClusterIP, NodePort, LoadBalancer]
                    type: string
                type: object
                x-kubernetes-validations:
                - message: loadBalancerClass and loadBalancerSourceRanges need type LoadBalancer
                  rule: self.type == 'LoadBalancer' || !(has(self.loadBalancerClass) || has(self.loadBalancerSourceRanges))
                - message: nodePorts and externalTrafficPolicy need type NodePort or LoadBalancer
                  rule: self.type != 'ClusterIP' || !(has(self.nodePorts) || has(self.externalTrafficPolicy))
                - message: ports are those that are reached from outside and need type NodePort or LoadBalancer
                  rule: self.type != 'ClusterIP' || !has(self.ports)
                - message: two ipFamilies need ipFamilyPolicy PreferDualStack or RequireDualStack
                  rule: '!has(self.ipFamilies) || self.ipFamilies.size() < 2 || has(self.ipFamilyPolicy) && self.ipFamilyPolicy != ''SingleStack'''
              serviceAccount:
                description: ServiceAccount of the pods; unset, one without permissions.
                properties:
                  annotations:
                    additionalProperties:
                      type: string
                    description: Annotations, such as those by which a cloud gives its pods an identity.
                    type: object
                  name:
                    description: Name of an existing one. Changing it restarts the pod.
                    maxLength: 253
                    minLength: 1
                    type: string
                type: object
                x-kubernetes-validations:
                - message: annotations are for the ServiceAccount that the operator makes, name is for another one
                  rule: '!(has(self.name) && has(self.annotations))'
              serviceBus:
                description: ServiceBus lets amqp and amqps serve Azure Service Bus too, and adds port 443. Setting and removing it restarts the pods.
                properties:
                  vhost:
                    description: VHost is for users with permissions in several virtual hosts; unset, /.
                    maxLength: 255
                    type: string
                type: object
              standalone:
                description: Standalone runs one pod without a peer listener, which keeps transient messages off the disk. Changing it restarts the pod. Unset, it is false for new brokers and unchanged for others.
                type: boolean
              stomp:
                description: STOMP serves STOMP, on ports 61613 and, with TLS, 61614. Changing it restarts the pods.
                properties:
                  webSocket:
                    description: WebSocket adds STOMP over WebSocket, on ports 15674 and, with TLS, 15673. The ports of spec.webSocket serve STOMP in any case.
                    type: boolean
                type: object
              storage:
                default: {}
                description: Storage is the volume that holds messages and metadata.
                properties:
                  deletionPolicy:
                    default: Retain
                    description: DeletionPolicy is the treatment of the volume and the generated credentials when the MessageBroker is deleted. With Retain, a new MessageBroker of the same name uses them again.
                    enum: [Retain, Delete]
                    type: string
                  ephemeral:
                    description: 'Ephemeral creates no volume: replacing the pod loses all data. It is for tests and previews.'
                    type: boolean
                  size:
                    anyOf: [{type: integer}, {type: string}]
                    default: 10Gi
                    description: Size of the volume. It grows where the storage class allows it. A size that was not granted can be taken back; a volume that has grown stays as large when the size is set back.
                    pattern: ^[+-]?(\d{1,30}(\.\d{0,30})?|\.\d{1,30})([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d{1,2})?$
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: 'storage.size must be at least 512Mi: the journal needs room for its segments'
                      rule: quantity(string(self)).compareTo(quantity('512Mi')) >= 0
                  storageClassName:
                    description: StorageClassName of the volume; unset, the cluster's default class. When it is set to another class, several replicas move to new volumes one pod at a time.
                    maxLength: 253
                    type: string
                  volumeAttributesClassName:
                    description: VolumeAttributesClassName of the volumes, such as for their IOPS. A change restarts no pod. Without it the volumes keep their class.
                    maxLength: 253
                    minLength: 1
                    type: string
                type: object
                x-kubernetes-validations:
                - message: 'storage.ephemeral cannot be changed: the data would be lost'
                  rule: (has(self.ephemeral) && self.ephemeral) == (has(oldSelf.ephemeral) && oldSelf.ephemeral)
              tls:
                description: TLS configures the server certificate and client certificates. Unset, a generated certificate authority issues the server certificate.
                properties:
                  authority:
                    description: Authority configures the broker's own certificate authority.
                    properties:
                      overlap:
                        description: Overlap is how long the new authority is trusted before it signs, and how long the old authority is trusted afterwards; unset, 1h. Clients must read ca.crt again within this time. Less than 5m counts as 5m, which pods need to see a changed Secret.
                        maxLength: 32
                        pattern: ^([0-9]{1,5}d)?([0-9]{1,6}h)?([0-9]{1,7}m)?([0-9]{1,9}s)?$
                        type: string
                      revision:
                        description: Revision starts a rotation when it is raised. The condition AuthorityRotated shows the progress.
                        format: int32
                        maximum: 2147483647
                        minimum: 0
                        type: integer
                      secretRef:
                        description: SecretRef names a Secret with the self-signed authority in tls.crt and tls.key; unset, one is generated. Another authority in the Secret starts a rotation.
                        properties:
                          name:
                            description: Name of the object.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required: [name]
                        type: object
                    type: object
                    x-kubernetes-validations:
                    - message: 'secretRef and revision exclude each other: to rotate the authority, change its Secret'
                      rule: '!(has(self.secretRef) && has(self.revision))'
                  clientAuthentication:
                    description: ClientAuthentication configures client certificates; unset, none are requested.
                    properties:
                      caSecretRef:
                        description: CASecretRef names the Secret with the certificate authorities of clients, in PEM.
                        properties:
                          key:
                            default: ca.crt
                            description: Key in it.
                            maxLength: 253
                            minLength: 1
                            type: string
                          name:
                            description: Name of the Secret.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required: [name]
                        type: object
                      crlSecretRef:
                        description: CRLSecretRef names the Secret with the revocation lists of those authorities, in PEM or DER.
                        properties:
                          key:
                            default: ca.crl
                            description: Key in it.
                            maxLength: 253
                            minLength: 1
                            type: string
                          name:
                            description: Name of the Secret.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required: [name]
                        type: object
                      mode:
                        default: Optional
                        description: Mode Optional accepts clients without a certificate, which then need a password. Required refuses them on every port except that of the admin API, because probes have no certificate.
                        enum: [Optional, Required]
                        type: string
                      userFrom:
                        description: UserFrom selects the name in a client certificate that is the user name; unset, the first one present of CommonName, DNSName and Email. Changing it takes effect without a restart.
                        enum: [CommonName, DNSName, Email, URI]
                        type: string
                    required: [caSecretRef]
                    type: object
                  dnsNames:
                    description: DNSNames of the certificate. With the broker's own CA they are added to the Service names; with an issuer they replace them, since public issuers refuse cluster-internal names.
                    items:
                      maxLength: 253
                      minLength: 1
                      pattern: ^(\*\.)?[a-zA-Z0-9]([-a-zA-Z0-9.]*[a-zA-Z0-9])?$
                      type: string
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: set
                  issuerRef:
                    description: IssuerRef names the cert-manager issuer of the Certificate. Until it is issued, the broker's own CA provides one.
                    properties:
                      group:
                        default: cert-manager.io
                        description: Group of the kind.
                        maxLength: 253
                        minLength: 1
                        type: string
                      kind:
                        default: Issuer
                        description: Kind is Issuer, ClusterIssuer, or that of an external issuer.
                        maxLength: 63
                        minLength: 1
                        type: string
                      name:
                        description: Name of the issuer.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required: [name]
                    type: object
                  listeners:
                    description: Listeners that show another certificate. Adding and removing one restarts the pod.
                    items:
                      description: ListenerCertificate is the certificate of one listener.
                      properties:
                        listener:
                          description: Listener; https is that of the admin API, iots that of fleets.
                          enum: [mqtts, amqps, wss, https, iots, stomps, stompwss, openwires]
                          type: string
                        secretRef:
                          description: SecretRef names its Secret, as spec.tls.secretRef does; unset, the broker's own authority issues the certificate.
                          properties:
                            name:
                              description: Name of the object.
                              maxLength: 253
                              minLength: 1
                              type: string
                          required: [name]
                          type: object
                      required: [listener]
                      type: object
                    maxItems: 8
                    type: array
                    x-kubernetes-list-map-keys:
                    - listener
                    x-kubernetes-list-type: map
                  secretRef:
                    description: SecretRef names a Secret of type kubernetes.io/tls with tls.crt and tls.key, and, if clients do not trust its authority anyway, ca.crt.
                    properties:
                      name:
                        description: Name of the object.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required: [name]
                    type: object
                type: object
                x-kubernetes-validations:
                - message: 'secretRef and issuerRef exclude each other: a certificate has one source'
                  rule: '!(has(self.secretRef) && has(self.issuerRef))'
                - message: 'dnsNames are for certificates that are issued: the one of secretRef has its names already'
                  rule: '!(has(self.secretRef) && has(self.dnsNames))'
              tolerations:
                description: Tolerations as in a pod.
                items:
                  properties:
                    effect:
                      type: string
                    key:
                      type: string
                    operator:
                      type: string
                    tolerationSeconds:
                      format: int64
                      type: integer
                    value:
                      type: string
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              topologySpreadConstraints:
                description: TopologySpreadConstraints as in a pod.
                items:
                  properties:
                    labelSelector:
                      properties:
                        matchExpressions:
                          items:
                            properties:
                              key:
                                type: string
                              operator:
                                type: string
                              values:
                                items:
                                  type: string
                                type: array
                                x-kubernetes-list-type: atomic
                            required: [key, operator]
                            type: object
                          type: array
                          x-kubernetes-list-type: atomic
                        matchLabels:
                          additionalProperties:
                            type: string
                          type: object
                      type: object
                      x-kubernetes-map-type: atomic
                    matchLabelKeys:
                      items:
                        type: string
                      type: array
                      x-kubernetes-list-type: atomic
                    maxSkew:
                      format: int32
                      maximum: 2147483647
                      minimum: -2147483648
                      type: integer
                    minDomains:
                      format: int32
                      maximum: 2147483647
                      minimum: -2147483648
                      type: integer
                    nodeAffinityPolicy:
                      type: string
                    nodeTaintsPolicy:
                      type: string
                    topologyKey:
                      type: string
                    whenUnsatisfiable:
                      type: string
                  required: [maxSkew, topologyKey, whenUnsatisfiable]
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-type: atomic
              upgrades:
                description: 'Upgrades handles a new default image, if image is unset: Manual only sets the condition UpgradeAvailable, Automatic upgrades one broker at a time.'
                enum: [Manual, Automatic]
                type: string
              webSocket:
                description: WebSocket serves MQTT over WebSocket, on ports 8083 and, with TLS, 8084. Setting and removing it restarts the pod.
                properties:
                  gateway:
                    description: Gateway exposes it by an HTTPRoute of the Gateway API.
                    properties:
                      hostnames:
                        description: Hostnames that clients name; none is all of the Gateway.
                        items:
                          maxLength: 253
                          minLength: 1
                          type: string
                        maxItems: 16
                        type: array
                        x-kubernetes-list-type: set
                      parentRefs:
                        description: ParentRefs are the Gateways to attach to.
                        items:
                          description: GatewayReference names a Gateway.
                          properties:
                            name:
                              description: Name of the Gateway.
                              maxLength: 253
                              minLength: 1
                              type: string
                            namespace:
                              description: Namespace of the Gateway; unset, that of the MessageBroker.
                              maxLength: 63
                              type: string
                            sectionName:
                              description: SectionName is a listener of the Gateway; unset, all.
                              maxLength: 253
                              type: string
                          required: [name]
                          type: object
                        maxItems: 16
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: atomic
                    required: [parentRefs]
                    type: object
                  ingress:
                    description: Ingress exposes it outside the cluster.
                    properties:
                      annotations:
                        additionalProperties:
                          type: string
                        description: Annotations of the Ingress, such as timeouts.
                        type: object
                      className:
                        description: ClassName of the controller; unset, the cluster's default.
                        maxLength: 253
                        minLength: 1
                        type: string
                      host:
                        description: Host that clients name.
                        maxLength: 253
                        minLength: 1
                        type: string
                      tlsSecretRef:
                        description: TLSSecretRef names the Secret with the certificate that the Ingress shows; unset, it serves without TLS.
                        properties:
                          name:
                            description: Name of the object.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required: [name]
                        type: object
                    required: [host]
                    type: object
                  origins:
                    description: Origins of pages that may connect, such as *.example.com; none is all. Changing it restarts the pod.
                    items:
                      maxLength: 253
                      minLength: 1
                      type: string
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                  path:
                    description: Path that requests must have; unset, any will do. Changing it restarts the pod.
                    maxLength: 255
                    pattern: ^/[^?#\s]*$
                    type: string
                type: object
            type: object
            x-kubernetes-validations:
            - message: 'several replicas need volumes and a peer listener: unset standalone and storage.ephemeral'
              rule: '!has(self.replicas) || self.replicas <= 1 || !(has(self.standalone) && self.standalone || has(self.storage) && has(self.storage.ephemeral) && self.storage.ephemeral)'
            - message: deviceService needs fleets
              optionalOldSelf: true
              rule: '!(has(self.deviceService) && (!has(self.fleets) || size(self.fleets) == 0)) || oldSelf.hasValue() && has(oldSelf.value().deviceService) && (!has(oldSelf.value().fleets) || size(oldSelf.value().fleets) == 0)'
            - message: the listeners ws and wss need webSocket
              optionalOldSelf: true
              rule: '!(has(self.listeners) && self.listeners.exists(l, l in [''ws'', ''wss'']) && !has(self.webSocket)) || oldSelf.hasValue() && has(oldSelf.value().listeners) && oldSelf.value().listeners.exists(l, l in [''ws'', ''wss'']) && !has(oldSelf.value().webSocket)'
            - message: the listeners stomp and stomps need stomp
              optionalOldSelf: true
              rule: '!(has(self.listeners) && self.listeners.exists(l, l in [''stomp'', ''stomps'']) && !has(self.stomp) && !has(self.activeMQ)) || oldSelf.hasValue() && has(oldSelf.value().listeners) && oldSelf.value().listeners.exists(l, l in [''stomp'', ''stomps'']) && !has(oldSelf.value().stomp) && !has(oldSelf.value().activeMQ)'
            - message: the listeners stompws and stompwss need stomp.webSocket
              optionalOldSelf: true
              rule: '!(has(self.listeners) && self.listeners.exists(l, l in [''stompws'', ''stompwss'']) && !(has(self.stomp) ? self.stomp.?webSocket.orValue(false) : has(self.activeMQ))) || oldSelf.hasValue() && has(oldSelf.value().listeners) && oldSelf.value().listeners.exists(l, l in [''stompws'', ''stompwss'']) && !(has(oldSelf.value().stomp) ? oldSelf.value().stomp.?webSocket.orValue(false) : has(oldSelf.value().activeMQ))'
            - message: the listeners openwire and openwires need openWire
              optionalOldSelf: true
              rule: '!(has(self.listeners) && self.listeners.exists(l, l in [''openwire'', ''openwires'']) && !has(self.openWire) && !has(self.activeMQ)) || oldSelf.hasValue() && has(oldSelf.value().listeners) && oldSelf.value().listeners.exists(l, l in [''openwire'', ''openwires'']) && !has(oldSelf.value().openWire) && !has(oldSelf.value().activeMQ)'
          status:
            default:
              observedGeneration: -1
            description: MessageBrokerStatus is the observed state of a broker.
            properties:
              adminSecret:
                description: AdminSecret names the Secret of the administrator.
                properties:
                  name:
                    description: Name of the object.
                    maxLength: 253
                    minLength: 1
                    type: string
                required: [name]
                type: object
              backup:
                description: Backup is the result of the latest backups.
                properties:
                  lastBytes:
                    description: LastBytes is the newest backup's size.
                    format: int64
                    type: integer
                  lastFailure:
                    description: LastFailure is when a backup failed last.
                    format: date-time
                    pattern: ^[\d-]+T[\d:]+(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    type: string
                  lastName:
                    description: LastName is the newest backup's name.
                    type: string
                  lastSuccess:
                    description: LastSuccess is when the newest backup was made.
                    format: date-time
                    pattern: ^[\d-]+T[\d:]+(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    type: string
                  lastVerification:
                    description: LastVerification is when a backup was last verified by a restore.
                    format: date-time
                    pattern: ^[\d-]+T[\d:]+(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    type: string
                  lastWarning:
                    description: LastWarning is what is wrong with the newest backup, for example that it was made without a quorum.
                    type: string
                type: object
              binding:
                description: Binding names the Secret of the default user, as the Service Binding specification says.
                properties:
                  name:
                    description: Name of the object.
                    maxLength: 253
                    minLength: 1
                    type: string
                required: [name]
                type: object
              certificateExpires:
                description: CertificateExpires is the end of the server certificate's validity. It is renewed earlier.
                format: date-time
                pattern: ^[\d-]+T[\d:]+(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                type: string
              certificateSerial:
                description: CertificateSerial is its serial number, in hexadecimal digits.
                type: string
              conditions:
                description: Conditions are Ready, Available, Reconciling and Stalled, and others while they are relevant.
                items:
                  properties:
                    lastTransitionTime:
                      format: date-time
                      pattern: ^[\d-]+T[\d:]+(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                      type: string
                    message:
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      enum: ["True", "False", Unknown]
                      type: string
                    type:
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required: [lastTransitionTime, message, reason, status, type]
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              configuration:
                description: Configuration compares the wanted configuration with the one in force.
                properties:
                  inForce:
                    description: InForce identifies the active configuration. It equals wanted once that is applied.
                    type: string
                  pending:
                    description: Pending are the keys that differ.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: set
                  wanted:
                    description: Wanted identifies the desired configuration.
                    type: string
                required: [wanted]
                type: object
              endpoints:
                description: Endpoints are how clients in the cluster reach the broker.
                properties:
                  admin:
                    description: Admin is the URL of the admin API.
                    type: string
                  amqp:
                    description: AMQP is the URL without TLS, for AMQP 0-9-1 and 1.0.
                    type: string
                  amqps:
                    description: AMQPS is the URL with TLS.
                    type: string
                  devices:
                    description: Devices is set once all pods serve spec.fleets.
                    type: string
                  external:
                    description: External are the known URLs of the load balancer and of Ingresses. Those of node ports begin with any node's address.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  mqtt:
                    description: MQTT is the URL without TLS.
                    type: string
                  mqtts:
                    description: MQTTS is the URL with TLS.
                    type: string
                  openwire:
                    description: OpenWire begins with tcp://, as ActiveMQ's clients expect.
                    type: string
                  openwires:
                    description: OpenWires is openwire with TLS, and begins with ssl://.
                    type: string
                  serviceBus:
                    description: ServiceBus is set once all pods follow spec.serviceBus.
                    type: string
                  stomp:
                    description: STOMP is set when the broker has this listener.
                    type: string
                  stomps:
                    description: STOMPS is stomp with TLS.
                    type: string
                  stompws:
                    description: STOMPWS, for STOMP over WebSocket, begins with ws://.
                    type: string
                  stompwss:
                    description: STOMPWSS is stompws with TLS.
                    type: string
                  ws:
                    description: WS is set when spec.webSocket is.
                    type: string
                  wss:
                    description: WSS is ws with TLS.
                    type: string
                required: [admin, amqp, amqps, mqtt, mqtts]
                type: object
              fleets:
                description: Fleets are the fleets of the spec, once all pods serve them.
                items:
                  description: FleetStatus is the state of a fleet.
                  properties:
                    address:
                      description: Address is the URL by which devices reach this fleet.
                      type: string
                    devices:
                      description: Devices is the number of its devices, if the broker has counted them. It is updated after noticeable changes only.
                      format: int64
                      type: integer
                    vhost:
                      description: VHost of the fleet.
                      type: string
                  required: [address, vhost]
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              image:
                description: Image with which the broker was last ready.
                type: string
              memberCount:
                description: MemberCount is the number of members that the cluster has now, also during hibernation.
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
              members:
                description: Members are the pods, if there are several.
                items:
                  description: Member is a pod in the cluster of a broker.
                  properties:
                    leads:
                      description: Leads counts the raft groups that it leads.
                      format: int32
                      maximum: 2147483647
                      minimum: 0
                      type: integer
                    name:
                      description: Name of the pod.
                      type: string
                    node:
                      description: Node on which the pod runs.
                      type: string
                    obstacle:
                      description: Obstacle says why it does not serve as a voter.
                      type: string
                    state:
                      description: State is waiting, copying, voter or leaving.
                      type: string
                  required: [name]
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              mode:
                description: Mode is Cluster if the pods have a peer listener, whatever their number, and otherwise Standalone.
                type: string
              observedGeneration:
                description: ObservedGeneration is the generation to which the conditions refer.
                format: int64
                type: integer
              pods:
                description: Pods is READY/WANTED.
                type: string
              progress:
                description: Progress is present while the broker is not Ready and the operator waits. It starts the progress deadline.
                properties:
                  remaining:
                    description: Remaining is the lowest number so far of pods that have yet to start, restart or end.
                    format: int32
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                  time:
                    description: Time is when it began or last advanced.
                    format: date-time
                    pattern: ^[\d-]+T[\d:]+(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    type: string
                required: [remaining, time]
                type: object
              readyReplicas:
                description: ReadyReplicas is the number of ready pods.
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
              replicas:
                description: Replicas is the number of pods.
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
              selector:
                description: Selector is the label selector of the pods.
                type: string
              usage:
                description: Usage is the number and size of the broker's stored items. It is updated after noticeable changes only.
                properties:
                  connections:
                    description: Connections that are authenticated.
                    format: int64
                    type: integer
                  messages:
                    description: Messages in queues, delivered and not settled ones included.
                    format: int64
                    type: integer
                  queues:
                    description: Queues, those of MQTT sessions included.
                    format: int64
                    type: integer
                  storageSize:
                    anyOf: [{type: integer}, {type: string}]
                    description: StorageSize is the volume's size.
                    pattern: ^[+-]?(\d{1,30}(\.\d{0,30})?|\.\d{1,30})([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d{1,2})?$
                    x-kubernetes-int-or-string: true
                  storageUsed:
                    anyOf: [{type: integer}, {type: string}]
                    description: StorageUsed is the space used by the broker's data.
                    pattern: ^[+-]?(\d{1,30}(\.\d{0,30})?|\.\d{1,30})([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d{1,2})?$
                    x-kubernetes-int-or-string: true
                required: [connections, messages, queues]
                type: object
              version:
                description: Version of the running broker.
                type: string
            type: object
        type: object
        x-kubernetes-validations:
        - message: 'the name of a MessageBroker must be a DNS label of at most 40 characters that begins with a letter: it names the Services and pods'
          rule: size(self.metadata.name) <= 40 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
    served: true
    storage: true
    subresources:
      scale:
        labelSelectorPath: .status.selector
        specReplicasPath: .spec.replicas
        statusReplicasPath: .status.replicas
      status: {}
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .status.pods
      name: Replicas
      type: string
    - jsonPath: .status.version
      name: Version
      type: string
    - jsonPath: .status.usage.connections
      name: Connections
      type: integer
    - jsonPath: .status.usage.messages
      name: Messages
      type: integer
    - jsonPath: .status.conditions[?(@.type=="Available")].status
      name: Available
      priority: 1
      type: string
    - jsonPath: .status.mode
      name: Mode
      priority: 1
      type: string
    - jsonPath: .status.memberCount
      name: Members
      priority: 1
      type: integer
    - jsonPath: .status.usage.storageUsed
      name: Used
      priority: 1
      type: string
    - jsonPath: .status.certificateExpires
      name: Certificate
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Message
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: MessageBroker is a message broker for MQTT, AMQP, STOMP and OpenWire.
        properties:
          apiVersion:
            description: 'APIVersion defines the versioned schema of this representation of an object. Servers should convert recognized schemas to the latest internal value, and may reject unrecognized values. More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources'
            type: string
          kind:
            description: 'Kind is a string value representing the REST resource this object represents. Servers may infer this from the endpoint the client submits requests to. Cannot be updated. In CamelCase. More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds'
            type: string
          metadata:
            type: object
          spec:
            default: {}
            description: MessageBrokerSpec is the wanted state of a broker.
            properties:
              activeMQ:
                description: ActiveMQ gives virtual hosts the destinations of ActiveMQ. It implies openWire and, unless stomp is set, stomp with webSocket. Changing it restarts the pods.
                properties:
                  vhosts:
                    description: VHosts have ActiveMQ's virtual topics, wildcards, composite destinations, message groups, dead-letter queue and delays; unset, /.
                    items:
                      maxLength: 255
                      minLength: 1
                      type: string
                    maxItems: 256
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: set
                  virtualTopics:
                    description: VirtualTopics say which queues get the messages of topics; unset, the name VirtualTopic.> with the prefix Consumer.*.
                    items:
                      description: VirtualTopic gives the messages of a topic to each queue whose name is a prefix and the topic's name.
                      properties:
                        name:
                          description: Name matches the topics, with the wildcard * and a final >.
                          maxLength: 255
                          minLength: 1
                          pattern: ^[^>]*>?$
                          type: string
                        prefix:
                          description: Prefix matches the first words of the queues' names, with the wildcard *. It ends with a dot.
                          maxLength: 255
                          pattern: ^[^>]+\.$
                          type: string
                      required: [name, prefix]
                      type: object
                    maxItems: 64
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              adminService:
                description: AdminService adds the Service BROKER-admin for the admin API alone.
                properties:
                  annotations:
                    additionalProperties:
                      type: string
                    description: Annotations of the Service.
                    type: object
                  labels:
                    additionalProperties:
                      type: string
                    description: Labels of the Service.
                    maxProperties: 64
                    type: object
                    x-kubernetes-validations:
                    - message: app.kubernetes.io/name, instance and managed-by are the operator's
                      rule: '!(''app.kubernetes.io/name'' in self || ''app.kubernetes.io/instance'' in self || ''app.kubernetes.io/managed-by'' in self)'
                  loadBalancerSourceRanges:
                    description: LoadBalancerSourceRanges are the networks that may connect.
                    items:
                      maxLength: 64
                      type: string
                      x-kubernetes-validations:
                      - message: must be a network such as 10.0.0.0/8 or fd00::/8
                        rule: isCIDR(self)
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                  trafficDistribution:
                    description: TrafficDistribution of the Service, which keeps clients in their zone or on their node where a pod serves there.
                    enum: [PreferClose, PreferSameZone, PreferSameNode]
                    type: string
                  type:
                    default: ClusterIP
                    description: Type of the Service.
                    enum: [ClusterIP, NodePort, LoadBalancer]
                    type: string
                type: object
                x-kubernetes-validations:
                - message: loadBalancerSourceRanges needs type LoadBalancer
                  rule: self.type == 'LoadBalancer' || !has(self.loadBalancerSourceRanges)
              affinity:
                description: Affinity as in a pod.
                properties:
                  nodeAffinity:
                    properties:
                      preferredDuringSchedulingIgnoredDuringExecution:
                        items:
                          properties:
                            preference:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                    required: [key, operator]
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                matchFields:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                    required: [key, operator]
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                              type: object
                              x-kubernetes-map-type: atomic
                            weight:
                              format: int32
                              maximum: 2147483647
                              minimum: -2147483648
                              type: integer
                          required: [preference, weight]
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                      requiredDuringSchedulingIgnoredDuringExecution:
                        properties:
                          nodeSelectorTerms:
                            items:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                    required: [key, operator]
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                matchFields:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                    required: [key, operator]
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                              type: object
                              x-kubernetes-map-type: atomic
                            type: array
                            x-kubernetes-list-type: atomic
                        required: [nodeSelectorTerms]
                        type: object
                        x-kubernetes-map-type: atomic
                    type: object
                  podAffinity:
                    properties:
                      preferredDuringSchedulingIgnoredDuringExecution:
                        items:
                          properties:
                            podAffinityTerm:
                              properties:
                                labelSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required: [key, operator]
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                matchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                mismatchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                namespaceSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required: [key, operator]
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                namespaces:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                topologyKey:
                                  type: string
                              required: [topologyKey]
                              type: object
                            weight:
                              format: int32
                              maximum: 2147483647
                              minimum: -2147483648
                              type: integer
                          required: [podAffinityTerm, weight]
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                      requiredDuringSchedulingIgnoredDuringExecution:
                        items:
                          properties:
                            labelSelector:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                    required: [key, operator]
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                matchLabels:
                                  additionalProperties:
                                    type: string
                                  type: object
                              type: object
                              x-kubernetes-map-type: atomic
                            matchLabelKeys:
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                            mismatchLabelKeys:
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                            namespaceSelector:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                    required: [key, operator]
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                matchLabels:
                                  additionalProperties:
                                    type: string
                                  type: object
                              type: object
                              x-kubernetes-map-type: atomic
                            namespaces:
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                            topologyKey:
                              type: string
                          required: [topologyKey]
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                    type: object
                  podAntiAffinity:
                    properties:
                      preferredDuringSchedulingIgnoredDuringExecution:
                        items:
                          properties:
                            podAffinityTerm:
                              properties:
                                labelSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required: [key, operator]
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                matchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                mismatchLabelKeys:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                namespaceSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            type: string
                                          operator:
                                            type: string
                                          values:
                                            items:
                                              type: string
                                            type: array
                                            x-kubernetes-list-type: atomic
                                        required: [key, operator]
                                        type: object
                                      type: array
                                      x-kubernetes-list-type: atomic
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      type: object
                                  type: object
                                  x-kubernetes-map-type: atomic
                                namespaces:
                                  items:
                                    type: string
                                  type: array
                                  x-kubernetes-list-type: atomic
                                topologyKey:
                                  type: string
                              required: [topologyKey]
                              type: object
                            weight:
                              format: int32
                              maximum: 2147483647
                              minimum: -2147483648
                              type: integer
                          required: [podAffinityTerm, weight]
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                      requiredDuringSchedulingIgnoredDuringExecution:
                        items:
                          properties:
                            labelSelector:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                    required: [key, operator]
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                matchLabels:
                                  additionalProperties:
                                    type: string
                                  type: object
                              type: object
                              x-kubernetes-map-type: atomic
                            matchLabelKeys:
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                            mismatchLabelKeys:
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                            namespaceSelector:
                              properties:
                                matchExpressions:
                                  items:
                                    properties:
                                      key:
                                        type: string
                                      operator:
                                        type: string
                                      values:
                                        items:
                                          type: string
                                        type: array
                                        x-kubernetes-list-type: atomic
                                    required: [key, operator]
                                    type: object
                                  type: array
                                  x-kubernetes-list-type: atomic
                                matchLabels:
                                  additionalProperties:
                                    type: string
                                  type: object
                              type: object
                              x-kubernetes-map-type: atomic
                            namespaces:
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                            topologyKey:
                              type: string
                          required: [topologyKey]
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                    type: object
                type: object
              allowedNamespaces:
                description: AllowedNamespaces are the other namespaces whose objects may refer to the broker; unset, none may.
                properties:
                  administrators:
                    description: Administrators gives the namespaces of names and selector full control of the broker. Otherwise they are restricted, to all virtual hosts.
                    type: boolean
                  names:
                    description: Names of namespaces whose objects may use every virtual host.
                    items:
                      maxLength: 63
                      minLength: 1
                      type: string
                    maxItems: 1024
                    type: array
                    x-kubernetes-list-type: set
                  restricted:
                    description: Restricted are namespaces limited to some virtual hosts. A namespace matched by several entries gets their union.
                    items:
                      description: RestrictedNamespaces selects namespaces and limits their access to the broker. They cannot have an OperatorPolicy, and their Users cannot adopt other users.
                      properties:
                        administrators:
                          description: Administrators lets Users have the tags administrator, monitoring and policymaker, which reach beyond virtualHosts.
                          type: boolean
                        names:
                          description: Names of namespaces.
                          items:
                            maxLength: 63
                            minLength: 1
                            type: string
                          maxItems: 1024
                          type: array
                          x-kubernetes-list-type: set
                        selector:
                          description: Selector matches labels of Namespaces, as in allowedNamespaces.
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  values:
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required: [key, operator]
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                type: string
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                        virtualHosts:
                          description: VirtualHosts that the namespaces may have and use, by their names in the broker; a trailing * matches any suffix.
                          items:
                            maxLength: 255
                            minLength: 1
                            type: string
                          maxItems: 256
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: set
                      required: [virtualHosts]
                      type: object
                      x-kubernetes-validations:
                      - message: an entry of restricted needs names or a selector; an empty selector {} chooses every namespace
                        rule: has(self.names) || has(self.selector)
                    maxItems: 256
                    type: array
                    x-kubernetes-list-type: atomic
                  selector:
                    description: 'Selector chooses such Namespaces by label; an empty one matches all. An operator limited to specific namespaces cannot read labels: use names instead.'
                    properties:
                      matchExpressions:
                        items:
                          properties:
                            key:
                              type: string
                            operator:
                              type: string
                            values:
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                          required: [key, operator]
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                      matchLabels:
                        additionalProperties:
                          type: string
                        type: object
                    type: object
                    x-kubernetes-map-type: atomic
                type: object
                x-kubernetes-validations:
                - message: allowedNamespaces needs names or a selector; an empty selector {} allows every namespace
                  rule: has(self.names) || has(self.selector) || has(self.restricted)
              antiAffinity:
                description: AntiAffinity keeps the pods on different nodes. If none is free, a pod shares one with Preferred, the default, and waits with Required. Changing it restarts the pods.
                enum: [Preferred, Required]
                type: string
              backup:
                description: Backup stores backups of the broker, made while it runs.
                properties:
                  identitySecretName:
                    description: IdentitySecretName is the Secret with a private key of age in "identity", for verify.
                    type: string
                  keep:
                    default: 7
                    description: Keep is the number of backups that are kept. The oldest ones are deleted after a new one has succeeded.
                    format: int32
                    maximum: 10000
                    minimum: 1
                    type: integer
                  recipients:
                    description: Recipients are public keys of age. Backups are encrypted to them, and then include the encryption key.
                    items:
                      pattern: ^age1[a-z0-9]+$
                      type: string
                    maxItems: 16
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                  s3:
                    description: S3 is the bucket for the backups.
                    properties:
                      bucket:
                        description: Bucket, which must exist.
                        maxLength: 63
                        minLength: 3
                        pattern: ^[A-Za-z0-9][A-Za-z0-9._-]*[A-Za-z0-9]$
                        type: string
                      endpoint:
                        description: Endpoint is the URL of a store that is not Amazon's.
                        maxLength: 512
                        pattern: ^https?://[^/\s]+/?$
                        type: string
                      prefix:
                        description: Prefix of the objects; unset, NAMESPACE/NAME of the MessageBroker. Brokers must not share one.
                        maxLength: 512
                        pattern: ^[A-Za-z0-9_.-]+(/[A-Za-z0-9_.-]+)*$
                        type: string
                      region:
                        description: Region of the bucket.
                        maxLength: 64
                        type: string
                      secretName:
                        description: 'SecretName is the Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and ca.crt if the endpoint''s authority is not a public one. Unset, the pods use the cloud identity of the broker''s ServiceAccount: a web identity token, or EKS Pod Identity.'
                        maxLength: 253
                        minLength: 1
                        type: string
                    required: [bucket]
                    type: object
                  schedule:
                    description: Schedule as in a CronJob, in UTC, such as "0 3 * * *".
                    maxLength: 128
                    minLength: 1
                    type: string
                    x-kubernetes-validations:
                    - message: schedule is in UTC and has no time zone
                      rule: '!self.contains(''TZ'')'
                    - message: schedule needs five fields, such as 0 3 * * *, or a word such as @daily
                      rule: self.contains('TZ') || self.matches(r'^(@(yearly|annually|monthly|weekly|daily|midnight|hourly|every .+)|\s*([-*?,/0-9]+\s+){3}[-*?,/0-9A-Za-z]+\s+[-*?,/0-9A-Za-z]+\s*)$')
                  suspend:
                    description: Suspend stops scheduled backups.
                    type: boolean
                  verify:
                    description: Verify restores the newest backup every night, into a volume that is deleted afterwards.
                    type: boolean
                required: [s3, schedule]
                type: object
                x-kubernetes-validations:
                - message: verify needs identitySecretName with recipients
                  rule: '!has(self.recipients) || !has(self.verify) || !self.verify || has(self.identitySecretName)'
              configuration:
                description: Configuration of the broker; unset keys have the broker's defaults.
                properties:
                  additional:
                    description: 'Additional are keys of the broker''s configuration file that have no field here, such as {limits: {tableDepth: 32}}. They override fields; keys set by the rest of the spec are refused.'
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  amqp:
                    description: AMQP holds the AMQP settings.
                    properties:
                      channelMax:
                        description: ChannelMax is the highest channel number of a connection.
                        maximum: 65535
                        minimum: 1
                        type: integer
                      frameMaxBytes:
                        description: FrameMaxBytes is the size of the largest frame.
                        maximum: 16777216
                        minimum: 4096
                        pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole bytes, written like 4096, 64Ki or 1Gi, at least 4096, at most 16777216
                          rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('4096')) && !v.isGreaterThan(quantity('16777216')))
                      heartbeatSeconds:
                        description: HeartbeatSeconds is the time between heartbeats; 0 proposes none.
                        maximum: 65535
                        minimum: 0
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at most 65535s
                          rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''0s'') && v <= duration(''65535s''))'
                    type: object
                  anonymous:
                    description: Anonymous admits clients without a name.
                    type: boolean
                  audit:
                    description: Audit configures the audit log. Changing it restarts the pod.
                    properties:
                      categories:
                        description: Categories to record; unset, all.
                        items:
                          enum: [logins, refusals, changes, topology]
                          type: string
                        type: array
                      stdout:
                        description: Stdout writes the records to the pod's log.
                        type: boolean
                      unknownNames:
                        description: UnknownNames records unknown user names, which may be passwords.
                        type: boolean
                    type: object
                  cipherSuites:
                    description: CipherSuites that clients may use, as OpenSSL or IANA name them. Changing them restarts the pod.
                    items:
                      type: string
                    type: array
                  defaultPasswords:
                    description: DefaultPasswords, such as guest/guest, are accepted from loopback addresses only, or always.
                    enum: [loopback, always]
                    type: string
                  drainSeconds:
                    description: DrainSeconds bounds a graceful stop.
                    maximum: 600
                    minimum: 0
                    pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at most 600s
                      rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''0s'') && v <= duration(''600s''))'
                  durability:
                    description: 'Durability is when stored messages are confirmed, unless the queue overrides it: after the fsync, or, with interval and none, after the write, so that a crash of the machine may lose the newest. Changing it restarts the pod.'
                    enum: [always, interval, none]
                    type: string
                  flapping:
                    description: Flapping bans MQTT clients that reconnect too often.
                    properties:
                      banSeconds:
                        description: BanSeconds that a ban lasts; unset, 300.
                        maximum: 2592000
                        minimum: 0
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at most 2592000s
                          rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''0s'') && v <= duration(''2592000s''))'
                      maxDisconnects:
                        description: MaxDisconnects of a client in a window.
                        maximum: 1000000
                        minimum: 1
                        type: integer
                      windowSeconds:
                        description: WindowSeconds of counting; unset, 60.
                        maximum: 86400
                        minimum: 0
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at most 86400s
                          rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''0s'') && v <= duration(''86400s''))'
                    required: [maxDisconnects]
                    type: object
                  limits:
                    description: Limits bound the resources that clients can use.
                    properties:
                      authFailuresPerMinute:
                        description: AuthFailuresPerMinute of a user at an address; further logins are delayed.
                        format: int64
                        minimum: 1
                        type: integer
                      backlogBytes:
                        description: BacklogBytes of one queue or session, beyond which its publishers wait; unset, only its share of the disk bounds it.
                        minimum: 1
                        pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole bytes, written like 4096, 64Ki or 1Gi, at least 1
                          rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('1')))
                      bodyCacheBytes:
                        description: BodyCacheBytes are bodies of durable messages that are kept in memory.
                        minimum: 1
                        pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole bytes, written like 4096, 64Ki or 1Gi, at least 1
                          rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('1')))
                      channels:
                        description: Channels of one AMQP connection.
                        format: int64
                        minimum: 1
                        type: integer
                      connectTimeoutMillis:
                        description: ConnectTimeoutMillis until a client must be authenticated.
                        minimum: 1
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?(\d+ms)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole milliseconds, written like 500, 500ms, 90s or 7d, at least 1ms
                          rule: 'type(self) == int || !self.contains(''.'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''1ms''))'
                      connections:
                        description: Connections that may be open at once.
                        format: int64
                        minimum: 1
                        type: integer
                      consumerTimeoutMillis:
                        description: ConsumerTimeoutMillis that a consumer of AMQP may hold a delivery, unless its queue sets one, and that a transaction of AMQP 1.0 may be open.
                        minimum: 1
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?(\d+ms)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole milliseconds, written like 500, 500ms, 90s or 7d, at least 1ms
                          rule: 'type(self) == int || !self.contains(''.'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''1ms''))'
                      consumersPerChannel:
                        description: ConsumersPerChannel of AMQP.
                        format: int64
                        minimum: 1
                        type: integer
                      delayedMessages:
                        description: DelayedMessages pending in one virtual host.
                        format: int64
                        minimum: 1
                        type: integer
                      documentBytes:
                        description: DocumentBytes of the devices, documents and jobs of one virtual host; unset, 8 GiB.
                        minimum: 1
                        pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole bytes, written like 4096, 64Ki or 1Gi, at least 1
                          rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('1')))
                      inFlight:
                        description: InFlight messages of one MQTT session that wait for their acknowledgement, in each direction.
                        format: int64
                        maximum: 32767
                        minimum: 1
                        type: integer
                      memoryBudgetBytes:
                        description: MemoryBudgetBytes is all memory that clients can cause on a node; unset, half of the memory that resources.limits allows the broker's container. Beyond their share of it, clients are blocked or refused.
                        minimum: 1
                        pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole bytes, written like 4096, 64Ki or 1Gi, at least 1
                          rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('1')))
                      memoryBytes:
                        description: MemoryBytes of transient messages in queues, from a quarter of which backlogs move to the disk; unset, 40 % of the memory that resources.limits allows the broker's container, or 512 MiB if that is not limited.
                        minimum: 1
                        pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole bytes, written like 4096, 64Ki or 1Gi, at least 1
                          rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('1')))
                      messageBytes:
                        description: MessageBytes of one message's body.
                        maximum: 33554432
                        minimum: 1
                        pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole bytes, written like 4096, 64Ki or 1Gi, at least 1, at most 33554432
                          rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('1')) && !v.isGreaterThan(quantity('33554432')))
                      outboxBytes:
                        description: OutboxBytes that wait to be written to one connection.
                        minimum: 1
                        pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole bytes, written like 4096, 64Ki or 1Gi, at least 1
                          rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('1')))
                      packetBytes:
                        description: PacketBytes of one MQTT packet.
                        maximum: 268435460
                        minimum: 1024
                        pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole bytes, written like 4096, 64Ki or 1Gi, at least 1024, at most 268435460
                          rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('1024')) && !v.isGreaterThan(quantity('268435460')))
                      rates:
                        description: Rates limit clients whose user has no limits of its own.
                        properties:
                          client:
                            description: 'Client is the rate of each client: of an MQTT client id, or of a connection of AMQP.'
                            properties:
                              bytesPerSecond:
                                description: BytesPerSecond of published payloads.
                                minimum: -1
                                pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                                x-kubernetes-int-or-string: true
                                x-kubernetes-validations:
                                - message: must be whole bytes, written like 4096, 64Ki or 1Gi
                                  rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('0')))
                              connectsPerSecond:
                                description: ConnectsPerSecond is the number of new connections; more are refused.
                                format: int64
                                minimum: -1
                                type: integer
                              messagesPerSecond:
                                description: MessagesPerSecond that are published.
                                format: int64
                                minimum: -1
                                type: integer
                            type: object
                          onExcess:
                            description: 'OnExcess is the treatment of clients that exceed a rate: slow-down (the broker reads from them more slowly), drop (messages over the rate are dropped or refused), disconnect.'
                            enum: [slow-down, drop, disconnect]
                            type: string
                          user:
                            description: User is the rate of all connections of a user together.
                            properties:
                              bytesPerSecond:
                                description: BytesPerSecond of published payloads.
                                minimum: -1
                                pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                                x-kubernetes-int-or-string: true
                                x-kubernetes-validations:
                                - message: must be whole bytes, written like 4096, 64Ki or 1Gi
                                  rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('0')))
                              connectsPerSecond:
                                description: ConnectsPerSecond is the number of new connections; more are refused.
                                format: int64
                                minimum: -1
                                type: integer
                              messagesPerSecond:
                                description: MessagesPerSecond that are published.
                                format: int64
                                minimum: -1
                                type: integer
                            type: object
                        type: object
                      retainedMessages:
                        description: RetainedMessages of one virtual host.
                        format: int64
                        minimum: 1
                        type: integer
                      sessionQueueBytes:
                        description: 'SessionQueueBytes of one MQTT session. Default: no limit.'
                        minimum: 1
                        pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole bytes, written like 4096, 64Ki or 1Gi, at least 1
                          rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('1')))
                      sessionQueueMessages:
                        description: 'SessionQueueMessages of one MQTT session; the oldest goes first. Default: no limit.'
                        format: int64
                        minimum: 1
                        type: integer
                      subscriptions:
                        description: Subscriptions of one MQTT session.
                        format: int64
                        minimum: 1
                        type: integer
                      suspendedLinks:
                        description: SuspendedLinks of AMQP 1.0 that may outlive their connections, of one virtual host.
                        format: int64
                        minimum: 1
                        type: integer
                      suspendedLinksPerUser:
                        description: SuspendedLinksPerUser of AMQP 1.0 that may outlive their connections, of one user in one virtual host.
                        format: int64
                        minimum: 1
                        type: integer
                      topicAliases:
                        description: TopicAliases of one MQTT connection, in each direction.
                        format: int64
                        maximum: 65535
                        minimum: 1
                        type: integer
                      topicLevels:
                        description: TopicLevels of a topic, words of a routing key.
                        format: int64
                        minimum: 1
                        type: integer
                      unackedBytes:
                        description: UnackedBytes of deliveries from which a consumer gets no more; unset, 256 MiB.
                        minimum: 65536
                        pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole bytes, written like 4096, 64Ki or 1Gi, at least 65536
                          rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('65536')))
                      unackedPerChannel:
                        description: UnackedPerChannel of AMQP.
                        format: int64
                        minimum: 1
                        type: integer
                      unsettledPerLink:
                        description: UnsettledPerLink is how many deliveries of one sender of AMQP 1.0 the broker remembers until the sender has settled them.
                        format: int64
                        minimum: 1
                        type: integer
                    type: object
                  links:
                    description: Links configures the connections that links make to other systems.
                    properties:
                      allowedNetworks:
                        description: AllowedNetworks are the networks that links may reach; unset, public ones, and private ones for the links of administrators.
                        items:
                          maxLength: 64
                          type: string
                          x-kubernetes-validations:
                          - message: must be an address, or a network such as 10.0.0.0/8
                            rule: isCIDR(self) || isIP(self)
                        maxItems: 64
                        type: array
                        x-kubernetes-list-type: set
                    type: object
                  logLevel:
                    description: LogLevel of the broker.
                    enum: [debug, info, warn, error]
                    type: string
                  minTLSVersion:
                    description: MinTLSVersion that clients may speak. Changing it restarts the pod.
                    enum: ["1.2", "1.3"]
                    type: string
                  mqtt:
                    description: MQTT holds the MQTT settings.
                    properties:
                      dynamicSecurity:
                        description: DynamicSecurity lets MQTT clients manage users and roles with the commands of Mosquitto's dynamic security.
                        type: boolean
                      exchange:
                        description: Exchange is the topic exchange through which MQTT publishes and subscribes. Changing it restarts the pod.
                        maxLength: 255
                        minLength: 1
                        type: string
                      maxKeepAliveSeconds:
                        description: MaxKeepAliveSeconds limits the keep alive of MQTT 5 clients, even those that request none; 0 is no limit.
                        maximum: 65535
                        minimum: 0
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at most 65535s
                          rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''0s'') && v <= duration(''65535s''))'
                      maxSessionExpirySeconds:
                        description: MaxSessionExpirySeconds limits a session's life after disconnect; 4294967295 is no limit.
                        maximum: 4294967295
                        minimum: 1
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at least 1s, at most 4294967295s
                          rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''1s'') && v <= duration(''4294967295s''))'
                      publish:
                        description: 'Publish handles unauthorised messages before MQTT 5, which has reason codes: refuse (the default) closes the connection; drop acknowledges and drops the message, as Mosquitto does.'
                        enum: [refuse, drop]
                        type: string
                      serverMoved:
                        description: ServerMoved permanently redirects all clients, connected and new, to serverReference.
                        type: boolean
                      serverReference:
                        description: ServerReference is where clients of version 5 are sent when the broker stops, such as "other.example:1883"; several are separated by spaces.
                        maxLength: 1024
                        pattern: ^[^ ]+( [^ ]+)*$
                        type: string
                      sharedSubscriptions:
                        description: 'SharedSubscriptions selects the member of a shared subscription for a message: round robin among those with capacity, one until it is full, or by a hash of topic or publisher.'
                        enum: [round-robin, sticky, hash-topic, hash-client]
                        type: string
                      subscribe:
                        description: 'Subscribe handles wildcard subscriptions that exceed the client''s permissions: refuse (the default), or filter, which grants them and delivers only permitted topics.'
                        enum: [refuse, filter]
                        type: string
                      sysIntervalSeconds:
                        description: SysIntervalSeconds is how often the topics $SYS/broker/… of the virtual host "/" are brought up to date; -1 is never.
                        maximum: 86400
                        minimum: -1
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at most 86400s
                          rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''0s'') && v <= duration(''86400s''))'
                      takeover:
                        description: 'Takeover is who may connect with a session''s client id: its owner (the default), or anyone.'
                        enum: [owner, anyone]
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: serverMoved needs serverReference
                      rule: '!has(self.serverMoved) || !self.serverMoved || has(self.serverReference)'
                  pageLogin:
                    description: PageLogin lets the web page log in at an identity provider.
                    properties:
                      audience:
                        description: Audience to ask for.
                        type: string
                      clientID:
                        description: ClientID at the source's issuer.
                        type: string
                      clientSecretRef:
                        description: ClientSecretRef has a confidential client's secret.
                        properties:
                          key:
                            description: Key in the Secret.
                            type: string
                          name:
                            description: Name of the Secret.
                            type: string
                        required: [key, name]
                        type: object
                      idToken:
                        description: IDToken uses the ID token, not the access token.
                        type: boolean
                      scopes:
                        description: Scopes to ask for; unset, openid.
                        items:
                          type: string
                        type: array
                      source:
                        description: Source names a login source of the kind token.
                        type: string
                    required: [clientID, source]
                    type: object
                  proxyProtocol:
                    description: ProxyProtocol lists which load balancers and proxies pass client addresses by the PROXY protocol. Changing it restarts the pod.
                    properties:
                      trustedNetworks:
                        description: TrustedNetworks are those of the proxies, such as 10.0.0.0/8. From elsewhere a header of the protocol is refused.
                        items:
                          maxLength: 64
                          type: string
                          x-kubernetes-validations:
                          - message: must be a network such as 10.0.0.0/8 or fd00::/8
                            rule: isCIDR(self)
                        maxItems: 64
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: set
                    required: [trustedNetworks]
                    type: object
                  scramIterations:
                    description: ScramIterations is the SCRAM iteration count for passwords set from now on; -1 creates no SCRAM keys.
                    maximum: 10000000
                    type: integer
                    x-kubernetes-validations:
                    - message: must be 4096 at least, or -1
                      rule: self == -1 || self >= 4096
                  syncIntervalMillis:
                    description: SyncIntervalMillis within which an fsync follows with durability interval. Changing it restarts the pod.
                    maximum: 60000
                    minimum: 1
                    pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?(\d+ms)?$
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: must be whole milliseconds, written like 500, 500ms, 90s or 7d, at least 1ms, at most 60000ms
                      rule: 'type(self) == int || !self.contains(''.'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''1ms'') && v <= duration(''60000ms''))'
                type: object
              credentials:
                description: Credentials are Secrets with the first users' passwords and the encryption key; unset, those are generated. Changed passwords need no restart.
                properties:
                  admin:
                    description: Admin is the administrator account of the operator.
                    properties:
                      key:
                        default: password
                        description: Key in it.
                        maxLength: 253
                        minLength: 1
                        type: string
                      name:
                        description: Name of the Secret.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required: [name]
                    type: object
                  defaultUser:
                    description: DefaultUser is the user of the binding.
                    properties:
                      key:
                        default: password
                        description: Key in it.
                        maxLength: 253
                        minLength: 1
                        type: string
                      name:
                        description: Name of the Secret.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required: [name]
                    type: object
                  encryptionKey:
                    description: EncryptionKey has the key, of at least 32 bytes, that seals shared access keys and the secrets of links and rules; unset, a key is generated. It must stay the same. Setting it restarts the pods, unless the broker has serviceBus or fleets.
                    properties:
                      key:
                        description: Key in the Secret.
                        type: string
                      name:
                        description: Name of the Secret.
                        type: string
                    required: [key, name]
                    type: object
                type: object
              deviceService:
                description: DeviceService exposes BROKER-devices, with the fields of the same names as in service.
                properties:
                  annotations:
                    additionalProperties:
                      type: string
                    description: Annotations of the Service.
                    type: object
                  externalTrafficPolicy:
                    description: ExternalTrafficPolicy Local keeps the addresses of devices.
                    enum: [Cluster, Local]
                    type: string
                  labels:
                    additionalProperties:
                      type: string
                    description: Labels of the Service.
                    maxProperties: 64
                    type: object
                    x-kubernetes-validations:
                    - message: app.kubernetes.io/name, instance and managed-by are the operator's
                      rule: '!(''app.kubernetes.io/name'' in self || ''app.kubernetes.io/instance'' in self || ''app.kubernetes.io/managed-by'' in self)'
                  loadBalancerSourceRanges:
                    description: LoadBalancerSourceRanges are the networks that may connect.
                    items:
                      maxLength: 64
                      type: string
                      x-kubernetes-validations:
                      - message: must be a network such as 10.0.0.0/8 or fd00::/8
                        rule: isCIDR(self)
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                  trafficDistribution:
                    description: TrafficDistribution of the Service, which keeps clients in their zone or on their node where a pod serves there.
                    enum: [PreferClose, PreferSameZone, PreferSameNode]
                    type: string
                  type:
                    default: ClusterIP
                    description: Type of the Service.
                    enum: [ClusterIP, NodePort, LoadBalancer]
                    type: string
                  withoutTLS:
                    description: WithoutTLS adds the listener iot, at ports 1883 and 80, for devices that cannot speak TLS. Their passwords are then readable on the network. Changing it restarts the pods.
                    type: boolean
                type: object
                x-kubernetes-validations:
                - message: loadBalancerSourceRanges needs type LoadBalancer
                  rule: self.type == 'LoadBalancer' || !has(self.loadBalancerSourceRanges)
              fleets:
                description: Fleets of devices, which connect to the Service BROKER-devices on port 8883, 8443 or 443. Changing them restarts the pods.
                items:
                  description: Fleet is a virtual host with a registry of devices, their documents and their jobs.
                  properties:
                    account:
                      description: Account in ARNs; unset, 000000000000.
                      pattern: ^([0-9]{12})?$
                      type: string
                    dialect:
                      description: 'Dialect is the system whose clients the fleet serves: AWS IoT Core, the Watson IoT Platform, Adafruit IO or EMQX 5; unset, Turnstone''s own. The API of EMQX is at the admin port.'
                      enum: [aws-iot, watson-iot, adafruit-io, emqx]
                      type: string
                    endpoint:
                      description: Endpoint that clients are told; unset, the address that they used.
                      type: string
                    hostNames:
                      description: HostNames by which clients reach this fleet. One fleet may have none, and gets all other clients.
                      items:
                        maxLength: 253
                        pattern: ^[a-z0-9_]([a-z0-9_.-]*[a-z0-9_.])?$
                        type: string
                      maxItems: 16
                      type: array
                      x-kubernetes-list-type: set
                    organization:
                      description: Organization in the client ids of watson-iot; unset, 000000.
                      pattern: ^([a-z0-9]{6})?$
                      type: string
                    region:
                      description: Region in ARNs; unset, us-east-1.
                      pattern: ^[a-z0-9-]{0,32}$
                      type: string
                    vhost:
                      default: /
                      description: VHost of the fleet.
                      maxLength: 255
                      type: string
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-map-keys:
                - vhost
                x-kubernetes-list-type: map
                x-kubernetes-validations:
                - message: 'only one fleet may lack hostNames: it gets all other clients'
                  rule: self.filter(f, !has(f.hostNames) || size(f.hostNames) == 0).size() <= 1
              globalParameters:
                additionalProperties:
                  x-kubernetes-preserve-unknown-fields: true
                description: GlobalParameters are values that the broker keeps for tools, by name. Only cluster_name has an effect on the broker.
                maxProperties: 64
                type: object
              image:
                description: Image of the broker; unset, the operator's default when the broker is created, and afterwards according to upgrades.
                maxLength: 512
                type: string
              imagePullPolicy:
                description: ImagePullPolicy as in a container.
                enum: [Always, IfNotPresent, Never]
                type: string
              imagePullSecrets:
                description: ImagePullSecrets are Secrets in the namespace to pull the image with.
                items:
                  description: LocalReference names an object in the same namespace.
                  properties:
                    name:
                      description: Name of the object.
                      maxLength: 253
                      minLength: 1
                      type: string
                  required: [name]
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-type: atomic
              inheritedMetadata:
                description: InheritedMetadata is labels and annotations that are added to all objects of the broker. Changing it restarts nothing.
                properties:
                  annotations:
                    additionalProperties:
                      type: string
                    description: Annotations of every object.
                    maxProperties: 64
                    type: object
                  labels:
                    additionalProperties:
                      type: string
                    description: Labels of every object.
                    maxProperties: 64
                    type: object
                    x-kubernetes-validations:
                    - message: app.kubernetes.io/name, instance and managed-by are the operator's
                      rule: '!(''app.kubernetes.io/name'' in self || ''app.kubernetes.io/instance'' in self || ''app.kubernetes.io/managed-by'' in self)'
                type: object
              listeners:
                description: Listeners beside that of the admin API; unset, all. Changing them restarts the pod.
                items:
                  enum: [mqtt, mqtts, amqp, amqps, ws, wss, stomp, stomps, stompws, stompwss, openwire, openwires]
                  type: string
                maxItems: 12
                minItems: 1
                type: array
                x-kubernetes-list-type: set
              loginSources:
                description: LoginSources admit clients without a password in the broker, and are asked in order. Changes, also of their Secrets, need no restart.
                items:
                  description: LoginSource is an entry of the chain of login sources.
                  properties:
                    anonymous:
                      description: Anonymous admits clients without a user name.
                      type: object
                    cacheSeconds:
                      description: CacheSeconds is how long a server's answer is used; unset, 60.
                      format: int32
                      maximum: 2147483647
                      minimum: 0
                      type: integer
                    certificate:
                      description: Certificate admits the clients that tls.clientAuthentication has verified.
                      properties:
                        name:
                          description: Name is the attribute with the user's name, such as uri.
                          type: string
                      type: object
                    grants:
                      description: Grants give roles and tags to the users that match.
                      items:
                        description: Grant gives roles and tags.
                        properties:
                          match:
                            additionalProperties:
                              type: string
                            description: Match has patterns by attribute; unset, all users match.
                            type: object
                          roles:
                            description: Roles by their names in the broker, in every virtual host.
                            items:
                              type: string
                            type: array
                          tags:
                            description: Tags as in a User.
                            items:
                              type: string
                            type: array
                        type: object
                      type: array
                    http:
                      description: HTTP asks a web service.
                      properties:
                        emqx:
                          description: EMQX is a service for EMQX.
                          properties:
                            authentication:
                              description: Authentication is the request about a login.
                              properties:
                                body:
                                  additionalProperties:
                                    type: string
                                  description: Body has fields with placeholders.
                                  type: object
                                form:
                                  description: Form sends a form instead of JSON.
                                  type: boolean
                                method:
                                  description: Method is get or post; unset, post.
                                  type: string
                                url:
                                  description: URL, with placeholders such as ${username}.
                                  type: string
                              required: [url]
                              type: object
                            authorization:
                              description: Authorization is the request about a topic, with the same fields.
                              properties:
                                body:
                                  additionalProperties:
                                    type: string
                                  description: Body has fields with placeholders.
                                  type: object
                                form:
                                  description: Form sends a form instead of JSON.
                                  type: boolean
                                method:
                                  description: Method is get or post; unset, post.
                                  type: string
                                url:
                                  description: URL, with placeholders such as ${username}.
                                  type: string
                              required: [url]
                              type: object
                          required: [authentication]
                          type: object
                        headers:
                          description: Headers of every request, each with value or valueSecretRef.
                          items:
                            description: HTTPHeader is a header of requests.
                            properties:
                              name:
                                description: Name of the header.
                                type: string
                              value:
                                description: Value of the header.
                                type: string
                              valueSecretRef:
                                description: ValueSecretRef has a value that is secret.
                                properties:
                                  key:
                                    description: Key in the Secret.
                                    type: string
                                  name:
                                    description: Name of the Secret.
                                    type: string
                                required: [key, name]
                                type: object
                            required: [name]
                            type: object
                          type: array
                        rabbitmq:
                          description: RabbitMQ is a service for rabbitmq_auth_backend_http.
                          properties:
                            method:
                              description: Method is get or post; unset, post.
                              type: string
                            resourceURL:
                              description: ResourceURL is asked about exchanges and queues.
                              type: string
                            topicURL:
                              description: TopicURL is asked about topics.
                              type: string
                            userURL:
                              description: UserURL is asked about logins.
                              type: string
                            virtualHostURL:
                              description: VirtualHostURL is asked about virtual hosts.
                              type: string
                          required: [userURL]
                          type: object
                        tls:
                          description: TLS as in token.
                          properties:
                            caSecretRef:
                              description: CASecretRef has the server's authorities; unset, the public authorities.
                              properties:
                                key:
                                  description: Key in the Secret.
                                  type: string
                                name:
                                  description: Name of the Secret.
                                  type: string
                              required: [key, name]
                              type: object
                            certificateSecretName:
                              description: CertificateSecretName names a Secret with the broker's tls.crt and tls.key.
                              type: string
                            serverName:
                              description: ServerName in the server's certificate; unset, the URL's host.
                              type: string
                          type: object
                      type: object
                    internal:
                      description: Internal stands for the broker's own users, whom the admin API always admits.
                      type: object
                    internalUsers:
                      description: InternalUsers only verifies who a client is; the rights are those of the User with that name.
                      type: boolean
                    ldap:
                      description: LDAP verifies passwords in a directory.
                      properties:
                        bindDN:
                          description: BindDN is the account that searches.
                          type: string
                        bindPasswordSecretRef:
                          description: BindPasswordSecretRef has that account's password.
                          properties:
                            key:
                              description: Key in the Secret.
                              type: string
                            name:
                              description: Name of the Secret.
                              type: string
                          required: [key, name]
                          type: object
                        groupBase:
                          description: GroupBase is where groups are searched; unset, memberOf has them.
                          type: string
                        groupFilter:
                          description: GroupFilter finds the groups of the DN %d.
                          type: string
                        nestedGroups:
                          description: NestedGroups also finds the groups of groups.
                          type: boolean
                        servers:
                          description: Servers are URLs with ldaps or ldap.
                          items:
                            type: string
                          type: array
                        startTLS:
                          description: StartTLS encrypts ldap URLs. The default is true, except on loopback.
                          type: boolean
                        tls:
                          description: TLS as in token.
                          properties:
                            caSecretRef:
                              description: CASecretRef has the server's authorities; unset, the public authorities.
                              properties:
                                key:
                                  description: Key in the Secret.
                                  type: string
                                name:
                                  description: Name of the Secret.
                                  type: string
                              required: [key, name]
                              type: object
                            certificateSecretName:
                              description: CertificateSecretName names a Secret with the broker's tls.crt and tls.key.
                              type: string
                            serverName:
                              description: ServerName in the server's certificate; unset, the URL's host.
                              type: string
                          type: object
                        userAttribute:
                          description: UserAttribute has the user's name in the broker.
                          type: string
                        userBase:
                          description: UserBase is where users are searched.
                          type: string
                        userDN:
                          description: UserDN binds without a search; %u is the user's name.
                          type: string
                        userFilter:
                          description: UserFilter finds a user; unset, (uid=%u).
                          type: string
                      required: [servers]
                      type: object
                    listeners:
                      description: Listeners that ask the source, such as mqtts, or https for the admin API; unset, all.
                      items:
                        type: string
                      type: array
                    maxLoginSeconds:
                      description: MaxLoginSeconds ends a login before its credential expires.
                      format: int32
                      maximum: 2147483647
                      minimum: 0
                      type: integer
                    name:
                      description: Name in the log and in metrics. Renaming a source disconnects its users.
                      pattern: ^[a-z0-9]([a-z0-9-]{0,48}[a-z0-9])?$
                      type: string
                    outageSeconds:
                      description: OutageSeconds is how long rights and keys outlast their server; unset, an hour and a day.
                      format: int32
                      maximum: 2147483647
                      minimum: 0
                      type: integer
                    require:
                      additionalProperties:
                        type: string
                      description: Require refuses users whose attributes do not match these patterns.
                      type: object
                    serviceAccounts:
                      description: ServiceAccounts admits pods by their projected tokens.
                      properties:
                        audiences:
                          description: Audiences of which a token needs one; unset, NAME.NAMESPACE.svc of the broker.
                          items:
                            type: string
                          type: array
                        keysURL:
                          description: KeysURL is where the broker fetches the cluster's keys; unset, the operator copies them from the API server.
                          type: string
                      type: object
                    sharedNames:
                      description: SharedNames makes a name the same user as in other sources.
                      type: boolean
                    timeoutMillis:
                      description: TimeoutMillis is how long a server may take; unset, 4000.
                      format: int32
                      maximum: 2147483647
                      minimum: 0
                      type: integer
                    token:
                      description: Token admits the JSON Web Tokens of one issuer.
                      properties:
                        algorithms:
                          description: Algorithms of signatures; unset, all.
                          items:
                            type: string
                          type: array
                        allowHTTP:
                          description: AllowHTTP allows URLs without TLS.
                          type: boolean
                        anyAudience:
                          description: AnyAudience ignores the claim aud.
                          type: boolean
                        audiences:
                          description: Audiences of which the claim aud needs one.
                          items:
                            type: string
                          type: array
                        discoveryURL:
                          description: DiscoveryURL is the issuer's metadata.
                          type: string
                        ignoreACL:
                          description: IgnoreACL ignores the claim acl.
                          type: boolean
                        issuer:
                          description: Issuer is the claim iss, and the base of the keys' discovery.
                          type: string
                        keys:
                          description: Keys in Secrets.
                          items:
                            description: TokenKey verifies tokens.
                            properties:
                              id:
                                description: ID is the tokens' kid.
                                type: string
                              publicKeySecretRef:
                                description: PublicKeySecretRef has public keys in PEM form, or JSON Web Keys.
                                properties:
                                  key:
                                    description: Key in the Secret.
                                    type: string
                                  name:
                                    description: Name of the Secret.
                                    type: string
                                required: [key, name]
                                type: object
                              sharedSecretRef:
                                description: SharedSecretRef has an HMAC secret of at least 32 bytes.
                                properties:
                                  key:
                                    description: Key in the Secret.
                                    type: string
                                  name:
                                    description: Name of the Secret.
                                    type: string
                                required: [key, name]
                                type: object
                            type: object
                          type: array
                        keysURL:
                          description: KeysURL is the issuer's JSON Web Key Set.
                          type: string
                        scopeAliases:
                          additionalProperties:
                            items:
                              type: string
                            type: array
                          description: ScopeAliases replace a scope by others.
                          type: object
                        scopeClaims:
                          description: ScopeClaims have further scopes.
                          items:
                            type: string
                          type: array
                        scopePrefix:
                          description: ScopePrefix begins this broker's scopes; unset, the first audience and a dot.
                          type: string
                        tls:
                          description: TLS to the issuer.
                          properties:
                            caSecretRef:
                              description: CASecretRef has the server's authorities; unset, the public authorities.
                              properties:
                                key:
                                  description: Key in the Secret.
                                  type: string
                                name:
                                  description: Name of the Secret.
                                  type: string
                              required: [key, name]
                              type: object
                            certificateSecretName:
                              description: CertificateSecretName names a Secret with the broker's tls.crt and tls.key.
                              type: string
                            serverName:
                              description: ServerName in the server's certificate; unset, the URL's host.
                              type: string
                          type: object
                        topicsNeedKeys:
                          description: TopicsNeedKeys lets no scope without a key grant topics.
                          type: boolean
                        userClaims:
                          description: UserClaims have the user's name; unset, sub.
                          items:
                            type: string
                          type: array
                      type: object
                    userPrefix:
                      description: UserPrefix is put in front of its users' names.
                      type: string
                    virtualHosts:
                      description: VirtualHosts that its users may enter; unset, all.
                      items:
                        type: string
                      type: array
                  required: [name]
                  type: object
                  x-kubernetes-validations:
                  - message: a login source needs exactly one of serviceAccounts, token, ldap, http, certificate, internal and anonymous
                    rule: '[has(self.serviceAccounts), has(self.token), has(self.ldap), has(self.http), has(self.certificate), has(self.internal), has(self.anonymous)].exists_one(k, k)'
                maxItems: 32
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              maintenanceWindows:
                description: MaintenanceWindows are the times at which the operator may begin to restart pods that serve; unset, any time.
                items:
                  description: MaintenanceWindow is a time of the week in which pods may be restarted.
                  properties:
                    days:
                      description: Days on which the window opens; unset, every day.
                      items:
                        enum: [Monday, Tuesday, Wednesday, Thursday, Friday, Saturday, Sunday]
                        type: string
                      maxItems: 7
                      type: array
                      x-kubernetes-list-type: set
                    duration:
                      description: Duration is how long the window stays open, from 1m to 7d.
                      maxLength: 32
                      pattern: ^([0-9]{1,5}d)?([0-9]{1,6}h)?([0-9]{1,7}m)?([0-9]{1,9}s)?$
                      type: string
                    start:
                      description: Start is the time of day at which the window opens, such as "22:30".
                      pattern: ^([01][0-9]|2[0-3]):[0-5][0-9]$
                      type: string
                    timeZone:
                      description: TimeZone of days and start, such as Europe/Berlin; unset, UTC.
                      maxLength: 64
                      type: string
                  required: [duration, start]
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-type: atomic
              management:
                description: Management exposes the broker's web page. Changing it restarts nothing.
                properties:
                  ingress:
                    description: Ingress, as in webSocket, exposes the page and the admin API; networkPolicy.adminFrom must list its controller.
                    properties:
                      annotations:
                        additionalProperties:
                          type: string
                        description: Annotations of the Ingress, such as timeouts.
                        type: object
                      className:
                        description: ClassName of the controller; unset, the cluster's default.
                        maxLength: 253
                        minLength: 1
                        type: string
                      host:
                        description: Host that clients name.
                        maxLength: 253
                        minLength: 1
                        type: string
                      tlsSecretRef:
                        description: TLSSecretRef names the Secret with the certificate that the Ingress shows; unset, it serves without TLS.
                        properties:
                          name:
                            description: Name of the object.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required: [name]
                        type: object
                    required: [host]
                    type: object
                type: object
              networkPolicy:
                description: NetworkPolicy restricts who may connect, where the cluster enforces it. Unset, only the admin port is restricted.
                properties:
                  adminFrom:
                    description: AdminFrom are the peers that may connect to the port of the admin API and of the metrics, beside the namespace of the operator; empty adds none.
                    items:
                      properties:
                        ipBlock:
                          properties:
                            cidr:
                              type: string
                            except:
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                          required: [cidr]
                          type: object
                        namespaceSelector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  values:
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required: [key, operator]
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                type: string
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                        podSelector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  values:
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required: [key, operator]
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                type: string
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                  enabled:
                    default: true
                    description: 'Enabled false creates no NetworkPolicy: only your own apply.'
                    type: boolean
                  from:
                    description: From are the peers, as in a NetworkPolicy, that may connect to the ports of clients and devices; empty allows all.
                    items:
                      properties:
                        ipBlock:
                          properties:
                            cidr:
                              type: string
                            except:
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                          required: [cidr]
                          type: object
                        namespaceSelector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  values:
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required: [key, operator]
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                type: string
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                        podSelector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  values:
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required: [key, operator]
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                type: string
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                  loginServers:
                    description: LoginServers are the peers to which the broker may connect while a login source has a server; empty allows all.
                    items:
                      properties:
                        ipBlock:
                          properties:
                            cidr:
                              type: string
                            except:
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                          required: [cidr]
                          type: object
                        namespaceSelector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  values:
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required: [key, operator]
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                type: string
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                        podSelector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    type: string
                                  operator:
                                    type: string
                                  values:
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required: [key, operator]
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                type: string
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              nodeSelector:
                additionalProperties:
                  type: string
                description: NodeSelector as in a pod.
                type: object
              openWire:
                description: OpenWire, set to {}, serves ActiveMQ's clients, on ports 61616 and, with TLS, 61617. Setting and removing it restarts the pods.
                type: object
              podDisruptionBudget:
                description: PodDisruptionBudget configures the budget that lets one pod be evicted at a time.
                properties:
                  enabled:
                    default: true
                    description: Enabled false creates no budget, for platforms that forbid budgets or bring their own.
                    type: boolean
                type: object
              podTemplate:
                description: PodTemplate is a strategic merge patch of the pod's template, such as for variables, volumes or sidecars. The broker's container is called broker. A patch may not grant privileges on the node or of another service account, nor change the broker's command, image or mounts.
                type: object
                x-kubernetes-preserve-unknown-fields: true
              priorityClassName:
                description: PriorityClassName as in a pod.
                maxLength: 253
                type: string
              probes:
                description: Probes changes the timing of the broker's probes. Changing it restarts the pods.
                properties:
                  liveness:
                    description: Liveness restarts a container that does not respond; by default after 6 failures, 10 seconds apart.
                    properties:
                      failureThreshold:
                        description: FailureThreshold is the number of failed attempts in a row after which the probe fails.
                        format: int32
                        maximum: 100000
                        minimum: 1
                        type: integer
                      periodSeconds:
                        description: PeriodSeconds is the time between two attempts.
                        maximum: 3600
                        minimum: 1
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at least 1s, at most 3600s
                          rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''1s'') && v <= duration(''3600s''))'
                      timeoutSeconds:
                        description: TimeoutSeconds is how long an attempt may take; unset, 2.
                        maximum: 3600
                        minimum: 1
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at least 1s, at most 3600s
                          rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''1s'') && v <= duration(''3600s''))'
                    type: object
                  readiness:
                    description: Readiness takes a pod that does not serve out of the Services; by default after 2 failures, 2 seconds apart.
                    properties:
                      failureThreshold:
                        description: FailureThreshold is the number of failed attempts in a row after which the probe fails.
                        format: int32
                        maximum: 100000
                        minimum: 1
                        type: integer
                      periodSeconds:
                        description: PeriodSeconds is the time between two attempts.
                        maximum: 3600
                        minimum: 1
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at least 1s, at most 3600s
                          rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''1s'') && v <= duration(''3600s''))'
                      timeoutSeconds:
                        description: TimeoutSeconds is how long an attempt may take; unset, 2.
                        maximum: 3600
                        minimum: 1
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at least 1s, at most 3600s
                          rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''1s'') && v <= duration(''3600s''))'
                    type: object
                  startup:
                    description: Startup waits for the admin listener of a new container; by default 60 times, every 2 seconds.
                    properties:
                      failureThreshold:
                        description: FailureThreshold is the number of failed attempts in a row after which the probe fails.
                        format: int32
                        maximum: 100000
                        minimum: 1
                        type: integer
                      periodSeconds:
                        description: PeriodSeconds is the time between two attempts.
                        maximum: 3600
                        minimum: 1
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at least 1s, at most 3600s
                          rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''1s'') && v <= duration(''3600s''))'
                      timeoutSeconds:
                        description: TimeoutSeconds is how long an attempt may take; unset, 2.
                        maximum: 3600
                        minimum: 1
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at least 1s, at most 3600s
                          rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''1s'') && v <= duration(''3600s''))'
                    type: object
                type: object
              progressDeadline:
                description: ProgressDeadline is how long a change or an outage may go without progress before the broker is Stalled, and how long an object in it may wait; unset, 10m.
                maxLength: 32
                pattern: ^([0-9]{1,5}d)?([0-9]{1,6}h)?([0-9]{1,7}m)?([0-9]{1,9}s)?$
                type: string
              replicas:
                default: 1
                description: 'Replicas is the number of pods: 1, 3 or 5, each with all data; or 0 to hibernate the broker, which keeps the data.'
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
                x-kubernetes-validations:
                - message: 'replicas must be 1, 3 or 5, or 0 to hibernate: a majority must agree, so 2 pods survive no more failures than 1, and 4 no more than 3'
                  rule: self in [0, 1, 3, 5]
              resources:
                description: Resources of the broker's container; unset, 100m CPU and 256Mi of memory are requested and nothing is limited. A value replaces both requests.
                properties:
                  limits:
                    additionalProperties:
                      anyOf: [{type: integer}, {type: string}]
                      pattern: ^[+-]?(\d{1,30}(\.\d{0,30})?|\.\d{1,30})([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d{1,2})?$
                      x-kubernetes-int-or-string: true
                    type: object
                    x-kubernetes-validations:
                    - message: 'the suffix m means thousandths of a byte, so memory of 512m is half a byte: write 512Mi'
                      optionalOldSelf: true
                      rule: '!(''memory'' in self) || type(self[''memory'']) == int || !self[''memory''].endsWith(''m'') || !quantity(self[''memory'']).isLessThan(quantity(''1Mi'')) || oldSelf.hasValue() && ''memory'' in oldSelf.value() && self[''memory''] == oldSelf.value()[''memory'']'
                  requests:
                    additionalProperties:
                      anyOf: [{type: integer}, {type: string}]
                      pattern: ^[+-]?(\d{1,30}(\.\d{0,30})?|\.\d{1,30})([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d{1,2})?$
                      x-kubernetes-int-or-string: true
                    type: object
                    x-kubernetes-validations:
                    - message: 'the suffix m means thousandths of a byte, so memory of 512m is half a byte: write 512Mi'
                      optionalOldSelf: true
                      rule: '!(''memory'' in self) || type(self[''memory'']) == int || !self[''memory''].endsWith(''m'') || !quantity(self[''memory'']).isLessThan(quantity(''1Mi'')) || oldSelf.hasValue() && ''memory'' in oldSelf.value() && self[''memory''] == oldSelf.value()[''memory'']'
                type: object
              restore:
                description: Restore fills a new broker with the data of a backup, which may come from another broker. A volume with data stays as it is.
                properties:
                  backupRef:
                    description: BackupRef names a Backup in the namespace, in place of s3 and name.
                    properties:
                      name:
                        description: Name of the object.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required: [name]
                    type: object
                  identitySecretName:
                    description: IdentitySecretName is the Secret with a private key of age in "identity", for an encrypted backup.
                    type: string
                  links:
                    description: Links is the state in which the restored links and rules begin; unset, Paused if the backup is of a broker with another name or namespace. A paused link or rule runs once a Link or Rule object declares it, and all run once this is Running.
                    enum: [Paused, Running]
                    type: string
                  name:
                    description: Name of the backup, as status.backup.lastName has it; unset, the newest.
                    maxLength: 255
                    pattern: ^[A-Za-z0-9_.-]+$
                    type: string
                  policy:
                    description: 'Policy is what a new broker does if the store confirms that it has no backup: it waits with Required, the default, and starts empty with IfAvailable. It waits in any case for a store that it cannot read.'
                    enum: [Required, IfAvailable]
                    type: string
                  s3:
                    description: S3 is where the backup is, as in spec.backup. Without a prefix it is one of a broker of this namespace and name.
                    properties:
                      bucket:
                        description: Bucket, which must exist.
                        maxLength: 63
                        minLength: 3
                        pattern: ^[A-Za-z0-9][A-Za-z0-9._-]*[A-Za-z0-9]$
                        type: string
                      endpoint:
                        description: Endpoint is the URL of a store that is not Amazon's.
                        maxLength: 512
                        pattern: ^https?://[^/\s]+/?$
                        type: string
                      prefix:
                        description: Prefix of the objects; unset, NAMESPACE/NAME of the MessageBroker. Brokers must not share one.
                        maxLength: 512
                        pattern: ^[A-Za-z0-9_.-]+(/[A-Za-z0-9_.-]+)*$
                        type: string
                      region:
                        description: Region of the bucket.
                        maxLength: 64
                        type: string
                      secretName:
                        description: 'SecretName is the Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and ca.crt if the endpoint''s authority is not a public one. Unset, the pods use the cloud identity of the broker''s ServiceAccount: a web identity token, or EKS Pod Identity.'
                        maxLength: 253
                        minLength: 1
                        type: string
                    required: [bucket]
                    type: object
                type: object
                x-kubernetes-validations:
                - message: 'policy IfAvailable takes the newest backup: remove name and backupRef, or the policy'
                  rule: '!has(self.policy) || self.policy == ''Required'' || !(has(self.name) || has(self.backupRef))'
                - message: restore needs either backupRef, or s3 with an optional name
                  rule: 'has(self.backupRef) ? !has(self.s3) && !has(self.name) : has(self.s3)'
              routes:
                description: Routes lead from Gateways to listeners of MQTT, AMQP, STOMP, OpenWire and devices.
                items:
                  description: ListenerRoute passes traffic from Gateways through to a listener.
                  properties:
                    hostnames:
                      description: Hostnames make it a TLSRoute, for clients that name one of them in their TLS handshake. Without them it is a TCPRoute, which has a port of the Gateway for itself.
                      items:
                        maxLength: 253
                        minLength: 1
                        type: string
                      maxItems: 16
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: set
                    listener:
                      description: Listener that gets the traffic; iots is the listener of fleets.
                      enum: [mqtt, mqtts, amqp, amqps, stomp, stomps, openwire, openwires, iots]
                      type: string
                    parentRefs:
                      description: ParentRefs are the Gateways to attach to.
                      items:
                        description: GatewayReference names a Gateway.
                        properties:
                          name:
                            description: Name of the Gateway.
                            maxLength: 253
                            minLength: 1
                            type: string
                          namespace:
                            description: Namespace of the Gateway; unset, that of the MessageBroker.
                            maxLength: 63
                            type: string
                          sectionName:
                            description: SectionName is a listener of the Gateway; unset, all.
                            maxLength: 253
                            type: string
                        required: [name]
                        type: object
                      maxItems: 16
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: atomic
                  required: [listener, parentRefs]
                  type: object
                  x-kubernetes-validations:
                  - message: 'hostnames require TLS: only mqtts, amqps, stomps, openwires and iots have them'
                    rule: '!has(self.hostnames) || self.listener in [''mqtts'', ''amqps'', ''stomps'', ''openwires'', ''iots'']'
                maxItems: 9
                type: array
                x-kubernetes-list-map-keys:
                - listener
                x-kubernetes-list-type: map
              securityContext:
                description: SecurityContext has the user and groups of the pods, also those of backups; unset, 65532. Changing it restarts the pods.
                properties:
                  fsGroup:
                    description: FSGroup is the group that gets the files of the volumes; unset, runAsGroup.
                    format: int64
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                  runAsGroup:
                    description: RunAsGroup is the id of the primary group; unset, runAsUser.
                    format: int64
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                  runAsUser:
                    description: RunAsUser is the id of the user, which cannot be root.
                    format: int64
                    maximum: 2147483647
                    minimum: 1
                    type: integer
                  supplementalGroups:
                    description: SupplementalGroups are further groups of the user.
                    items:
                      format: int64
                      maximum: 2147483647
                      minimum: 0
                      type: integer
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              service:
                default: {}
                description: Service describes the Services for clients.
                properties:
                  annotations:
                    additionalProperties:
                      type: string
                    description: Annotations of the Service, such as those that load balancers read.
                    type: object
                  externalTrafficPolicy:
                    description: ExternalTrafficPolicy Local keeps the addresses of clients, which then reach only the node of the pod.
                    enum: [Cluster, Local]
                    type: string
                  ipFamilies:
                    description: IPFamilies of the Services, the first one primary. The broker itself listens on all.
                    items:
                      enum: [IPv4, IPv6]
                      type: string
                    maxItems: 2
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: set
                  ipFamilyPolicy:
                    description: IPFamilyPolicy of the Services.
                    enum: [SingleStack, PreferDualStack, RequireDualStack]
                    type: string
                  labels:
                    additionalProperties:
                      type: string
                    description: Labels of the Services for clients.
                    maxProperties: 64
                    type: object
                    x-kubernetes-validations:
                    - message: app.kubernetes.io/name, instance and managed-by are the operator's
                      rule: '!(''app.kubernetes.io/name'' in self || ''app.kubernetes.io/instance'' in self || ''app.kubernetes.io/managed-by'' in self)'
                  loadBalancerClass:
                    description: LoadBalancerClass chooses the implementation; it cannot be changed while the type is LoadBalancer.
                    maxLength: 316
                    minLength: 1
                    type: string
                  loadBalancerSourceRanges:
                    description: LoadBalancerSourceRanges are the networks from which the load balancer takes clients, such as 10.0.0.0/8.
                    items:
                      maxLength: 64
                      type: string
                      x-kubernetes-validations:
                      - message: must be a network such as 10.0.0.0/8 or fd00::/8
                        rule: isCIDR(self)
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                  nodePorts:
                    description: NodePorts are fixed ports of nodes; those that are unset are given by the cluster.
                    properties:
                      admin:
                        description: Admin is the port for the admin API.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      amqp:
                        description: AMQP is the port for AMQP.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      amqps:
                        description: AMQPS is the port for AMQP with TLS.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      mqtt:
                        description: MQTT is the port for MQTT.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      mqtts:
                        description: MQTTS is the port for MQTT with TLS.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      openwire:
                        description: OpenWire is the port for OpenWire.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      openwires:
                        description: OpenWires is the port for OpenWire with TLS.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      stomp:
                        description: STOMP is the port for STOMP.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      stomps:
                        description: STOMPS is the port for STOMP with TLS.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      stompws:
                        description: STOMPWS is the port for STOMP over WebSocket.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      stompwss:
                        description: STOMPWSS is the port for STOMP over WebSocket with TLS.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      ws:
                        description: WS is the port for WebSocket.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      wss:
                        description: WSS is the port for WebSocket with TLS.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                    type: object
                  ports:
                    description: Ports that the Service BROKER-external exposes. Unset, the clients' ports with TLS and the ports in nodePorts. Inside the cluster all ports are reached.
                    items:
                      enum: [mqtt, mqtts, amqp, amqps, https, ws, wss, stomp, stomps, stompws, stompwss, openwire, openwires]
                      type: string
                    maxItems: 13
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: set
                  trafficDistribution:
                    description: TrafficDistribution of the Services for clients, which keeps clients in their zone or on their node where a pod serves there.
                    enum: [PreferClose, PreferSameZone, PreferSameNode]
                    type: string
                  type:
                    default: ClusterIP
                    description: Type of the Service.
                    enum: [ClusterIP, NodePort, LoadBalancer]
                    type: string
                type: object
                x-kubernetes-validations:
                - message: loadBalancerClass and loadBalancerSourceRanges need type LoadBalancer
                  rule: self.type == 'LoadBalancer' || !(has(self.loadBalancerClass) || has(self.loadBalancerSourceRanges))
                - message: nodePorts and externalTrafficPolicy need type NodePort or LoadBalancer
                  rule: self.type != 'ClusterIP' || !(has(self.nodePorts) || has(self.externalTrafficPolicy))
                - message: ports are those that are reached from outside and need type NodePort or LoadBalancer
                  rule: self.type != 'ClusterIP' || !has(self.ports)
                - message: two ipFamilies need ipFamilyPolicy PreferDualStack or RequireDualStack
                  rule: '!has(self.ipFamilies) || self.ipFamilies.size() < 2 || has(self.ipFamilyPolicy) && self.ipFamilyPolicy != ''SingleStack'''
              serviceAccount:
                description: ServiceAccount of the pods; unset, one without permissions.
                properties:
                  annotations:
                    additionalProperties:
                      type: string
                    description: Annotations, such as those by which a cloud gives its pods an identity.
                    type: object
                  name:
                    description: Name of an existing one. Changing it restarts the pod.
                    maxLength: 253
                    minLength: 1
                    type: string
                type: object
                x-kubernetes-validations:
                - message: annotations are for the ServiceAccount that the operator makes, name is for another one
                  rule: '!(has(self.name) && has(self.annotations))'
              serviceBus:
                description: ServiceBus lets amqp and amqps serve Azure Service Bus too, and adds port 443. Setting and removing it restarts the pods.
                properties:
                  vhost:
                    description: VHost is for users with permissions in several virtual hosts; unset, /.
                    maxLength: 255
                    type: string
                type: object
              standalone:
                description: Standalone runs one pod without a peer listener, which keeps transient messages off the disk. Changing it restarts the pod. Unset, it is false for new brokers and unchanged for others.
                type: boolean
              stomp:
                description: STOMP serves STOMP, on ports 61613 and, with TLS, 61614. Changing it restarts the pods.
                properties:
                  webSocket:
                    description: WebSocket adds STOMP over WebSocket, on ports 15674 and, with TLS, 15673. The ports of spec.webSocket serve STOMP in any case.
                    type: boolean
                type: object
              storage:
                default: {}
                description: Storage is the volume that holds messages and metadata.
                properties:
                  deletionPolicy:
                    default: Retain
                    description: DeletionPolicy is the treatment of the volume and the generated credentials when the MessageBroker is deleted. With Retain, a new MessageBroker of the same name uses them again.
                    enum: [Retain, Delete]
                    type: string
                  ephemeral:
                    description: 'Ephemeral creates no volume: replacing the pod loses all data. It is for tests and previews.'
                    type: boolean
                  size:
                    anyOf: [{type: integer}, {type: string}]
                    default: 10Gi
                    description: Size of the volume. It grows where the storage class allows it. A size that was not granted can be taken back; a volume that has grown stays as large when the size is set back.
                    pattern: ^[+-]?(\d{1,30}(\.\d{0,30})?|\.\d{1,30})([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d{1,2})?$
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: 'storage.size must be at least 512Mi: the journal needs room for its segments'
                      rule: quantity(string(self)).compareTo(quantity('512Mi')) >= 0
                  storageClassName:
                    description: StorageClassName of the volume; unset, the cluster's default class. When it is set to another class, several replicas move to new volumes one pod at a time.
                    maxLength: 253
                    type: string
                  volumeAttributesClassName:
                    description: VolumeAttributesClassName of the volumes, such as for their IOPS. A change restarts no pod. Without it the volumes keep their class.
                    maxLength: 253
                    minLength: 1
                    type: string
                type: object
                x-kubernetes-validations:
                - message: 'storage.ephemeral cannot be changed: the data would be lost'
                  rule: (has(self.ephemeral) && self.ephemeral) == (has(oldSelf.ephemeral) && oldSelf.ephemeral)
              tls:
                description: TLS configures the server certificate and client certificates. Unset, a generated certificate authority issues the server certificate.
                properties:
                  authority:
                    description: Authority configures the broker's own certificate authority.
                    properties:
                      overlap:
                        description: Overlap is how long the new authority is trusted before it signs, and how long the old authority is trusted afterwards; unset, 1h. Clients must read ca.crt again within this time. Less than 5m counts as 5m, which pods need to see a changed Secret.
                        maxLength: 32
                        pattern: ^([0-9]{1,5}d)?([0-9]{1,6}h)?([0-9]{1,7}m)?([0-9]{1,9}s)?$
                        type: string
                      revision:
                        description: Revision starts a rotation when it is raised. The condition AuthorityRotated shows the progress.
                        format: int32
                        maximum: 2147483647
                        minimum: 0
                        type: integer
                      secretRef:
                        description: SecretRef names a Secret with the self-signed authority in tls.crt and tls.key; unset, one is generated. Another authority in the Secret starts a rotation.
                        properties:
                          name:
                            description: Name of the object.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required: [name]
                        type: object
                    type: object
                    x-kubernetes-validations:
                    - message: 'secretRef and revision exclude each other: to rotate the authority, change its Secret'
                      rule: '!(has(self.secretRef) && has(self.revision))'
                  clientAuthentication:
                    description: ClientAuthentication configures client certificates; unset, none are requested.
                    properties:
                      caSecretRef:
                        description: CASecretRef names the Secret with the certificate authorities of clients, in PEM.
                        properties:
                          key:
                            default: ca.crt
                            description: Key in it.
                            maxLength: 253
                            minLength: 1
                            type: string
                          name:
                            description: Name of the Secret.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required: [name]
                        type: object
                      crlSecretRef:
                        description: CRLSecretRef names the Secret with the revocation lists of those authorities, in PEM or DER.
                        properties:
                          key:
                            default: ca.crl
                            description: Key in it.
                            maxLength: 253
                            minLength: 1
                            type: string
                          name:
                            description: Name of the Secret.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required: [name]
                        type: object
                      mode:
                        default: Optional
                        description: Mode Optional accepts clients without a certificate, which then need a password. Required refuses them on every port except that of the admin API, because probes have no certificate.
                        enum: [Optional, Required]
                        type: string
                      userFrom:
                        description: UserFrom selects the name in a client certificate that is the user name; unset, the first one present of CommonName, DNSName and Email. Changing it takes effect without a restart.
                        enum: [CommonName, DNSName, Email, URI]
                        type: string
                    required: [caSecretRef]
                    type: object
                  dnsNames:
                    description: DNSNames of the certificate. With the broker's own CA they are added to the Service names; with an issuer they replace them, since public issuers refuse cluster-internal names.
                    items:
                      maxLength: 253
                      minLength: 1
                      pattern: ^(\*\.)?[a-zA-Z0-9]([-a-zA-Z0-9.]*[a-zA-Z0-9])?$
                      type: string
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: set
                  issuerRef:
                    description: IssuerRef names the cert-manager issuer of the Certificate. Until it is issued, the broker's own CA provides one.
                    properties:
                      group:
                        default: cert-manager.io
                        description: Group of the kind.
                        maxLength: 253
                        minLength: 1
                        type: string
                      kind:
                        default: Issuer
                        description: Kind is Issuer, ClusterIssuer, or that of an external issuer.
                        maxLength: 63
                        minLength: 1
                        type: string
                      name:
                        description: Name of the issuer.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required: [name]
                    type: object
                  listeners:
                    description: Listeners that show another certificate. Adding and removing one restarts the pod.
                    items:
                      description: ListenerCertificate is the certificate of one listener.
                      properties:
                        listener:
                          description: Listener; https is that of the admin API, iots that of fleets.
                          enum: [mqtts, amqps, wss, https, iots, stomps, stompwss, openwires]
                          type: string
                        secretRef:
                          description: SecretRef names its Secret, as spec.tls.secretRef does; unset, the broker's own authority issues the certificate.
                          properties:
                            name:
                              description: Name of the object.
                              maxLength: 253
                              minLength: 1
                              type: string
                          required: [name]
                          type: object
                      required: [listener]
                      type: object
                    maxItems: 8
                    type: array
                    x-kubernetes-list-map-keys:
                    - listener
                    x-kubernetes-list-type: map
                  secretRef:
                    description: SecretRef names a Secret of type kubernetes.io/tls with tls.crt and tls.key, and, if clients do not trust its authority anyway, ca.crt.
                    properties:
                      name:
                        description: Name of the object.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required: [name]
                    type: object
                type: object
                x-kubernetes-validations:
                - message: 'secretRef and issuerRef exclude each other: a certificate has one source'
                  rule: '!(has(self.secretRef) && has(self.issuerRef))'
                - message: 'dnsNames are for certificates that are issued: the one of secretRef has its names already'
                  rule: '!(has(self.secretRef) && has(self.dnsNames))'
              tolerations:
                description: Tolerations as in a pod.
                items:
                  properties:
                    effect:
                      type: string
                    key:
                      type: string
                    operator:
                      type: string
                    tolerationSeconds:
                      format: int64
                      type: integer
                    value:
                      type: string
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              topologySpreadConstraints:
                description: TopologySpreadConstraints as in a pod.
                items:
                  properties:
                    labelSelector:
                      properties:
                        matchExpressions:
                          items:
                            properties:
                              key:
                                type: string
                              operator:
                                type: string
                              values:
                                items:
                                  type: string
                                type: array
                                x-kubernetes-list-type: atomic
                            required: [key, operator]
                            type: object
                          type: array
                          x-kubernetes-list-type: atomic
                        matchLabels:
                          additionalProperties:
                            type: string
                          type: object
                      type: object
                      x-kubernetes-map-type: atomic
                    matchLabelKeys:
                      items:
                        type: string
                      type: array
                      x-kubernetes-list-type: atomic
                    maxSkew:
                      format: int32
                      maximum: 2147483647
                      minimum: -2147483648
                      type: integer
                    minDomains:
                      format: int32
                      maximum: 2147483647
                      minimum: -2147483648
                      type: integer
                    nodeAffinityPolicy:
                      type: string
                    nodeTaintsPolicy:
                      type: string
                    topologyKey:
                      type: string
                    whenUnsatisfiable:
                      type: string
                  required: [maxSkew, topologyKey, whenUnsatisfiable]
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-type: atomic
              upgrades:
                description: 'Upgrades handles a new default image, if image is unset: Manual only sets the condition UpgradeAvailable, Automatic upgrades one broker at a time.'
                enum: [Manual, Automatic]
                type: string
              webSocket:
                description: WebSocket serves MQTT over WebSocket, on ports 8083 and, with TLS, 8084. Setting and removing it restarts the pod.
                properties:
                  gateway:
                    description: Gateway exposes it by an HTTPRoute of the Gateway API.
                    properties:
                      hostnames:
                        description: Hostnames that clients name; none is all of the Gateway.
                        items:
                          maxLength: 253
                          minLength: 1
                          type: string
                        maxItems: 16
                        type: array
                        x-kubernetes-list-type: set
                      parentRefs:
                        description: ParentRefs are the Gateways to attach to.
                        items:
                          description: GatewayReference names a Gateway.
                          properties:
                            name:
                              description: Name of the Gateway.
                              maxLength: 253
                              minLength: 1
                              type: string
                            namespace:
                              description: Namespace of the Gateway; unset, that of the MessageBroker.
                              maxLength: 63
                              type: string
                            sectionName:
                              description: SectionName is a listener of the Gateway; unset, all.
                              maxLength: 253
                              type: string
                          required: [name]
                          type: object
                        maxItems: 16
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: atomic
                    required: [parentRefs]
                    type: object
                  ingress:
                    description: Ingress exposes it outside the cluster.
                    properties:
                      annotations:
                        additionalProperties:
                          type: string
                        description: Annotations of the Ingress, such as timeouts.
                        type: object
                      className:
                        description: ClassName of the controller; unset, the cluster's default.
                        maxLength: 253
                        minLength: 1
                        type: string
                      host:
                        description: Host that clients name.
                        maxLength: 253
                        minLength: 1
                        type: string
                      tlsSecretRef:
                        description: TLSSecretRef names the Secret with the certificate that the Ingress shows; unset, it serves without TLS.
                        properties:
                          name:
                            description: Name of the object.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required: [name]
                        type: object
                    required: [host]
                    type: object
                  origins:
                    description: Origins of pages that may connect, such as *.example.com; none is all. Changing it restarts the pod.
                    items:
                      maxLength: 253
                      minLength: 1
                      type: string
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                  path:
                    description: Path that requests must have; unset, any will do. Changing it restarts the pod.
                    maxLength: 255
                    pattern: ^/[^?#\s]*$
                    type: string
                type: object
            type: object
            x-kubernetes-validations:
            - message: 'several replicas need volumes and a peer listener: unset standalone and storage.ephemeral'
              rule: '!has(self.replicas) || self.replicas <= 1 || !(has(self.standalone) && self.standalone || has(self.storage) && has(self.storage.ephemeral) && self.storage.ephemeral)'
            - message: deviceService needs fleets
              optionalOldSelf: true
              rule: '!(has(self.deviceService) && (!has(self.fleets) || size(self.fleets) == 0)) || oldSelf.hasValue() && has(oldSelf.value().deviceService) && (!has(oldSelf.value().fleets) || size(oldSelf.value().fleets) == 0)'
            - message: the listeners ws and wss need webSocket
              optionalOldSelf: true
              rule: '!(has(self.listeners) && self.listeners.exists(l, l in [''ws'', ''wss'']) && !has(self.webSocket)) || oldSelf.hasValue() && has(oldSelf.value().listeners) && oldSelf.value().listeners.exists(l, l in [''ws'', ''wss'']) && !has(oldSelf.value().webSocket)'
            - message: the listeners stomp and stomps need stomp
              optionalOldSelf: true
              rule: '!(has(self.listeners) && self.listeners.exists(l, l in [''stomp'', ''stomps'']) && !has(self.stomp) && !has(self.activeMQ)) || oldSelf.hasValue() && has(oldSelf.value().listeners) && oldSelf.value().listeners.exists(l, l in [''stomp'', ''stomps'']) && !has(oldSelf.value().stomp) && !has(oldSelf.value().activeMQ)'
            - message: the listeners stompws and stompwss need stomp.webSocket
              optionalOldSelf: true
              rule: '!(has(self.listeners) && self.listeners.exists(l, l in [''stompws'', ''stompwss'']) && !(has(self.stomp) ? self.stomp.?webSocket.orValue(false) : has(self.activeMQ))) || oldSelf.hasValue() && has(oldSelf.value().listeners) && oldSelf.value().listeners.exists(l, l in [''stompws'', ''stompwss'']) && !(has(oldSelf.value().stomp) ? oldSelf.value().stomp.?webSocket.orValue(false) : has(oldSelf.value().activeMQ))'
            - message: the listeners openwire and openwires need openWire
              optionalOldSelf: true
              rule: '!(has(self.listeners) && self.listeners.exists(l, l in [''openwire'', ''openwires'']) && !has(self.openWire) && !has(self.activeMQ)) || oldSelf.hasValue() && has(oldSelf.value().listeners) && oldSelf.value().listeners.exists(l, l in [''openwire'', ''openwires'']) && !has(oldSelf.value().openWire) && !has(oldSelf.value().activeMQ)'
          status:
            default:
              observedGeneration: -1
            description: MessageBrokerStatus is the observed state of a broker.
            properties:
              adminSecret:
                description: AdminSecret names the Secret of the administrator.
                properties:
                  name:
                    description: Name of the object.
                    maxLength: 253
                    minLength: 1
                    type: string
                required: [name]
                type: object
              backup:
                description: Backup is the result of the latest backups.
                properties:
                  lastBytes:
                    description: LastBytes is the newest backup's size.
                    format: int64
                    type: integer
                  lastFailure:
                    description: LastFailure is when a backup failed last.
                    format: date-time
                    pattern: ^[\d-]+T[\d:]+(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    type: string
                  lastName:
                    description: LastName is the newest backup's name.
                    type: string
                  lastSuccess:
                    description: LastSuccess is when the newest backup was made.
                    format: date-time
                    pattern: ^[\d-]+T[\d:]+(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    type: string
                  lastVerification:
                    description: LastVerification is when a backup was last verified by a restore.
                    format: date-time
                    pattern: ^[\d-]+T[\d:]+(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    type: string
                  lastWarning:
                    description: LastWarning is what is wrong with the newest backup, for example that it was made without a quorum.
                    type: string
                type: object
              binding:
                description: Binding names the Secret of the default user, as the Service Binding specification says.
                properties:
                  name:
                    description: Name of the object.
                    maxLength: 253
                    minLength: 1
                    type: string
                required: [name]
                type: object
              certificateExpires:
                description: CertificateExpires is the end of the server certificate's validity. It is renewed earlier.
                format: date-time
                pattern: ^[\d-]+T[\d:]+(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                type: string
              certificateSerial:
                description: CertificateSerial is its serial number, in hexadecimal digits.
                type: string
              conditions:
                description: Conditions are Ready, Available, Reconciling and Stalled, and others while they are relevant.
                items:
                  properties:
                    lastTransitionTime:
                      format: date-time
                      pattern: ^[\d-]+T[\d:]+(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                      type: string
                    message:
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      enum: ["True", "False", Unknown]
                      type: string
                    type:
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required: [lastTransitionTime, message, reason, status, type]
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              configuration:
                description: Configuration compares the wanted configuration with the one in force.
                properties:
                  inForce:
                    description: InForce identifies the active configuration. It equals wanted once that is applied.
                    type: string
                  pending:
                    description: Pending are the keys that differ.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: set
                  wanted:
                    description: Wanted identifies the desired configuration.
                    type: string
                required: [wanted]
                type: object
              endpoints:
                description: Endpoints are how clients in the cluster reach the broker.
                properties:
                  admin:
                    description: Admin is the URL of the admin API.
                    type: string
                  amqp:
                    description: AMQP is the URL without TLS, for AMQP 0-9-1 and 1.0.
                    type: string
                  amqps:
                    description: AMQPS is the URL with TLS.
                    type: string
                  devices:
                    description: Devices is set once all pods serve spec.fleets.
                    type: string
                  external:
                    description: External are the known URLs of the load balancer and of Ingresses. Those of node ports begin with any node's address.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  mqtt:
                    description: MQTT is the URL without TLS.
                    type: string
                  mqtts:
                    description: MQTTS is the URL with TLS.
                    type: string
                  openwire:
                    description: OpenWire begins with tcp://, as ActiveMQ's clients expect.
                    type: string
                  openwires:
                    description: OpenWires is openwire with TLS, and begins with ssl://.
                    type: string
                  serviceBus:
                    description: ServiceBus is set once all pods follow spec.serviceBus.
                    type: string
                  stomp:
                    description: STOMP is set when the broker has this listener.
                    type: string
                  stomps:
                    description: STOMPS is stomp with TLS.
                    type: string
                  stompws:
                    description: STOMPWS, for STOMP over WebSocket, begins with ws://.
                    type: string
                  stompwss:
                    description: STOMPWSS is stompws with TLS.
                    type: string
                  ws:
                    description: WS is set when spec.webSocket is.
                    type: string
                  wss:
                    description: WSS is ws with TLS.
                    type: string
                required: [admin, amqp, amqps, mqtt, mqtts]
                type: object
              fleets:
                description: Fleets are the fleets of the spec, once all pods serve them.
                items:
                  description: FleetStatus is the state of a fleet.
                  properties:
                    address:
                      description: Address is the URL by which devices reach this fleet.
                      type: string
                    devices:
                      description: Devices is the number of its devices, if the broker has counted them. It is updated after noticeable changes only.
                      format: int64
                      type: integer
                    vhost:
                      description: VHost of the fleet.
                      type: string
                  required: [address, vhost]
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              image:
                description: Image with which the broker was last ready.
                type: string
              memberCount:
                description: MemberCount is the number of members that the cluster has now, also during hibernation.
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
              members:
                description: Members are the pods, if there are several.
                items:
                  description: Member is a pod in the cluster of a broker.
                  properties:
                    leads:
                      description: Leads counts the raft groups that it leads.
                      format: int32
                      maximum: 2147483647
                      minimum: 0
                      type: integer
                    name:
                      description: Name of the pod.
                      type: string
                    node:
                      description: Node on which the pod runs.
                      type: string
                    obstacle:
                      description: Obstacle says why it does not serve as a voter.
                      type: string
                    state:
                      description: State is waiting, copying, voter or leaving.
                      type: string
                  required: [name]
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              mode:
                description: Mode is Cluster if the pods have a peer listener, whatever their number, and otherwise Standalone.
                type: string
              observedGeneration:
                description: ObservedGeneration is the generation to which the conditions refer.
                format: int64
                type: integer
              pods:
                description: Pods is READY/WANTED.
                type: string
              progress:
                description: Progress is present while the broker is not Ready and the operator waits. It starts the progress deadline.
                properties:
                  remaining:
                    description: Remaining is the lowest number so far of pods that have yet to start, restart or end.
                    format: int32
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                  time:
                    description: Time is when it began or last advanced.
                    format: date-time
                    pattern: ^[\d-]+T[\d:]+(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                    type: string
                required: [remaining, time]
                type: object
              readyReplicas:
                description: ReadyReplicas is the number of ready pods.
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
              replicas:
                description: Replicas is the number of pods.
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
              selector:
                description: Selector is the label selector of the pods.
                type: string
              usage:
                description: Usage is the number and size of the broker's stored items. It is updated after noticeable changes only.
                properties:
                  connections:
                    description: Connections that are authenticated.
                    format: int64
                    type: integer
                  messages:
                    description: Messages in queues, delivered and not settled ones included.
                    format: int64
                    type: integer
                  queues:
                    description: Queues, those of MQTT sessions included.
                    format: int64
                    type: integer
                  storageSize:
                    anyOf: [{type: integer}, {type: string}]
                    description: StorageSize is the volume's size.
                    pattern: ^[+-]?(\d{1,30}(\.\d{0,30})?|\.\d{1,30})([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d{1,2})?$
                    x-kubernetes-int-or-string: true
                  storageUsed:
                    anyOf: [{type: integer}, {type: string}]
                    description: StorageUsed is the space used by the broker's data.
                    pattern: ^[+-]?(\d{1,30}(\.\d{0,30})?|\.\d{1,30})([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d{1,2})?$
                    x-kubernetes-int-or-string: true
                required: [connections, messages, queues]
                type: object
              version:
                description: Version of the running broker.
                type: string
            type: object
        type: object
        x-kubernetes-validations:
        - message: 'the name of a MessageBroker must be a DNS label of at most 40 characters that begins with a letter: it names the Services and pods'
          rule: size(self.metadata.name) <= 40 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
    served: true
    storage: false
    subresources:
      scale:
        labelSelectorPath: .status.selector
        specReplicasPath: .spec.replicas
        statusReplicasPath: .status.replicas
      status: {}
