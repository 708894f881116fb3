---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: rules.messaging.turnstone.dev
spec:
  group: messaging.turnstone.dev
  names:
    categories:
    - turnstone
    kind: Rule
    listKind: RuleList
    plural: rules
    shortNames:
    - rul
    singular: rule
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
        description: Rule selects and reshapes messages with a statement in SQL, and sends the results to topics, queues, the documents of devices, the history and web services.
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
            description: RuleSpec is the wanted state of a Rule. Each Secret that it names must be in its namespace, and have the label messaging.turnstone.dev/shared=true, as for a Link.
            properties:
              actions:
                description: Actions run for each result.
                items:
                  description: RuleAction is one thing to do with a result. Its texts are templates with placeholders such as ${topic}.
                  properties:
                    document:
                      description: Document merges an object into the document of a device.
                      properties:
                        device:
                          description: Device is the name of the device.
                          minLength: 1
                          type: string
                        name:
                          description: Name of the document; unset, the device's main document.
                          type: string
                        patch:
                          description: Patch is the object; unset, the statement's result.
                          type: string
                      required: [device]
                      type: object
                    history:
                      description: History appends a point to a series.
                      properties:
                        key:
                          description: Key names the series, which is created if necessary.
                          minLength: 1
                          type: string
                        retention:
                          description: Retention replaces the retention of each series that gets a point. Unset, a series keeps its own.
                          properties:
                            maxAgeSeconds:
                              description: MaxAgeSeconds is how long a point is kept; unset, 30 days.
                              format: int64
                              maximum: 3153600000
                              minimum: 1
                              type: integer
                            maxBytes:
                              description: MaxBytes is the size of the points that are kept; unset, 64 MiB.
                              format: int64
                              maximum: 1073741824
                              minimum: 1
                              type: integer
                            maxPoints:
                              description: MaxPoints is how many points are kept; unset, any number.
                              format: int64
                              maximum: 1000000000000
                              minimum: 1
                              type: integer
                          type: object
                        value:
                          description: Value of the point; unset, the statement's result.
                          type: string
                      required: [key]
                      type: object
                    name:
                      description: Name stands for the action in counts and errors; unset, the name of its field.
                      maxLength: 255
                      type: string
                    queue:
                      description: Queue writes a durable message to a queue that exists.
                      properties:
                        name:
                          description: Name of the queue in the broker. It is no template.
                          maxLength: 255
                          minLength: 1
                          type: string
                        payload:
                          description: Payload of the message; unset, the statement's result.
                          type: string
                        properties:
                          description: Properties of the message.
                          properties:
                            contentType:
                              description: ContentType of the payload.
                              type: string
                            correlationBase64:
                              description: CorrelationBase64 replaces correlationData for bytes that are no text.
                              type: string
                            correlationData:
                              description: CorrelationData ties a response to its request.
                              type: string
                            expiry:
                              description: Expiry is a text that gives a whole number of seconds.
                              type: string
                            headers:
                              additionalProperties:
                                type: string
                              description: Headers are the user properties of MQTT 5, and the headers of AMQP.
                              maxProperties: 32
                              type: object
                            keep:
                              description: Keep begins with the properties of the original message.
                              type: boolean
                            payloadFormat:
                              description: PayloadFormat marks the payload as text if it gives 1 or UTF8_DATA.
                              type: string
                            responseTopic:
                              description: ResponseTopic is the topic for a response.
                              type: string
                          type: object
                      required: [name]
                      type: object
                    republish:
                      description: Republish publishes to a topic.
                      properties:
                        keepRetain:
                          description: KeepRetain passes on the retain flag of the original.
                          type: boolean
                        payload:
                          description: Payload of the message; unset, the statement's result.
                          type: string
                        properties:
                          description: Properties of the message.
                          properties:
                            contentType:
                              description: ContentType of the payload.
                              type: string
                            correlationBase64:
                              description: CorrelationBase64 replaces correlationData for bytes that are no text.
                              type: string
                            correlationData:
                              description: CorrelationData ties a response to its request.
                              type: string
                            expiry:
                              description: Expiry is a text that gives a whole number of seconds.
                              type: string
                            headers:
                              additionalProperties:
                                type: string
                              description: Headers are the user properties of MQTT 5, and the headers of AMQP.
                              maxProperties: 32
                              type: object
                            keep:
                              description: Keep begins with the properties of the original message.
                              type: boolean
                            payloadFormat:
                              description: PayloadFormat marks the payload as text if it gives 1 or UTF8_DATA.
                              type: string
                            responseTopic:
                              description: ResponseTopic is the topic for a response.
                              type: string
                          type: object
                        qos:
                          description: QoS of the message; unset, that of the original.
                          format: int32
                          maximum: 2
                          minimum: 0
                          type: integer
                        retain:
                          description: Retain sets the retain flag.
                          type: boolean
                        topic:
                          description: Topic of the message.
                          minLength: 1
                          type: string
                      required: [topic]
                      type: object
                    webhook:
                      description: Webhook sends a request to a web service.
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
                          format: int32
                          maximum: 3600
                          minimum: 0
                          type: integer
                        tls:
                          description: TLS configures the connections to an https URL.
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
                        url:
                          description: URL of the web service. Its path and its query are templates.
                          maxLength: 4096
                          type: string
                          x-kubernetes-validations:
                          - message: 'url must begin with http:// or https://, and have no login: use username and passwordSecretRef, or urlSecretRef'
                            rule: self.matches('^https?://[^/?#@]+([/?#]|$)')
                        urlSecretRef:
                          description: URLSecretRef names the URL in a Secret. A login in it replaces username and passwordSecretRef.
                          properties:
                            key:
                              description: Key in the Secret.
                              type: string
                            name:
                              description: Name of the Secret.
                              type: string
                          required: [key, name]
                          type: object
                        username:
                          description: Username is the user for basic authentication.
                          type: string
                      type: object
                      x-kubernetes-validations:
                      - message: a webhook needs exactly one of url and urlSecretRef
                        rule: has(self.url) != has(self.urlSecretRef)
                      - message: 'batchSize is for links: leave it out'
                        rule: '!has(self.batchSize)'
                  type: object
                  x-kubernetes-validations:
                  - message: an action needs exactly one of republish, queue, document, history and webhook
                    rule: '[has(self.republish), has(self.queue), has(self.document), has(self.history), has(self.webhook)].exists_one(x, x)'
                maxItems: 16
                type: array
                x-kubernetes-list-type: atomic
              adopt:
                description: Adopt takes over a resource that exists in the broker with another owner or other settings, and updates it. Settings that cannot change in place are reported in the condition Ready. A resource without an owner and with equal settings is taken over without this field.
                type: boolean
              annotations:
                additionalProperties:
                  type: string
                description: Annotations are kept in the broker for tools, and have no effect.
                type: object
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
              concurrency:
                description: Concurrency is how many requests to web services and writes of documents or points run at once; unset, 8.
                format: int32
                maximum: 64
                minimum: 0
                type: integer
              deletionPolicy:
                default: DeleteIfEmpty
                description: 'DeletionPolicy is the action in the broker when this object is deleted: DeleteIfEmpty waits until no messages wait for it, and so does a change that would lose them. With Delete both discard the messages.'
                enum: [Retain, Delete, DeleteIfEmpty]
                type: string
              description:
                description: Description is for people.
                type: string
              disabled:
                description: Disabled stops the rule. It gathers no new messages, and keeps those that wait.
                type: boolean
              driftPolicy:
                default: Correct
                description: 'DriftPolicy is the reaction to a change or deletion made directly in the broker: Correct reverts it, Report only sets the condition Drifted with the differences, Ignore does nothing.'
                enum: [Correct, Report, Ignore]
                type: string
              dropFailed:
                description: DropFailed rejects the messages that no error action takes, and those over maxHops. They are otherwise set aside.
                type: boolean
              errorAction:
                description: ErrorAction runs once for a message whose statement or actions have failed. Its payload is a report unless it has a template.
                properties:
                  document:
                    description: Document merges an object into the document of a device.
                    properties:
                      device:
                        description: Device is the name of the device.
                        minLength: 1
                        type: string
                      name:
                        description: Name of the document; unset, the device's main document.
                        type: string
                      patch:
                        description: Patch is the object; unset, the statement's result.
                        type: string
                    required: [device]
                    type: object
                  history:
                    description: History appends a point to a series.
                    properties:
                      key:
                        description: Key names the series, which is created if necessary.
                        minLength: 1
                        type: string
                      retention:
                        description: Retention replaces the retention of each series that gets a point. Unset, a series keeps its own.
                        properties:
                          maxAgeSeconds:
                            description: MaxAgeSeconds is how long a point is kept; unset, 30 days.
                            format: int64
                            maximum: 3153600000
                            minimum: 1
                            type: integer
                          maxBytes:
                            description: MaxBytes is the size of the points that are kept; unset, 64 MiB.
                            format: int64
                            maximum: 1073741824
                            minimum: 1
                            type: integer
                          maxPoints:
                            description: MaxPoints is how many points are kept; unset, any number.
                            format: int64
                            maximum: 1000000000000
                            minimum: 1
                            type: integer
                        type: object
                      value:
                        description: Value of the point; unset, the statement's result.
                        type: string
                    required: [key]
                    type: object
                  name:
                    description: Name stands for the action in counts and errors; unset, the name of its field.
                    maxLength: 255
                    type: string
                  queue:
                    description: Queue writes a durable message to a queue that exists.
                    properties:
                      name:
                        description: Name of the queue in the broker. It is no template.
                        maxLength: 255
                        minLength: 1
                        type: string
                      payload:
                        description: Payload of the message; unset, the statement's result.
                        type: string
                      properties:
                        description: Properties of the message.
                        properties:
                          contentType:
                            description: ContentType of the payload.
                            type: string
                          correlationBase64:
                            description: CorrelationBase64 replaces correlationData for bytes that are no text.
                            type: string
                          correlationData:
                            description: CorrelationData ties a response to its request.
                            type: string
                          expiry:
                            description: Expiry is a text that gives a whole number of seconds.
                            type: string
                          headers:
                            additionalProperties:
                              type: string
                            description: Headers are the user properties of MQTT 5, and the headers of AMQP.
                            maxProperties: 32
                            type: object
                          keep:
                            description: Keep begins with the properties of the original message.
                            type: boolean
                          payloadFormat:
                            description: PayloadFormat marks the payload as text if it gives 1 or UTF8_DATA.
                            type: string
                          responseTopic:
                            description: ResponseTopic is the topic for a response.
                            type: string
                        type: object
                    required: [name]
                    type: object
                  republish:
                    description: Republish publishes to a topic.
                    properties:
                      keepRetain:
                        description: KeepRetain passes on the retain flag of the original.
                        type: boolean
                      payload:
                        description: Payload of the message; unset, the statement's result.
                        type: string
                      properties:
                        description: Properties of the message.
                        properties:
                          contentType:
                            description: ContentType of the payload.
                            type: string
                          correlationBase64:
                            description: CorrelationBase64 replaces correlationData for bytes that are no text.
                            type: string
                          correlationData:
                            description: CorrelationData ties a response to its request.
                            type: string
                          expiry:
                            description: Expiry is a text that gives a whole number of seconds.
                            type: string
                          headers:
                            additionalProperties:
                              type: string
                            description: Headers are the user properties of MQTT 5, and the headers of AMQP.
                            maxProperties: 32
                            type: object
                          keep:
                            description: Keep begins with the properties of the original message.
                            type: boolean
                          payloadFormat:
                            description: PayloadFormat marks the payload as text if it gives 1 or UTF8_DATA.
                            type: string
                          responseTopic:
                            description: ResponseTopic is the topic for a response.
                            type: string
                        type: object
                      qos:
                        description: QoS of the message; unset, that of the original.
                        format: int32
                        maximum: 2
                        minimum: 0
                        type: integer
                      retain:
                        description: Retain sets the retain flag.
                        type: boolean
                      topic:
                        description: Topic of the message.
                        minLength: 1
                        type: string
                    required: [topic]
                    type: object
                  webhook:
                    description: Webhook sends a request to a web service.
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
                        format: int32
                        maximum: 3600
                        minimum: 0
                        type: integer
                      tls:
                        description: TLS configures the connections to an https URL.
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
                      url:
                        description: URL of the web service. Its path and its query are templates.
                        maxLength: 4096
                        type: string
                        x-kubernetes-validations:
                        - message: 'url must begin with http:// or https://, and have no login: use username and passwordSecretRef, or urlSecretRef'
                          rule: self.matches('^https?://[^/?#@]+([/?#]|$)')
                      urlSecretRef:
                        description: URLSecretRef names the URL in a Secret. A login in it replaces username and passwordSecretRef.
                        properties:
                          key:
                            description: Key in the Secret.
                            type: string
                          name:
                            description: Name of the Secret.
                            type: string
                        required: [key, name]
                        type: object
                      username:
                        description: Username is the user for basic authentication.
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: a webhook needs exactly one of url and urlSecretRef
                      rule: has(self.url) != has(self.urlSecretRef)
                    - message: 'batchSize is for links: leave it out'
                      rule: '!has(self.batchSize)'
                type: object
                x-kubernetes-validations:
                - message: an action needs exactly one of republish, queue, document, history and webhook
                  rule: '[has(self.republish), has(self.queue), has(self.document), has(self.history), has(self.webhook)].exists_one(x, x)'
              grammar:
                description: Grammar is message for the SQL of EMQX, or payload for the SQL of AWS IoT; unset, message.
                enum: [message, payload]
                type: string
              ingestTopic:
                description: IngestTopic is a topic for this rule alone. The rule takes the messages below it, and sees only their further levels.
                type: string
              maxAttempts:
                description: MaxAttempts is how often an action is tried whose web service or queue refuses it; unset, 3 with an error action, and else no limit.
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
              maxHops:
                description: MaxHops is how many rules and links a message may pass, this one included; unset, 16.
                format: int32
                maximum: 255
                minimum: 0
                type: integer
              name:
                description: Name of the rule in the broker; unset, that of the object.
                maxLength: 250
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: name must be at most 250 bytes of UTF-8 without NUL
                  rule: "size(bytes(self)) <= 250 && !self.contains('\0')"
              ownershipPolicy:
                default: Exclusive
                description: OwnershipPolicy is Exclusive when only this object may manage the resource in the broker. Several Shared objects with the same content manage it together; it is deleted with the last of them.
                enum: [Exclusive, Shared]
                type: string
              queue:
                description: Queue is a queue that the rule consumes in place of its own.
                maxLength: 255
                type: string
              queueArguments:
                additionalProperties:
                  x-kubernetes-preserve-unknown-fields: true
                description: QueueArguments apply to the rule's own queue, which has no limit without them.
                maxProperties: 64
                type: object
              sql:
                description: SQL is the statement. Its FROM clause names topic filters and events of clients.
                maxLength: 16384
                minLength: 1
                type: string
              user:
                description: User is the name in the broker of the user with whose permissions the rule acts. Restricted namespaces must use userRef.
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
            required: [brokerRef, sql]
            type: object
            x-kubernetes-validations:
            - message: 'brokerRef cannot be changed: delete and recreate the object'
              rule: self.brokerRef == oldSelf.brokerRef
            - message: 'vhost cannot be changed: delete and recreate the object'
              rule: self.vhost == oldSelf.vhost
            - message: 'name cannot be changed: delete and recreate the object'
              rule: '(has(self.name) ? [self.name] : []) == (has(oldSelf.name) ? [oldSelf.name] : [])'
            - message: 'a rule needs exactly one of user and userRef: it acts with that user''s permissions'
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
        description: Rule selects and reshapes messages with a statement in SQL, and sends the results to topics, queues, the documents of devices, the history and web services.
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
            description: RuleSpec is the wanted state of a Rule. Each Secret that it names must be in its namespace, and have the label messaging.turnstone.dev/shared=true, as for a Link.
            properties:
              actions:
                description: Actions run for each result.
                items:
                  description: RuleAction is one thing to do with a result. Its texts are templates with placeholders such as ${topic}.
                  properties:
                    document:
                      description: Document merges an object into the document of a device.
                      properties:
                        device:
                          description: Device is the name of the device.
                          minLength: 1
                          type: string
                        name:
                          description: Name of the document; unset, the device's main document.
                          type: string
                        patch:
                          description: Patch is the object; unset, the statement's result.
                          type: string
                      required: [device]
                      type: object
                    history:
                      description: History appends a point to a series.
                      properties:
                        key:
                          description: Key names the series, which is created if necessary.
                          minLength: 1
                          type: string
                        retention:
                          description: Retention replaces the retention of each series that gets a point. Unset, a series keeps its own.
                          properties:
                            maxAgeSeconds:
                              description: MaxAgeSeconds is how long a point is kept; unset, 30 days.
                              format: int64
                              maximum: 3153600000
                              minimum: 1
                              type: integer
                            maxBytes:
                              description: MaxBytes is the size of the points that are kept; unset, 64 MiB.
                              format: int64
                              maximum: 1073741824
                              minimum: 1
                              type: integer
                            maxPoints:
                              description: MaxPoints is how many points are kept; unset, any number.
                              format: int64
                              maximum: 1000000000000
                              minimum: 1
                              type: integer
                          type: object
                        value:
                          description: Value of the point; unset, the statement's result.
                          type: string
                      required: [key]
                      type: object
                    name:
                      description: Name stands for the action in counts and errors; unset, the name of its field.
                      maxLength: 255
                      type: string
                    queue:
                      description: Queue writes a durable message to a queue that exists.
                      properties:
                        name:
                          description: Name of the queue in the broker. It is no template.
                          maxLength: 255
                          minLength: 1
                          type: string
                        payload:
                          description: Payload of the message; unset, the statement's result.
                          type: string
                        properties:
                          description: Properties of the message.
                          properties:
                            contentType:
                              description: ContentType of the payload.
                              type: string
                            correlationBase64:
                              description: CorrelationBase64 replaces correlationData for bytes that are no text.
                              type: string
                            correlationData:
                              description: CorrelationData ties a response to its request.
                              type: string
                            expiry:
                              description: Expiry is a text that gives a whole number of seconds.
                              type: string
                            headers:
                              additionalProperties:
                                type: string
                              description: Headers are the user properties of MQTT 5, and the headers of AMQP.
                              maxProperties: 32
                              type: object
                            keep:
                              description: Keep begins with the properties of the original message.
                              type: boolean
                            payloadFormat:
                              description: PayloadFormat marks the payload as text if it gives 1 or UTF8_DATA.
                              type: string
                            responseTopic:
                              description: ResponseTopic is the topic for a response.
                              type: string
                          type: object
                      required: [name]
                      type: object
                    republish:
                      description: Republish publishes to a topic.
                      properties:
                        keepRetain:
                          description: KeepRetain passes on the retain flag of the original.
                          type: boolean
                        payload:
                          description: Payload of the message; unset, the statement's result.
                          type: string
                        properties:
                          description: Properties of the message.
                          properties:
                            contentType:
                              description: ContentType of the payload.
                              type: string
                            correlationBase64:
                              description: CorrelationBase64 replaces correlationData for bytes that are no text.
                              type: string
                            correlationData:
                              description: CorrelationData ties a response to its request.
                              type: string
                            expiry:
                              description: Expiry is a text that gives a whole number of seconds.
                              type: string
                            headers:
                              additionalProperties:
                                type: string
                              description: Headers are the user properties of MQTT 5, and the headers of AMQP.
                              maxProperties: 32
                              type: object
                            keep:
                              description: Keep begins with the properties of the original message.
                              type: boolean
                            payloadFormat:
                              description: PayloadFormat marks the payload as text if it gives 1 or UTF8_DATA.
                              type: string
                            responseTopic:
                              description: ResponseTopic is the topic for a response.
                              type: string
                          type: object
                        qos:
                          description: QoS of the message; unset, that of the original.
                          format: int32
                          maximum: 2
                          minimum: 0
                          type: integer
                        retain:
                          description: Retain sets the retain flag.
                          type: boolean
                        topic:
                          description: Topic of the message.
                          minLength: 1
                          type: string
                      required: [topic]
                      type: object
                    webhook:
                      description: Webhook sends a request to a web service.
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
                          format: int32
                          maximum: 3600
                          minimum: 0
                          type: integer
                        tls:
                          description: TLS configures the connections to an https URL.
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
                        url:
                          description: URL of the web service. Its path and its query are templates.
                          maxLength: 4096
                          type: string
                          x-kubernetes-validations:
                          - message: 'url must begin with http:// or https://, and have no login: use username and passwordSecretRef, or urlSecretRef'
                            rule: self.matches('^https?://[^/?#@]+([/?#]|$)')
                        urlSecretRef:
                          description: URLSecretRef names the URL in a Secret. A login in it replaces username and passwordSecretRef.
                          properties:
                            key:
                              description: Key in the Secret.
                              type: string
                            name:
                              description: Name of the Secret.
                              type: string
                          required: [key, name]
                          type: object
                        username:
                          description: Username is the user for basic authentication.
                          type: string
                      type: object
                      x-kubernetes-validations:
                      - message: a webhook needs exactly one of url and urlSecretRef
                        rule: has(self.url) != has(self.urlSecretRef)
                      - message: 'batchSize is for links: leave it out'
                        rule: '!has(self.batchSize)'
                  type: object
                  x-kubernetes-validations:
                  - message: an action needs exactly one of republish, queue, document, history and webhook
                    rule: '[has(self.republish), has(self.queue), has(self.document), has(self.history), has(self.webhook)].exists_one(x, x)'
                maxItems: 16
                type: array
                x-kubernetes-list-type: atomic
              adopt:
                description: Adopt takes over a resource that exists in the broker with another owner or other settings, and updates it. Settings that cannot change in place are reported in the condition Ready. A resource without an owner and with equal settings is taken over without this field.
                type: boolean
              annotations:
                additionalProperties:
                  type: string
                description: Annotations are kept in the broker for tools, and have no effect.
                type: object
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
              concurrency:
                description: Concurrency is how many requests to web services and writes of documents or points run at once; unset, 8.
                format: int32
                maximum: 64
                minimum: 0
                type: integer
              deletionPolicy:
                default: DeleteIfEmpty
                description: 'DeletionPolicy is the action in the broker when this object is deleted: DeleteIfEmpty waits until no messages wait for it, and so does a change that would lose them. With Delete both discard the messages.'
                enum: [Retain, Delete, DeleteIfEmpty]
                type: string
              description:
                description: Description is for people.
                type: string
              disabled:
                description: Disabled stops the rule. It gathers no new messages, and keeps those that wait.
                type: boolean
              driftPolicy:
                default: Correct
                description: 'DriftPolicy is the reaction to a change or deletion made directly in the broker: Correct reverts it, Report only sets the condition Drifted with the differences, Ignore does nothing.'
                enum: [Correct, Report, Ignore]
                type: string
              dropFailed:
                description: DropFailed rejects the messages that no error action takes, and those over maxHops. They are otherwise set aside.
                type: boolean
              errorAction:
                description: ErrorAction runs once for a message whose statement or actions have failed. Its payload is a report unless it has a template.
                properties:
                  document:
                    description: Document merges an object into the document of a device.
                    properties:
                      device:
                        description: Device is the name of the device.
                        minLength: 1
                        type: string
                      name:
                        description: Name of the document; unset, the device's main document.
                        type: string
                      patch:
                        description: Patch is the object; unset, the statement's result.
                        type: string
                    required: [device]
                    type: object
                  history:
                    description: History appends a point to a series.
                    properties:
                      key:
                        description: Key names the series, which is created if necessary.
                        minLength: 1
                        type: string
                      retention:
                        description: Retention replaces the retention of each series that gets a point. Unset, a series keeps its own.
                        properties:
                          maxAgeSeconds:
                            description: MaxAgeSeconds is how long a point is kept; unset, 30 days.
                            format: int64
                            maximum: 3153600000
                            minimum: 1
                            type: integer
                          maxBytes:
                            description: MaxBytes is the size of the points that are kept; unset, 64 MiB.
                            format: int64
                            maximum: 1073741824
                            minimum: 1
                            type: integer
                          maxPoints:
                            description: MaxPoints is how many points are kept; unset, any number.
                            format: int64
                            maximum: 1000000000000
                            minimum: 1
                            type: integer
                        type: object
                      value:
                        description: Value of the point; unset, the statement's result.
                        type: string
                    required: [key]
                    type: object
                  name:
                    description: Name stands for the action in counts and errors; unset, the name of its field.
                    maxLength: 255
                    type: string
                  queue:
                    description: Queue writes a durable message to a queue that exists.
                    properties:
                      name:
                        description: Name of the queue in the broker. It is no template.
                        maxLength: 255
                        minLength: 1
                        type: string
                      payload:
                        description: Payload of the message; unset, the statement's result.
                        type: string
                      properties:
                        description: Properties of the message.
                        properties:
                          contentType:
                            description: ContentType of the payload.
                            type: string
                          correlationBase64:
                            description: CorrelationBase64 replaces correlationData for bytes that are no text.
                            type: string
                          correlationData:
                            description: CorrelationData ties a response to its request.
                            type: string
                          expiry:
                            description: Expiry is a text that gives a whole number of seconds.
                            type: string
                          headers:
                            additionalProperties:
                              type: string
                            description: Headers are the user properties of MQTT 5, and the headers of AMQP.
                            maxProperties: 32
                            type: object
                          keep:
                            description: Keep begins with the properties of the original message.
                            type: boolean
                          payloadFormat:
                            description: PayloadFormat marks the payload as text if it gives 1 or UTF8_DATA.
                            type: string
                          responseTopic:
                            description: ResponseTopic is the topic for a response.
                            type: string
                        type: object
                    required: [name]
                    type: object
                  republish:
                    description: Republish publishes to a topic.
                    properties:
                      keepRetain:
                        description: KeepRetain passes on the retain flag of the original.
                        type: boolean
                      payload:
                        description: Payload of the message; unset, the statement's result.
                        type: string
                      properties:
                        description: Properties of the message.
                        properties:
                          contentType:
                            description: ContentType of the payload.
                            type: string
                          correlationBase64:
                            description: CorrelationBase64 replaces correlationData for bytes that are no text.
                            type: string
                          correlationData:
                            description: CorrelationData ties a response to its request.
                            type: string
                          expiry:
                            description: Expiry is a text that gives a whole number of seconds.
                            type: string
                          headers:
                            additionalProperties:
                              type: string
                            description: Headers are the user properties of MQTT 5, and the headers of AMQP.
                            maxProperties: 32
                            type: object
                          keep:
                            description: Keep begins with the properties of the original message.
                            type: boolean
                          payloadFormat:
                            description: PayloadFormat marks the payload as text if it gives 1 or UTF8_DATA.
                            type: string
                          responseTopic:
                            description: ResponseTopic is the topic for a response.
                            type: string
                        type: object
                      qos:
                        description: QoS of the message; unset, that of the original.
                        format: int32
                        maximum: 2
                        minimum: 0
                        type: integer
                      retain:
                        description: Retain sets the retain flag.
                        type: boolean
                      topic:
                        description: Topic of the message.
                        minLength: 1
                        type: string
                    required: [topic]
                    type: object
                  webhook:
                    description: Webhook sends a request to a web service.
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
                        format: int32
                        maximum: 3600
                        minimum: 0
                        type: integer
                      tls:
                        description: TLS configures the connections to an https URL.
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
                      url:
                        description: URL of the web service. Its path and its query are templates.
                        maxLength: 4096
                        type: string
                        x-kubernetes-validations:
                        - message: 'url must begin with http:// or https://, and have no login: use username and passwordSecretRef, or urlSecretRef'
                          rule: self.matches('^https?://[^/?#@]+([/?#]|$)')
                      urlSecretRef:
                        description: URLSecretRef names the URL in a Secret. A login in it replaces username and passwordSecretRef.
                        properties:
                          key:
                            description: Key in the Secret.
                            type: string
                          name:
                            description: Name of the Secret.
                            type: string
                        required: [key, name]
                        type: object
                      username:
                        description: Username is the user for basic authentication.
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: a webhook needs exactly one of url and urlSecretRef
                      rule: has(self.url) != has(self.urlSecretRef)
                    - message: 'batchSize is for links: leave it out'
                      rule: '!has(self.batchSize)'
                type: object
                x-kubernetes-validations:
                - message: an action needs exactly one of republish, queue, document, history and webhook
                  rule: '[has(self.republish), has(self.queue), has(self.document), has(self.history), has(self.webhook)].exists_one(x, x)'
              grammar:
                description: Grammar is message for the SQL of EMQX, or payload for the SQL of AWS IoT; unset, message.
                enum: [message, payload]
                type: string
              ingestTopic:
                description: IngestTopic is a topic for this rule alone. The rule takes the messages below it, and sees only their further levels.
                type: string
              maxAttempts:
                description: MaxAttempts is how often an action is tried whose web service or queue refuses it; unset, 3 with an error action, and else no limit.
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
              maxHops:
                description: MaxHops is how many rules and links a message may pass, this one included; unset, 16.
                format: int32
                maximum: 255
                minimum: 0
                type: integer
              name:
                description: Name of the rule in the broker; unset, that of the object.
                maxLength: 250
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: name must be at most 250 bytes of UTF-8 without NUL
                  rule: "size(bytes(self)) <= 250 && !self.contains('\0')"
              ownershipPolicy:
                default: Exclusive
                description: OwnershipPolicy is Exclusive when only this object may manage the resource in the broker. Several Shared objects with the same content manage it together; it is deleted with the last of them.
                enum: [Exclusive, Shared]
                type: string
              queue:
                description: Queue is a queue that the rule consumes in place of its own.
                maxLength: 255
                type: string
              queueArguments:
                additionalProperties:
                  x-kubernetes-preserve-unknown-fields: true
                description: QueueArguments apply to the rule's own queue, which has no limit without them.
                maxProperties: 64
                type: object
              sql:
                description: SQL is the statement. Its FROM clause names topic filters and events of clients.
                maxLength: 16384
                minLength: 1
                type: string
              user:
                description: User is the name in the broker of the user with whose permissions the rule acts. Restricted namespaces must use userRef.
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
            required: [brokerRef, sql]
            type: object
            x-kubernetes-validations:
            - message: 'brokerRef cannot be changed: delete and recreate the object'
              rule: self.brokerRef == oldSelf.brokerRef
            - message: 'vhost cannot be changed: delete and recreate the object'
              rule: self.vhost == oldSelf.vhost
            - message: 'name cannot be changed: delete and recreate the object'
              rule: '(has(self.name) ? [self.name] : []) == (has(oldSelf.name) ? [oldSelf.name] : [])'
            - message: 'a rule needs exactly one of user and userRef: it acts with that user''s permissions'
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
