---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: links.messaging.turnstone.dev
spec:
  group: messaging.turnstone.dev
  names:
    categories:
    - turnstone
    kind: Link
    listKind: LinkList
    plural: links
    shortNames:
    - lnk
    singular: link
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .status.state
      name: State
      type: string
    - jsonPath: .status.rate
      name: Rate
      type: integer
    - jsonPath: .status.lag
      name: Lag
      type: integer
    - jsonPath: .status.node
      name: Node
      type: string
    - jsonPath: .status.lastError
      name: Error
      type: string
    - jsonPath: .spec.vhost
      name: VHost
      priority: 1
      type: string
    - jsonPath: .spec.brokerRef.name
      name: Broker
      priority: 1
      type: string
    - jsonPath: .status.plan.action
      name: Plan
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
        description: 'Link moves messages between this broker and another system, or within this broker: a shovel, a bridge of MQTT, an upstream of federation or a webhook.'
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
            description: LinkSpec is the wanted state of a Link. Each Secret that it names must be in its namespace, and have the label messaging.turnstone.dev/shared=true, because a link can send a secret to any address. Changed Secrets take effect without a restart.
            properties:
              adopt:
                description: Adopt takes over a resource that exists in the broker with another owner or other settings, and updates it. Settings that cannot change in place are reported in the condition Ready. A resource without an owner and with equal settings is taken over without this field.
                type: boolean
              asClient:
                description: 'AsClient publishes as a shovel does: a message for a queue gets the queue''s name as its key, and hops count only with maxHops.'
                type: boolean
              brokerRef:
                description: BrokerRef names the broker.
                properties:
                  connectionSecret:
                    description: 'ConnectionSecret names a Secret in the object''s namespace that says how to reach the admin API of a broker which this operator does not run: url (https://HOST:PORT), username and password or token or tls.crt and tls.key, and ca.crt if its certificate is from a private CA.'
                    properties:
                      name:
                        description: Name of the object.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required: [name]
                    type: object
                  name:
                    description: Name of the MessageBroker.
                    maxLength: 63
                    minLength: 1
                    type: string
                  namespace:
                    description: Namespace of the MessageBroker; unset, that of the object. Another one has to be allowed by the MessageBroker's spec.allowedNamespaces.
                    maxLength: 63
                    minLength: 1
                    type: string
                type: object
                x-kubernetes-validations:
                - message: brokerRef needs exactly one of name, for a MessageBroker, and connectionSecret, for a broker elsewhere
                  rule: has(self.name) != has(self.connectionSecret)
                - message: 'brokerRef.namespace is that of a MessageBroker and goes with name: a connectionSecret is always in the object''s own namespace'
                  rule: '!has(self.__namespace__) || has(self.name)'
              deadLetterQueue:
                description: DeadLetterQueue is a queue of this broker for messages that the target refuses for good, or maxAttempts times.
                maxLength: 255
                type: string
              deletionPolicy:
                default: DeleteIfEmpty
                description: 'DeletionPolicy is the action in the broker when this object is deleted: DeleteIfEmpty waits until no messages wait for it, and so does a change that would lose them. With Delete both discard the messages.'
                enum: [Retain, Delete, DeleteIfEmpty]
                type: string
              driftPolicy:
                default: Correct
                description: 'DriftPolicy is the reaction to a change or deletion made directly in the broker: Correct reverts it, Report only sets the condition Drifted with the differences, Ignore does nothing.'
                enum: [Correct, Report, Ignore]
                type: string
              dropRefused:
                description: DropRefused rejects such messages at the source. With neither field, the link tries them for ever, and other messages wait.
                type: boolean
              dropWhileAway:
                description: DropWhileAway names the messages that the link does not gather from this broker's topics while it cannot connect to its MQTT peer.
                enum: [qos0, all]
                type: string
              federation:
                description: Federation configures a link of mode federate.
                properties:
                  keepUpstream:
                    description: KeepUpstream leaves the queue of an exchange upstream when the exchange is no longer federated.
                    type: boolean
                  sets:
                    description: Sets are the names by which the key federation-upstream-set of a policy selects the link, beside all.
                    items:
                      maxLength: 255
                      minLength: 1
                      type: string
                    maxItems: 256
                    type: array
                    x-kubernetes-list-type: set
                type: object
              maxAttempts:
                description: MaxAttempts is how often the target may refuse a message before deadLetterQueue or dropRefused applies; unset, no limit.
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
              maxHops:
                description: MaxHops is how many links a message may pass, this one included; unset, 16, or 1 with mode federate.
                format: int32
                maximum: 255
                minimum: 0
                type: integer
              maxInFlight:
                description: MaxInFlight is how many messages may be taken from the source and not yet confirmed; unset, 1000.
                format: int32
                maximum: 65535
                minimum: 0
                type: integer
              maxMessages:
                description: MaxMessages is how many messages a link of mode once moves; unset, those that wait when it starts.
                format: int64
                minimum: 0
                type: integer
              mode:
                description: Mode decides which messages move; unset, move. With move, every message moves as it comes. With once, the messages that wait in a queue move, once for each generation of this object. With follow-consumers, messages move to the one of two queues that has consumers. With federate, the source is an upstream of the exchanges and queues that policies select, and there is no target.
                enum: [move, once, follow-consumers, federate]
                type: string
              name:
                description: Name of the link in the broker; unset, that of the object.
                maxLength: 255
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: name must be at most 255 bytes of UTF-8 without NUL
                  rule: "size(bytes(self)) <= 255 && !self.contains('\0')"
              ownershipPolicy:
                default: Exclusive
                description: OwnershipPolicy is Exclusive when only this object may manage the resource in the broker. Several Shared objects with the same content manage it together; it is deleted with the last of them.
                enum: [Exclusive, Shared]
                type: string
              paused:
                description: Paused stops the link and keeps its messages.
                type: boolean
              retrySeconds:
                description: RetrySeconds is the longest pause between two attempts; unset, 5.
                maximum: 3600
                minimum: 0
                pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at most 3600s
                  rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''0s'') && v <= duration(''3600s''))'
              selector:
                description: Selector is a condition on messages, in the syntax of JMS. Other messages stay in a source queue, and are otherwise skipped.
                type: string
              set:
                description: Set is what the link changes in each message.
                properties:
                  headers:
                    additionalProperties:
                      x-kubernetes-preserve-unknown-fields: true
                    description: Headers are added, and replace those of the same name.
                    maxProperties: 64
                    type: object
                  properties:
                    additionalProperties:
                      x-kubernetes-preserve-unknown-fields: true
                    description: Properties are set by their names in AMQP 0-9-1, such as content_type and delivery_mode.
                    maxProperties: 64
                    type: object
                  timestamp:
                    description: Timestamp sets the header x-shovelled-timestamp.
                    type: boolean
                  trace:
                    description: Trace adds the link and its ends to the header x-shovelled.
                    type: boolean
                type: object
              source:
                description: Source is where messages come from.
                properties:
                  address:
                    description: Address is the node of AMQP 1.0.
                    type: string
                  consumerArguments:
                    additionalProperties:
                      x-kubernetes-preserve-unknown-fields: true
                    description: ConsumerArguments are those of basic.consume at a source of AMQP 0-9-1.
                    maxProperties: 64
                    type: object
                  exchange:
                    description: Exchange is the exchange to which a source binds. At a target it replaces the exchange of each message.
                    maxLength: 255
                    type: string
                  heartbeatSeconds:
                    description: HeartbeatSeconds is the heartbeat of AMQP, or the keep-alive of MQTT; unset, 10.
                    maximum: 3600
                    minimum: 0
                    pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at most 3600s
                      rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''0s'') && v <= duration(''3600s''))'
                  http:
                    description: HTTP configures a target that is a web service.
                    properties:
                      batchSize:
                        description: BatchSize is how many messages one request may have, as a JSON array; unset, each message is sent by itself.
                        format: int32
                        maximum: 10000
                        minimum: 0
                        type: integer
                      body:
                        description: Body of the requests; unset, the message's payload.
                        type: string
                      headers:
                        additionalProperties:
                          type: string
                        description: Headers of the requests. Write a token as ${secret.NAME}.
                        type: object
                      method:
                        description: Method of the requests; unset, POST.
                        enum: [POST, PUT, PATCH]
                        type: string
                      secretRefs:
                        additionalProperties:
                          description: SecretKeyReference names a key of a Secret in the namespace.
                          properties:
                            key:
                              description: Key in the Secret.
                              type: string
                            name:
                              description: Name of the Secret.
                              type: string
                          required: [key, name]
                          type: object
                        description: SecretRefs name the values of ${secret.NAME} in templates, by NAME.
                        maxProperties: 32
                        type: object
                      signingKeySecretRef:
                        description: SigningKeySecretRef names the key that signs each request with HMAC-SHA256.
                        properties:
                          key:
                            description: Key in the Secret.
                            type: string
                          name:
                            description: Name of the Secret.
                            type: string
                        required: [key, name]
                        type: object
                      timeoutSeconds:
                        description: TimeoutSeconds bounds one request; unset, 30.
                        maximum: 3600
                        minimum: 0
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at most 3600s
                          rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''0s'') && v <= duration(''3600s''))'
                    type: object
                  mqtt:
                    description: MQTT configures an end that is an MQTT broker.
                    properties:
                      cleanSession:
                        description: CleanSession has the peer forget the link while it is away, and with it the messages of that time.
                        type: boolean
                      clientId:
                        description: ClientID at the peer; unset, one that is made of the link's identity.
                        type: string
                      noRetain:
                        description: NoRetain clears the retain flag, for a peer without retained messages.
                        type: boolean
                      plainClient:
                        description: PlainClient leaves out the flag by which a bridge of MQTT 3.1.1 asks not to get its own messages back, and to get retain flags.
                        type: boolean
                      stateTopic:
                        description: StateTopic is a topic at the peer that retains 1 while the link is connected, and 0 afterwards.
                        type: string
                    type: object
                  passwordSecretRef:
                    description: PasswordSecretRef names that user's password.
                    properties:
                      key:
                        description: Key in the Secret.
                        type: string
                      name:
                        description: Name of the Secret.
                        type: string
                    required: [key, name]
                    type: object
                  predeclared:
                    description: Predeclared means that the link does not declare the queue.
                    type: boolean
                  protocol:
                    description: 'Protocol is needed where a scheme does not mean it: amqp is amqp091, and mqtt and ws are mqtt5.'
                    enum: [local, amqp091, amqp10, mqtt311, mqtt5, http]
                    type: string
                  queue:
                    description: Queue is the queue to read or to fill. If it is missing, it is declared as durable, unless predeclared is set.
                    maxLength: 255
                    type: string
                  queueArguments:
                    additionalProperties:
                      x-kubernetes-preserve-unknown-fields: true
                    description: QueueArguments apply to that queue, or to the queue in which a source gathers the messages of an exchange or of topics.
                    maxProperties: 64
                    type: object
                  routingKey:
                    description: RoutingKey is the key with which a source binds. At a target it replaces the routing key of each message.
                    maxLength: 255
                    type: string
                  tls:
                    description: TLS configures the connections to amqps, mqtts, wss and https URLs.
                    properties:
                      caSecretRef:
                        description: CASecretRef names the authorities of the peer's certificate; unset, the public ones.
                        properties:
                          key:
                            description: Key in the Secret.
                            type: string
                          name:
                            description: Name of the Secret.
                            type: string
                        required: [key, name]
                        type: object
                      certificateSecretRef:
                        description: CertificateSecretRef names the link's client certificate. With it and without a username, AMQP logs in by EXTERNAL.
                        properties:
                          key:
                            description: Key in the Secret.
                            type: string
                          name:
                            description: Name of the Secret.
                            type: string
                        required: [key, name]
                        type: object
                      insecure:
                        description: Insecure accepts any certificate.
                        type: boolean
                      keySecretRef:
                        description: KeySecretRef names the private key of that certificate.
                        properties:
                          key:
                            description: Key in the Secret.
                            type: string
                          name:
                            description: Name of the Secret.
                            type: string
                        required: [key, name]
                        type: object
                      serverName:
                        description: ServerName is the name that the peer's certificate must have, in place of the URL's host.
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: a client certificate needs both certificateSecretRef and keySecretRef
                      rule: has(self.certificateSecretRef) == has(self.keySecretRef)
                  topic:
                    description: Topic replaces the topic of messages at a target that is an MQTT broker or this broker.
                    type: string
                  urlSecretRef:
                    description: URLSecretRef names the URLs in a Secret, one on each line; commas also separate amqp and amqps URLs. A login in them replaces username and passwordSecretRef.
                    properties:
                      key:
                        description: Key in the Secret.
                        type: string
                      name:
                        description: Name of the Secret.
                        type: string
                    required: [key, name]
                    type: object
                  urls:
                    description: URLs are the addresses of another system, which are tried in turn. The schemes are amqp, amqps, mqtt, mqtts, ws, wss, http and https. The path of an amqp or amqps URL is the virtual host.
                    items:
                      maxLength: 4096
                      type: string
                      x-kubernetes-validations:
                      - message: 'a URL must have the form SCHEME://HOST[:PORT][/PATH] without a login: use username and passwordSecretRef, or urlSecretRef'
                        rule: self.matches('^[a-z]+://[^/?#@]+([/?#]|$)')
                    maxItems: 16
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                  userRef:
                    description: UserRef names a User of this namespace, in any broker. The link connects to that broker as the user, with the address, the virtual host and the authority of the user's Secret, and with TLS if the broker has it.
                    properties:
                      name:
                        description: Name of the object.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required: [name]
                    type: object
                  username:
                    description: Username is the link's user in the other system.
                    type: string
                  vhost:
                    description: VHost is a virtual host of this broker other than the link's, or that of an AMQP broker behind a ws or wss URL.
                    maxLength: 255
                    type: string
                type: object
                x-kubernetes-validations:
                - message: urls and urlSecretRef exclude each other
                  rule: '!(has(self.urls) && has(self.urlSecretRef))'
                - message: 'userRef supplies the address, the login and the virtual host: remove urls, urlSecretRef, username, passwordSecretRef, vhost and http'
                  rule: '!has(self.userRef) || !(has(self.urls) || has(self.urlSecretRef) || has(self.username) || has(self.passwordSecretRef) || has(self.vhost) || has(self.http))'
                - message: userRef needs a protocol of AMQP or MQTT
                  rule: '!has(self.userRef) || !has(self.protocol) || !(self.protocol in [''local'', ''http''])'
              target:
                description: Target is where messages go.
                properties:
                  address:
                    description: Address is the node of AMQP 1.0.
                    type: string
                  consumerArguments:
                    additionalProperties:
                      x-kubernetes-preserve-unknown-fields: true
                    description: ConsumerArguments are those of basic.consume at a source of AMQP 0-9-1.
                    maxProperties: 64
                    type: object
                  exchange:
                    description: Exchange is the exchange to which a source binds. At a target it replaces the exchange of each message.
                    maxLength: 255
                    type: string
                  heartbeatSeconds:
                    description: HeartbeatSeconds is the heartbeat of AMQP, or the keep-alive of MQTT; unset, 10.
                    maximum: 3600
                    minimum: 0
                    pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at most 3600s
                      rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''0s'') && v <= duration(''3600s''))'
                  http:
                    description: HTTP configures a target that is a web service.
                    properties:
                      batchSize:
                        description: BatchSize is how many messages one request may have, as a JSON array; unset, each message is sent by itself.
                        format: int32
                        maximum: 10000
                        minimum: 0
                        type: integer
                      body:
                        description: Body of the requests; unset, the message's payload.
                        type: string
                      headers:
                        additionalProperties:
                          type: string
                        description: Headers of the requests. Write a token as ${secret.NAME}.
                        type: object
                      method:
                        description: Method of the requests; unset, POST.
                        enum: [POST, PUT, PATCH]
                        type: string
                      secretRefs:
                        additionalProperties:
                          description: SecretKeyReference names a key of a Secret in the namespace.
                          properties:
                            key:
                              description: Key in the Secret.
                              type: string
                            name:
                              description: Name of the Secret.
                              type: string
                          required: [key, name]
                          type: object
                        description: SecretRefs name the values of ${secret.NAME} in templates, by NAME.
                        maxProperties: 32
                        type: object
                      signingKeySecretRef:
                        description: SigningKeySecretRef names the key that signs each request with HMAC-SHA256.
                        properties:
                          key:
                            description: Key in the Secret.
                            type: string
                          name:
                            description: Name of the Secret.
                            type: string
                        required: [key, name]
                        type: object
                      timeoutSeconds:
                        description: TimeoutSeconds bounds one request; unset, 30.
                        maximum: 3600
                        minimum: 0
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at most 3600s
                          rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''0s'') && v <= duration(''3600s''))'
                    type: object
                  mqtt:
                    description: MQTT configures an end that is an MQTT broker.
                    properties:
                      cleanSession:
                        description: CleanSession has the peer forget the link while it is away, and with it the messages of that time.
                        type: boolean
                      clientId:
                        description: ClientID at the peer; unset, one that is made of the link's identity.
                        type: string
                      noRetain:
                        description: NoRetain clears the retain flag, for a peer without retained messages.
                        type: boolean
                      plainClient:
                        description: PlainClient leaves out the flag by which a bridge of MQTT 3.1.1 asks not to get its own messages back, and to get retain flags.
                        type: boolean
                      stateTopic:
                        description: StateTopic is a topic at the peer that retains 1 while the link is connected, and 0 afterwards.
                        type: string
                    type: object
                  passwordSecretRef:
                    description: PasswordSecretRef names that user's password.
                    properties:
                      key:
                        description: Key in the Secret.
                        type: string
                      name:
                        description: Name of the Secret.
                        type: string
                    required: [key, name]
                    type: object
                  predeclared:
                    description: Predeclared means that the link does not declare the queue.
                    type: boolean
                  protocol:
                    description: 'Protocol is needed where a scheme does not mean it: amqp is amqp091, and mqtt and ws are mqtt5.'
                    enum: [local, amqp091, amqp10, mqtt311, mqtt5, http]
                    type: string
                  queue:
                    description: Queue is the queue to read or to fill. If it is missing, it is declared as durable, unless predeclared is set.
                    maxLength: 255
                    type: string
                  queueArguments:
                    additionalProperties:
                      x-kubernetes-preserve-unknown-fields: true
                    description: QueueArguments apply to that queue, or to the queue in which a source gathers the messages of an exchange or of topics.
                    maxProperties: 64
                    type: object
                  routingKey:
                    description: RoutingKey is the key with which a source binds. At a target it replaces the routing key of each message.
                    maxLength: 255
                    type: string
                  tls:
                    description: TLS configures the connections to amqps, mqtts, wss and https URLs.
                    properties:
                      caSecretRef:
                        description: CASecretRef names the authorities of the peer's certificate; unset, the public ones.
                        properties:
                          key:
                            description: Key in the Secret.
                            type: string
                          name:
                            description: Name of the Secret.
                            type: string
                        required: [key, name]
                        type: object
                      certificateSecretRef:
                        description: CertificateSecretRef names the link's client certificate. With it and without a username, AMQP logs in by EXTERNAL.
                        properties:
                          key:
                            description: Key in the Secret.
                            type: string
                          name:
                            description: Name of the Secret.
                            type: string
                        required: [key, name]
                        type: object
                      insecure:
                        description: Insecure accepts any certificate.
                        type: boolean
                      keySecretRef:
                        description: KeySecretRef names the private key of that certificate.
                        properties:
                          key:
                            description: Key in the Secret.
                            type: string
                          name:
                            description: Name of the Secret.
                            type: string
                        required: [key, name]
                        type: object
                      serverName:
                        description: ServerName is the name that the peer's certificate must have, in place of the URL's host.
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: a client certificate needs both certificateSecretRef and keySecretRef
                      rule: has(self.certificateSecretRef) == has(self.keySecretRef)
                  topic:
                    description: Topic replaces the topic of messages at a target that is an MQTT broker or this broker.
                    type: string
                  urlSecretRef:
                    description: URLSecretRef names the URLs in a Secret, one on each line; commas also separate amqp and amqps URLs. A login in them replaces username and passwordSecretRef.
                    properties:
                      key:
                        description: Key in the Secret.
                        type: string
                      name:
                        description: Name of the Secret.
                        type: string
                    required: [key, name]
                    type: object
                  urls:
                    description: URLs are the addresses of another system, which are tried in turn. The schemes are amqp, amqps, mqtt, mqtts, ws, wss, http and https. The path of an amqp or amqps URL is the virtual host.
                    items:
                      maxLength: 4096
                      type: string
                      x-kubernetes-validations:
                      - message: 'a URL must have the form SCHEME://HOST[:PORT][/PATH] without a login: use username and passwordSecretRef, or urlSecretRef'
                        rule: self.matches('^[a-z]+://[^/?#@]+([/?#]|$)')
                    maxItems: 16
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                  userRef:
                    description: UserRef names a User of this namespace, in any broker. The link connects to that broker as the user, with the address, the virtual host and the authority of the user's Secret, and with TLS if the broker has it.
                    properties:
                      name:
                        description: Name of the object.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required: [name]
                    type: object
                  username:
                    description: Username is the link's user in the other system.
                    type: string
                  vhost:
                    description: VHost is a virtual host of this broker other than the link's, or that of an AMQP broker behind a ws or wss URL.
                    maxLength: 255
                    type: string
                type: object
                x-kubernetes-validations:
                - message: urls and urlSecretRef exclude each other
                  rule: '!(has(self.urls) && has(self.urlSecretRef))'
                - message: 'userRef supplies the address, the login and the virtual host: remove urls, urlSecretRef, username, passwordSecretRef, vhost and http'
                  rule: '!has(self.userRef) || !(has(self.urls) || has(self.urlSecretRef) || has(self.username) || has(self.passwordSecretRef) || has(self.vhost) || has(self.http))'
                - message: userRef needs a protocol of AMQP or MQTT
                  rule: '!has(self.userRef) || !has(self.protocol) || !(self.protocol in [''local'', ''http''])'
              topics:
                description: Topics are what the link reads from a source that is an MQTT broker, or this broker without a queue or an exchange.
                items:
                  description: LinkTopic is a filter whose messages a link moves. A message's topic loses the prefix of the end that it comes from, and gains the prefix of the other end.
                  properties:
                    direction:
                      description: Direction of the messages; unset, forward, which is from the source to the target.
                      enum: [forward, reverse, both]
                      type: string
                    filter:
                      description: Filter is an MQTT topic filter. The filter at each end is that end's prefix and then this text.
                      type: string
                    qos:
                      description: QoS is the highest QoS between the two ends; unset, 1. Messages with QoS 0 are not confirmed, and can be lost.
                      format: int32
                      maximum: 2
                      minimum: 0
                      type: integer
                    sourcePrefix:
                      description: SourcePrefix begins the topics at the source.
                      type: string
                    targetPrefix:
                      description: TargetPrefix begins the topics at the target.
                      type: string
                  required: [filter]
                  type: object
                maxItems: 256
                type: array
                x-kubernetes-list-type: atomic
              user:
                description: User is the name in the broker of the user with whose permissions the link acts. Restricted namespaces must use userRef.
                maxLength: 255
                minLength: 1
                type: string
              userRef:
                description: UserRef names that user by a User of this namespace.
                properties:
                  name:
                    description: Name of the object.
                    maxLength: 253
                    minLength: 1
                    type: string
                required: [name]
                type: object
              vhost:
                default: /
                description: VHost is the virtual host.
                maxLength: 255
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: vhost must be at most 255 bytes of UTF-8 without NUL
                  rule: "size(bytes(self)) <= 255 && !self.contains('\0')"
            required: [brokerRef]
            type: object
            x-kubernetes-validations:
            - message: 'brokerRef cannot be changed: delete and recreate the object'
              rule: self.brokerRef == oldSelf.brokerRef
            - message: 'vhost cannot be changed: delete and recreate the object'
              rule: self.vhost == oldSelf.vhost
            - message: 'name cannot be changed: delete and recreate the object'
              rule: '(has(self.name) ? [self.name] : []) == (has(oldSelf.name) ? [oldSelf.name] : [])'
            - message: 'a link needs exactly one of user and userRef: it acts with that user''s permissions'
              rule: has(self.user) != has(self.userRef)
          status:
            default:
              observedGeneration: -1
            description: LinkStatus is the observed state of a Link or a Rule. Its conditions also have Running. Ready is False while it keeps retrying.
            properties:
              applied:
                description: Applied records which generation of this object was last sent to the broker, and to which data directory.
                properties:
                  deletionPolicy:
                    description: DeletionPolicy is the policy that the broker has recorded with the resource.
                    type: string
                  generation:
                    description: Generation of the object.
                    format: int64
                    type: integer
                  incarnation:
                    description: Incarnation identifies the broker's data directory. A broker that lost its data has a new one.
                    type: string
                  revision:
                    description: Revision of a resource with secrets in the broker. An earlier one there has come back with a backup.
                    format: int64
                    type: integer
                required: [generation, incarnation]
                type: object
              conditions:
                description: Conditions are Ready (the broker has the object with these settings), Reconciling, Stalled and, with driftPolicy Report, Drifted, whose message lists the differences. All but Ready are present only while true.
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
              lag:
                description: Lag is how many messages the link has yet to move, as far as its source tells. It is updated when it changes by a tenth.
                format: int64
                type: integer
              lastError:
                description: LastError is the link's last error, also after it has passed.
                type: string
              lastErrorTime:
                description: LastErrorTime is when that error occurred. It is not updated while the same error keeps the link retrying.
                format: date-time
                pattern: ^[\d-]+T[\d:]+(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                type: string
              node:
                description: Node is the member of the broker that runs the link.
                type: string
              observedGeneration:
                description: ObservedGeneration is the generation to which the conditions refer.
                format: int64
                type: integer
              plan:
                description: Plan is the result of a dry run, present while the object has the annotation messaging.turnstone.dev/plan.
                properties:
                  action:
                    description: 'Action is create, update, recreate, delete, adopt or none. For recreate, delete the resource in the broker yourself: the operator never does.'
                    enum: [create, update, recreate, delete, adopt, none]
                    type: string
                  bindingsLost:
                    description: BindingsLost is the number of bindings that would be deleted too, or that block the deletion.
                    format: int64
                    type: integer
                  changes:
                    description: Changes are the fields that would change, by their names in the broker's admin API.
                    items:
                      description: PlannedChange is one field that would change. Old and new are JSON; absent where the field is not set.
                      properties:
                        field:
                          description: Field is its path, such as arguments.x-max-length.
                          type: string
                        new:
                          description: New is its value as written here.
                          type: string
                        old:
                          description: Old is its value in the broker.
                          type: string
                      required: [field]
                      type: object
                    maxItems: 256
                    type: array
                    x-kubernetes-list-type: atomic
                  connectionsCut:
                    description: ConnectionsCut is the number of connections that would be closed, or that block the deletion.
                    format: int64
                    type: integer
                  consumersCut:
                    description: ConsumersCut is the number of consumers that would be cancelled, or that block the deletion.
                    format: int64
                    type: integer
                  dataLost:
                    description: DataLost counts the other data that would be lost, or that block the deletion, such as "2 devices, 1 job".
                    maxLength: 1024
                    type: string
                  message:
                    description: Message is the reason why there is nothing to do, or why the change is not possible.
                    type: string
                  messagesLost:
                    description: MessagesLost is the number of messages that would be lost, or that block the deletion.
                    format: int64
                    type: integer
                required: [action]
                type: object
              rate:
                description: Rate is how many messages the target confirms per second. It is updated when it changes by a tenth.
                format: int64
                type: integer
              secretsVersion:
                description: SecretsVersion identifies the versions of the Secrets whose values the broker has.
                type: string
              state:
                description: State is starting, running, idle, retrying, paused, or completed for a link of mode once. A rule is disabled in place of paused.
                type: string
            type: object
        required: [spec]
        type: object
    selectableFields:
    - jsonPath: .spec.brokerRef.name
    - jsonPath: .spec.vhost
    served: true
    storage: true
    subresources:
      status: {}
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .status.state
      name: State
      type: string
    - jsonPath: .status.rate
      name: Rate
      type: integer
    - jsonPath: .status.lag
      name: Lag
      type: integer
    - jsonPath: .status.node
      name: Node
      type: string
    - jsonPath: .status.lastError
      name: Error
      type: string
    - jsonPath: .spec.vhost
      name: VHost
      priority: 1
      type: string
    - jsonPath: .spec.brokerRef.name
      name: Broker
      priority: 1
      type: string
    - jsonPath: .status.plan.action
      name: Plan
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
        description: 'Link moves messages between this broker and another system, or within this broker: a shovel, a bridge of MQTT, an upstream of federation or a webhook.'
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
            description: LinkSpec is the wanted state of a Link. Each Secret that it names must be in its namespace, and have the label messaging.turnstone.dev/shared=true, because a link can send a secret to any address. Changed Secrets take effect without a restart.
            properties:
              adopt:
                description: Adopt takes over a resource that exists in the broker with another owner or other settings, and updates it. Settings that cannot change in place are reported in the condition Ready. A resource without an owner and with equal settings is taken over without this field.
                type: boolean
              asClient:
                description: 'AsClient publishes as a shovel does: a message for a queue gets the queue''s name as its key, and hops count only with maxHops.'
                type: boolean
              brokerRef:
                description: BrokerRef names the broker.
                properties:
                  connectionSecret:
                    description: 'ConnectionSecret names a Secret in the object''s namespace that says how to reach the admin API of a broker which this operator does not run: url (https://HOST:PORT), username and password or token or tls.crt and tls.key, and ca.crt if its certificate is from a private CA.'
                    properties:
                      name:
                        description: Name of the object.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required: [name]
                    type: object
                  name:
                    description: Name of the MessageBroker.
                    maxLength: 63
                    minLength: 1
                    type: string
                  namespace:
                    description: Namespace of the MessageBroker; unset, that of the object. Another one has to be allowed by the MessageBroker's spec.allowedNamespaces.
                    maxLength: 63
                    minLength: 1
                    type: string
                type: object
                x-kubernetes-validations:
                - message: brokerRef needs exactly one of name, for a MessageBroker, and connectionSecret, for a broker elsewhere
                  rule: has(self.name) != has(self.connectionSecret)
                - message: 'brokerRef.namespace is that of a MessageBroker and goes with name: a connectionSecret is always in the object''s own namespace'
                  rule: '!has(self.__namespace__) || has(self.name)'
              deadLetterQueue:
                description: DeadLetterQueue is a queue of this broker for messages that the target refuses for good, or maxAttempts times.
                maxLength: 255
                type: string
              deletionPolicy:
                default: DeleteIfEmpty
                description: 'DeletionPolicy is the action in the broker when this object is deleted: DeleteIfEmpty waits until no messages wait for it, and so does a change that would lose them. With Delete both discard the messages.'
                enum: [Retain, Delete, DeleteIfEmpty]
                type: string
              driftPolicy:
                default: Correct
                description: 'DriftPolicy is the reaction to a change or deletion made directly in the broker: Correct reverts it, Report only sets the condition Drifted with the differences, Ignore does nothing.'
                enum: [Correct, Report, Ignore]
                type: string
              dropRefused:
                description: DropRefused rejects such messages at the source. With neither field, the link tries them for ever, and other messages wait.
                type: boolean
              dropWhileAway:
                description: DropWhileAway names the messages that the link does not gather from this broker's topics while it cannot connect to its MQTT peer.
                enum: [qos0, all]
                type: string
              federation:
                description: Federation configures a link of mode federate.
                properties:
                  keepUpstream:
                    description: KeepUpstream leaves the queue of an exchange upstream when the exchange is no longer federated.
                    type: boolean
                  sets:
                    description: Sets are the names by which the key federation-upstream-set of a policy selects the link, beside all.
                    items:
                      maxLength: 255
                      minLength: 1
                      type: string
                    maxItems: 256
                    type: array
                    x-kubernetes-list-type: set
                type: object
              maxAttempts:
                description: MaxAttempts is how often the target may refuse a message before deadLetterQueue or dropRefused applies; unset, no limit.
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
              maxHops:
                description: MaxHops is how many links a message may pass, this one included; unset, 16, or 1 with mode federate.
                format: int32
                maximum: 255
                minimum: 0
                type: integer
              maxInFlight:
                description: MaxInFlight is how many messages may be taken from the source and not yet confirmed; unset, 1000.
                format: int32
                maximum: 65535
                minimum: 0
                type: integer
              maxMessages:
                description: MaxMessages is how many messages a link of mode once moves; unset, those that wait when it starts.
                format: int64
                minimum: 0
                type: integer
              mode:
                description: Mode decides which messages move; unset, move. With move, every message moves as it comes. With once, the messages that wait in a queue move, once for each generation of this object. With follow-consumers, messages move to the one of two queues that has consumers. With federate, the source is an upstream of the exchanges and queues that policies select, and there is no target.
                enum: [move, once, follow-consumers, federate]
                type: string
              name:
                description: Name of the link in the broker; unset, that of the object.
                maxLength: 255
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: name must be at most 255 bytes of UTF-8 without NUL
                  rule: "size(bytes(self)) <= 255 && !self.contains('\0')"
              ownershipPolicy:
                default: Exclusive
                description: OwnershipPolicy is Exclusive when only this object may manage the resource in the broker. Several Shared objects with the same content manage it together; it is deleted with the last of them.
                enum: [Exclusive, Shared]
                type: string
              paused:
                description: Paused stops the link and keeps its messages.
                type: boolean
              retrySeconds:
                description: RetrySeconds is the longest pause between two attempts; unset, 5.
                maximum: 3600
                minimum: 0
                pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at most 3600s
                  rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''0s'') && v <= duration(''3600s''))'
              selector:
                description: Selector is a condition on messages, in the syntax of JMS. Other messages stay in a source queue, and are otherwise skipped.
                type: string
              set:
                description: Set is what the link changes in each message.
                properties:
                  headers:
                    additionalProperties:
                      x-kubernetes-preserve-unknown-fields: true
                    description: Headers are added, and replace those of the same name.
                    maxProperties: 64
                    type: object
                  properties:
                    additionalProperties:
                      x-kubernetes-preserve-unknown-fields: true
                    description: Properties are set by their names in AMQP 0-9-1, such as content_type and delivery_mode.
                    maxProperties: 64
                    type: object
                  timestamp:
                    description: Timestamp sets the header x-shovelled-timestamp.
                    type: boolean
                  trace:
                    description: Trace adds the link and its ends to the header x-shovelled.
                    type: boolean
                type: object
              source:
                description: Source is where messages come from.
                properties:
                  address:
                    description: Address is the node of AMQP 1.0.
                    type: string
                  consumerArguments:
                    additionalProperties:
                      x-kubernetes-preserve-unknown-fields: true
                    description: ConsumerArguments are those of basic.consume at a source of AMQP 0-9-1.
                    maxProperties: 64
                    type: object
                  exchange:
                    description: Exchange is the exchange to which a source binds. At a target it replaces the exchange of each message.
                    maxLength: 255
                    type: string
                  heartbeatSeconds:
                    description: HeartbeatSeconds is the heartbeat of AMQP, or the keep-alive of MQTT; unset, 10.
                    maximum: 3600
                    minimum: 0
                    pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at most 3600s
                      rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''0s'') && v <= duration(''3600s''))'
                  http:
                    description: HTTP configures a target that is a web service.
                    properties:
                      batchSize:
                        description: BatchSize is how many messages one request may have, as a JSON array; unset, each message is sent by itself.
                        format: int32
                        maximum: 10000
                        minimum: 0
                        type: integer
                      body:
                        description: Body of the requests; unset, the message's payload.
                        type: string
                      headers:
                        additionalProperties:
                          type: string
                        description: Headers of the requests. Write a token as ${secret.NAME}.
                        type: object
                      method:
                        description: Method of the requests; unset, POST.
                        enum: [POST, PUT, PATCH]
                        type: string
                      secretRefs:
                        additionalProperties:
                          description: SecretKeyReference names a key of a Secret in the namespace.
                          properties:
                            key:
                              description: Key in the Secret.
                              type: string
                            name:
                              description: Name of the Secret.
                              type: string
                          required: [key, name]
                          type: object
                        description: SecretRefs name the values of ${secret.NAME} in templates, by NAME.
                        maxProperties: 32
                        type: object
                      signingKeySecretRef:
                        description: SigningKeySecretRef names the key that signs each request with HMAC-SHA256.
                        properties:
                          key:
                            description: Key in the Secret.
                            type: string
                          name:
                            description: Name of the Secret.
                            type: string
                        required: [key, name]
                        type: object
                      timeoutSeconds:
                        description: TimeoutSeconds bounds one request; unset, 30.
                        maximum: 3600
                        minimum: 0
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at most 3600s
                          rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''0s'') && v <= duration(''3600s''))'
                    type: object
                  mqtt:
                    description: MQTT configures an end that is an MQTT broker.
                    properties:
                      cleanSession:
                        description: CleanSession has the peer forget the link while it is away, and with it the messages of that time.
                        type: boolean
                      clientId:
                        description: ClientID at the peer; unset, one that is made of the link's identity.
                        type: string
                      noRetain:
                        description: NoRetain clears the retain flag, for a peer without retained messages.
                        type: boolean
                      plainClient:
                        description: PlainClient leaves out the flag by which a bridge of MQTT 3.1.1 asks not to get its own messages back, and to get retain flags.
                        type: boolean
                      stateTopic:
                        description: StateTopic is a topic at the peer that retains 1 while the link is connected, and 0 afterwards.
                        type: string
                    type: object
                  passwordSecretRef:
                    description: PasswordSecretRef names that user's password.
                    properties:
                      key:
                        description: Key in the Secret.
                        type: string
                      name:
                        description: Name of the Secret.
                        type: string
                    required: [key, name]
                    type: object
                  predeclared:
                    description: Predeclared means that the link does not declare the queue.
                    type: boolean
                  protocol:
                    description: 'Protocol is needed where a scheme does not mean it: amqp is amqp091, and mqtt and ws are mqtt5.'
                    enum: [local, amqp091, amqp10, mqtt311, mqtt5, http]
                    type: string
                  queue:
                    description: Queue is the queue to read or to fill. If it is missing, it is declared as durable, unless predeclared is set.
                    maxLength: 255
                    type: string
                  queueArguments:
                    additionalProperties:
                      x-kubernetes-preserve-unknown-fields: true
                    description: QueueArguments apply to that queue, or to the queue in which a source gathers the messages of an exchange or of topics.
                    maxProperties: 64
                    type: object
                  routingKey:
                    description: RoutingKey is the key with which a source binds. At a target it replaces the routing key of each message.
                    maxLength: 255
                    type: string
                  tls:
                    description: TLS configures the connections to amqps, mqtts, wss and https URLs.
                    properties:
                      caSecretRef:
                        description: CASecretRef names the authorities of the peer's certificate; unset, the public ones.
                        properties:
                          key:
                            description: Key in the Secret.
                            type: string
                          name:
                            description: Name of the Secret.
                            type: string
                        required: [key, name]
                        type: object
                      certificateSecretRef:
                        description: CertificateSecretRef names the link's client certificate. With it and without a username, AMQP logs in by EXTERNAL.
                        properties:
                          key:
                            description: Key in the Secret.
                            type: string
                          name:
                            description: Name of the Secret.
                            type: string
                        required: [key, name]
                        type: object
                      insecure:
                        description: Insecure accepts any certificate.
                        type: boolean
                      keySecretRef:
                        description: KeySecretRef names the private key of that certificate.
                        properties:
                          key:
                            description: Key in the Secret.
                            type: string
                          name:
                            description: Name of the Secret.
                            type: string
                        required: [key, name]
                        type: object
                      serverName:
                        description: ServerName is the name that the peer's certificate must have, in place of the URL's host.
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: a client certificate needs both certificateSecretRef and keySecretRef
                      rule: has(self.certificateSecretRef) == has(self.keySecretRef)
                  topic:
                    description: Topic replaces the topic of messages at a target that is an MQTT broker or this broker.
                    type: string
                  urlSecretRef:
                    description: URLSecretRef names the URLs in a Secret, one on each line; commas also separate amqp and amqps URLs. A login in them replaces username and passwordSecretRef.
                    properties:
                      key:
                        description: Key in the Secret.
                        type: string
                      name:
                        description: Name of the Secret.
                        type: string
                    required: [key, name]
                    type: object
                  urls:
                    description: URLs are the addresses of another system, which are tried in turn. The schemes are amqp, amqps, mqtt, mqtts, ws, wss, http and https. The path of an amqp or amqps URL is the virtual host.
                    items:
                      maxLength: 4096
                      type: string
                      x-kubernetes-validations:
                      - message: 'a URL must have the form SCHEME://HOST[:PORT][/PATH] without a login: use username and passwordSecretRef, or urlSecretRef'
                        rule: self.matches('^[a-z]+://[^/?#@]+([/?#]|$)')
                    maxItems: 16
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                  userRef:
                    description: UserRef names a User of this namespace, in any broker. The link connects to that broker as the user, with the address, the virtual host and the authority of the user's Secret, and with TLS if the broker has it.
                    properties:
                      name:
                        description: Name of the object.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required: [name]
                    type: object
                  username:
                    description: Username is the link's user in the other system.
                    type: string
                  vhost:
                    description: VHost is a virtual host of this broker other than the link's, or that of an AMQP broker behind a ws or wss URL.
                    maxLength: 255
                    type: string
                type: object
                x-kubernetes-validations:
                - message: urls and urlSecretRef exclude each other
                  rule: '!(has(self.urls) && has(self.urlSecretRef))'
                - message: 'userRef supplies the address, the login and the virtual host: remove urls, urlSecretRef, username, passwordSecretRef, vhost and http'
                  rule: '!has(self.userRef) || !(has(self.urls) || has(self.urlSecretRef) || has(self.username) || has(self.passwordSecretRef) || has(self.vhost) || has(self.http))'
                - message: userRef needs a protocol of AMQP or MQTT
                  rule: '!has(self.userRef) || !has(self.protocol) || !(self.protocol in [''local'', ''http''])'
              target:
                description: Target is where messages go.
                properties:
                  address:
                    description: Address is the node of AMQP 1.0.
                    type: string
                  consumerArguments:
                    additionalProperties:
                      x-kubernetes-preserve-unknown-fields: true
                    description: ConsumerArguments are those of basic.consume at a source of AMQP 0-9-1.
                    maxProperties: 64
                    type: object
                  exchange:
                    description: Exchange is the exchange to which a source binds. At a target it replaces the exchange of each message.
                    maxLength: 255
                    type: string
                  heartbeatSeconds:
                    description: HeartbeatSeconds is the heartbeat of AMQP, or the keep-alive of MQTT; unset, 10.
                    maximum: 3600
                    minimum: 0
                    pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at most 3600s
                      rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''0s'') && v <= duration(''3600s''))'
                  http:
                    description: HTTP configures a target that is a web service.
                    properties:
                      batchSize:
                        description: BatchSize is how many messages one request may have, as a JSON array; unset, each message is sent by itself.
                        format: int32
                        maximum: 10000
                        minimum: 0
                        type: integer
                      body:
                        description: Body of the requests; unset, the message's payload.
                        type: string
                      headers:
                        additionalProperties:
                          type: string
                        description: Headers of the requests. Write a token as ${secret.NAME}.
                        type: object
                      method:
                        description: Method of the requests; unset, POST.
                        enum: [POST, PUT, PATCH]
                        type: string
                      secretRefs:
                        additionalProperties:
                          description: SecretKeyReference names a key of a Secret in the namespace.
                          properties:
                            key:
                              description: Key in the Secret.
                              type: string
                            name:
                              description: Name of the Secret.
                              type: string
                          required: [key, name]
                          type: object
                        description: SecretRefs name the values of ${secret.NAME} in templates, by NAME.
                        maxProperties: 32
                        type: object
                      signingKeySecretRef:
                        description: SigningKeySecretRef names the key that signs each request with HMAC-SHA256.
                        properties:
                          key:
                            description: Key in the Secret.
                            type: string
                          name:
                            description: Name of the Secret.
                            type: string
                        required: [key, name]
                        type: object
                      timeoutSeconds:
                        description: TimeoutSeconds bounds one request; unset, 30.
                        maximum: 3600
                        minimum: 0
                        pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at most 3600s
                          rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''0s'') && v <= duration(''3600s''))'
                    type: object
                  mqtt:
                    description: MQTT configures an end that is an MQTT broker.
                    properties:
                      cleanSession:
                        description: CleanSession has the peer forget the link while it is away, and with it the messages of that time.
                        type: boolean
                      clientId:
                        description: ClientID at the peer; unset, one that is made of the link's identity.
                        type: string
                      noRetain:
                        description: NoRetain clears the retain flag, for a peer without retained messages.
                        type: boolean
                      plainClient:
                        description: PlainClient leaves out the flag by which a bridge of MQTT 3.1.1 asks not to get its own messages back, and to get retain flags.
                        type: boolean
                      stateTopic:
                        description: StateTopic is a topic at the peer that retains 1 while the link is connected, and 0 afterwards.
                        type: string
                    type: object
                  passwordSecretRef:
                    description: PasswordSecretRef names that user's password.
                    properties:
                      key:
                        description: Key in the Secret.
                        type: string
                      name:
                        description: Name of the Secret.
                        type: string
                    required: [key, name]
                    type: object
                  predeclared:
                    description: Predeclared means that the link does not declare the queue.
                    type: boolean
                  protocol:
                    description: 'Protocol is needed where a scheme does not mean it: amqp is amqp091, and mqtt and ws are mqtt5.'
                    enum: [local, amqp091, amqp10, mqtt311, mqtt5, http]
                    type: string
                  queue:
                    description: Queue is the queue to read or to fill. If it is missing, it is declared as durable, unless predeclared is set.
                    maxLength: 255
                    type: string
                  queueArguments:
                    additionalProperties:
                      x-kubernetes-preserve-unknown-fields: true
                    description: QueueArguments apply to that queue, or to the queue in which a source gathers the messages of an exchange or of topics.
                    maxProperties: 64
                    type: object
                  routingKey:
                    description: RoutingKey is the key with which a source binds. At a target it replaces the routing key of each message.
                    maxLength: 255
                    type: string
                  tls:
                    description: TLS configures the connections to amqps, mqtts, wss and https URLs.
                    properties:
                      caSecretRef:
                        description: CASecretRef names the authorities of the peer's certificate; unset, the public ones.
                        properties:
                          key:
                            description: Key in the Secret.
                            type: string
                          name:
                            description: Name of the Secret.
                            type: string
                        required: [key, name]
                        type: object
                      certificateSecretRef:
                        description: CertificateSecretRef names the link's client certificate. With it and without a username, AMQP logs in by EXTERNAL.
                        properties:
                          key:
                            description: Key in the Secret.
                            type: string
                          name:
                            description: Name of the Secret.
                            type: string
                        required: [key, name]
                        type: object
                      insecure:
                        description: Insecure accepts any certificate.
                        type: boolean
                      keySecretRef:
                        description: KeySecretRef names the private key of that certificate.
                        properties:
                          key:
                            description: Key in the Secret.
                            type: string
                          name:
                            description: Name of the Secret.
                            type: string
                        required: [key, name]
                        type: object
                      serverName:
                        description: ServerName is the name that the peer's certificate must have, in place of the URL's host.
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: a client certificate needs both certificateSecretRef and keySecretRef
                      rule: has(self.certificateSecretRef) == has(self.keySecretRef)
                  topic:
                    description: Topic replaces the topic of messages at a target that is an MQTT broker or this broker.
                    type: string
                  urlSecretRef:
                    description: URLSecretRef names the URLs in a Secret, one on each line; commas also separate amqp and amqps URLs. A login in them replaces username and passwordSecretRef.
                    properties:
                      key:
                        description: Key in the Secret.
                        type: string
                      name:
                        description: Name of the Secret.
                        type: string
                    required: [key, name]
                    type: object
                  urls:
                    description: URLs are the addresses of another system, which are tried in turn. The schemes are amqp, amqps, mqtt, mqtts, ws, wss, http and https. The path of an amqp or amqps URL is the virtual host.
                    items:
                      maxLength: 4096
                      type: string
                      x-kubernetes-validations:
                      - message: 'a URL must have the form SCHEME://HOST[:PORT][/PATH] without a login: use username and passwordSecretRef, or urlSecretRef'
                        rule: self.matches('^[a-z]+://[^/?#@]+([/?#]|$)')
                    maxItems: 16
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                  userRef:
                    description: UserRef names a User of this namespace, in any broker. The link connects to that broker as the user, with the address, the virtual host and the authority of the user's Secret, and with TLS if the broker has it.
                    properties:
                      name:
                        description: Name of the object.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required: [name]
                    type: object
                  username:
                    description: Username is the link's user in the other system.
                    type: string
                  vhost:
                    description: VHost is a virtual host of this broker other than the link's, or that of an AMQP broker behind a ws or wss URL.
                    maxLength: 255
                    type: string
                type: object
                x-kubernetes-validations:
                - message: urls and urlSecretRef exclude each other
                  rule: '!(has(self.urls) && has(self.urlSecretRef))'
                - message: 'userRef supplies the address, the login and the virtual host: remove urls, urlSecretRef, username, passwordSecretRef, vhost and http'
                  rule: '!has(self.userRef) || !(has(self.urls) || has(self.urlSecretRef) || has(self.username) || has(self.passwordSecretRef) || has(self.vhost) || has(self.http))'
                - message: userRef needs a protocol of AMQP or MQTT
                  rule: '!has(self.userRef) || !has(self.protocol) || !(self.protocol in [''local'', ''http''])'
              topics:
                description: Topics are what the link reads from a source that is an MQTT broker, or this broker without a queue or an exchange.
                items:
                  description: LinkTopic is a filter whose messages a link moves. A message's topic loses the prefix of the end that it comes from, and gains the prefix of the other end.
                  properties:
                    direction:
                      description: Direction of the messages; unset, forward, which is from the source to the target.
                      enum: [forward, reverse, both]
                      type: string
                    filter:
                      description: Filter is an MQTT topic filter. The filter at each end is that end's prefix and then this text.
                      type: string
                    qos:
                      description: QoS is the highest QoS between the two ends; unset, 1. Messages with QoS 0 are not confirmed, and can be lost.
                      format: int32
                      maximum: 2
                      minimum: 0
                      type: integer
                    sourcePrefix:
                      description: SourcePrefix begins the topics at the source.
                      type: string
                    targetPrefix:
                      description: TargetPrefix begins the topics at the target.
                      type: string
                  required: [filter]
                  type: object
                maxItems: 256
                type: array
                x-kubernetes-list-type: atomic
              user:
                description: User is the name in the broker of the user with whose permissions the link acts. Restricted namespaces must use userRef.
                maxLength: 255
                minLength: 1
                type: string
              userRef:
                description: UserRef names that user by a User of this namespace.
                properties:
                  name:
                    description: Name of the object.
                    maxLength: 253
                    minLength: 1
                    type: string
                required: [name]
                type: object
              vhost:
                default: /
                description: VHost is the virtual host.
                maxLength: 255
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: vhost must be at most 255 bytes of UTF-8 without NUL
                  rule: "size(bytes(self)) <= 255 && !self.contains('\0')"
            required: [brokerRef]
            type: object
            x-kubernetes-validations:
            - message: 'brokerRef cannot be changed: delete and recreate the object'
              rule: self.brokerRef == oldSelf.brokerRef
            - message: 'vhost cannot be changed: delete and recreate the object'
              rule: self.vhost == oldSelf.vhost
            - message: 'name cannot be changed: delete and recreate the object'
              rule: '(has(self.name) ? [self.name] : []) == (has(oldSelf.name) ? [oldSelf.name] : [])'
            - message: 'a link needs exactly one of user and userRef: it acts with that user''s permissions'
              rule: has(self.user) != has(self.userRef)
          status:
            default:
              observedGeneration: -1
            description: LinkStatus is the observed state of a Link or a Rule. Its conditions also have Running. Ready is False while it keeps retrying.
            properties:
              applied:
                description: Applied records which generation of this object was last sent to the broker, and to which data directory.
                properties:
                  deletionPolicy:
                    description: DeletionPolicy is the policy that the broker has recorded with the resource.
                    type: string
                  generation:
                    description: Generation of the object.
                    format: int64
                    type: integer
                  incarnation:
                    description: Incarnation identifies the broker's data directory. A broker that lost its data has a new one.
                    type: string
                  revision:
                    description: Revision of a resource with secrets in the broker. An earlier one there has come back with a backup.
                    format: int64
                    type: integer
                required: [generation, incarnation]
                type: object
              conditions:
                description: Conditions are Ready (the broker has the object with these settings), Reconciling, Stalled and, with driftPolicy Report, Drifted, whose message lists the differences. All but Ready are present only while true.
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
              lag:
                description: Lag is how many messages the link has yet to move, as far as its source tells. It is updated when it changes by a tenth.
                format: int64
                type: integer
              lastError:
                description: LastError is the link's last error, also after it has passed.
                type: string
              lastErrorTime:
                description: LastErrorTime is when that error occurred. It is not updated while the same error keeps the link retrying.
                format: date-time
                pattern: ^[\d-]+T[\d:]+(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                type: string
              node:
                description: Node is the member of the broker that runs the link.
                type: string
              observedGeneration:
                description: ObservedGeneration is the generation to which the conditions refer.
                format: int64
                type: integer
              plan:
                description: Plan is the result of a dry run, present while the object has the annotation messaging.turnstone.dev/plan.
                properties:
                  action:
                    description: 'Action is create, update, recreate, delete, adopt or none. For recreate, delete the resource in the broker yourself: the operator never does.'
                    enum: [create, update, recreate, delete, adopt, none]
                    type: string
                  bindingsLost:
                    description: BindingsLost is the number of bindings that would be deleted too, or that block the deletion.
                    format: int64
                    type: integer
                  changes:
                    description: Changes are the fields that would change, by their names in the broker's admin API.
                    items:
                      description: PlannedChange is one field that would change. Old and new are JSON; absent where the field is not set.
                      properties:
                        field:
                          description: Field is its path, such as arguments.x-max-length.
                          type: string
                        new:
                          description: New is its value as written here.
                          type: string
                        old:
                          description: Old is its value in the broker.
                          type: string
                      required: [field]
                      type: object
                    maxItems: 256
                    type: array
                    x-kubernetes-list-type: atomic
                  connectionsCut:
                    description: ConnectionsCut is the number of connections that would be closed, or that block the deletion.
                    format: int64
                    type: integer
                  consumersCut:
                    description: ConsumersCut is the number of consumers that would be cancelled, or that block the deletion.
                    format: int64
                    type: integer
                  dataLost:
                    description: DataLost counts the other data that would be lost, or that block the deletion, such as "2 devices, 1 job".
                    maxLength: 1024
                    type: string
                  message:
                    description: Message is the reason why there is nothing to do, or why the change is not possible.
                    type: string
                  messagesLost:
                    description: MessagesLost is the number of messages that would be lost, or that block the deletion.
                    format: int64
                    type: integer
                required: [action]
                type: object
              rate:
                description: Rate is how many messages the target confirms per second. It is updated when it changes by a tenth.
                format: int64
                type: integer
              secretsVersion:
                description: SecretsVersion identifies the versions of the Secrets whose values the broker has.
                type: string
              state:
                description: State is starting, running, idle, retrying, paused, or completed for a link of mode once. A rule is disabled in place of paused.
                type: string
            type: object
        required: [spec]
        type: object
    selectableFields:
    - jsonPath: .spec.brokerRef.name
    - jsonPath: .spec.vhost
    served: true
    storage: false
    subresources:
      status: {}
