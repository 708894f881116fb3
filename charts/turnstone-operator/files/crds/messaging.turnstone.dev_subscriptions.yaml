---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: subscriptions.messaging.turnstone.dev
spec:
  group: messaging.turnstone.dev
  names:
    categories:
    - turnstone
    kind: Subscription
    listKind: SubscriptionList
    plural: subscriptions
    shortNames:
    - tsub
    singular: subscription
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .spec.topic
      name: Topic
      type: string
    - jsonPath: .status.messages
      name: Messages
      type: integer
    - jsonPath: .status.deadLetters
      name: Dead
      type: integer
    - jsonPath: .status.consumers
      name: Consumers
      type: integer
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
        description: Subscription is a queue with the rules by which it gets a topic's messages, as in Service Bus. The operator keeps a Queue and a Binding for each rule, with the label messaging.turnstone.dev/subscription.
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
            description: 'SubscriptionSpec is the wanted state of a Subscription. Unset settings have the defaults of Service Bus: locks of one minute, ten deliveries, and a dead-letter queue.'
            properties:
              adopt:
                description: Adopt takes over a resource that exists in the broker with another owner or other settings, and updates it. Settings that cannot change in place are reported in the condition Ready. A resource without an owner and with equal settings is taken over without this field.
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
              deadLetter:
                description: DeadLetter is the exchange for messages that expire, overflow, are rejected or exceed the delivery limit.
                properties:
                  exchange:
                    description: Exchange to publish them to; empty is the default exchange.
                    maxLength: 255
                    type: string
                    x-kubernetes-validations:
                    - message: deadLetter.exchange must be at most 255 bytes of UTF-8 without NUL
                      rule: "size(bytes(self)) <= 255 && !self.contains('\0')"
                  routingKey:
                    description: RoutingKey to publish them with; unset, that of the message.
                    maxLength: 255
                    type: string
                    x-kubernetes-validations:
                    - message: deadLetter.routingKey must be at most 255 bytes of UTF-8 without NUL
                      rule: "size(bytes(self)) <= 255 && !self.contains('\0')"
                required: [exchange]
                type: object
              deadLetterExpired:
                description: DeadLetterExpired false drops expired messages, which are otherwise dead letters.
                type: boolean
              deadLetterQueue:
                description: DeadLetterQueue gives the queue the sub-queue NAME/$DeadLetterQueue for the dead letters that no exchange takes.
                type: boolean
              deadLetterStrategy:
                description: DeadLetterStrategy at-most-once deletes messages that cannot be passed on; unset, they are kept. With at-least-once, kept dead letters count against the queue's limits.
                enum: [at-most-once, at-least-once]
                type: string
              delayedRetry:
                description: DelayedRetry lets a message that comes back wait before it is delivered again.
                properties:
                  maxDelay:
                    description: MaxDelay is the longest wait; unset or 0s is no limit.
                    maxLength: 32
                    pattern: ^([0-9]{1,5}d)?[^d]*$
                    type: string
                    x-kubernetes-validations:
                    - message: delayedRetry.maxDelay must be between 0s and 1193h, written like 90s, 1h30m or 7d
                      rule: '[self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(d, d >= duration(''0s'') && d <= duration(''1193h''))'
                  minDelay:
                    description: MinDelay is how long a message waits for each time that it has come back; unset, 1s.
                    maxLength: 32
                    pattern: ^([0-9]{1,5}d)?[^d]*$
                    type: string
                    x-kubernetes-validations:
                    - message: delayedRetry.minDelay must be between 0s and 1193h, written like 90s, 1h30m or 7d
                      rule: '[self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(d, d >= duration(''0s'') && d <= duration(''1193h''))'
                  type:
                    default: all
                    description: 'Type selects the messages that wait: those whose delivery has failed, those that were returned without a failure, or all.'
                    enum: [disabled, all, failed, returned]
                    type: string
                type: object
              deletionPolicy:
                default: DeleteIfEmpty
                description: 'DeletionPolicy is the action in the broker when this object is deleted: DeleteIfEmpty removes the rules and waits until the subscription holds no messages, DeleteIfUnused until it has no consumers.'
                enum: [Retain, Delete, DeleteIfEmpty, DeleteIfUnused]
                type: string
              deliveryLimit:
                description: DeliveryLimit is the number of redeliveries of a message; -1 is no limit.
                format: int64
                maximum: 4294967295
                minimum: -1
                type: integer
              driftPolicy:
                default: Correct
                description: 'DriftPolicy is the reaction to a change or deletion made directly in the broker: Correct reverts it, Report only sets the condition Drifted with the differences, Ignore does nothing.'
                enum: [Correct, Report, Ignore]
                type: string
              duplicateWindow:
                description: DuplicateWindow is for how long the queue drops messages with the ID of an earlier message; 0s drops none.
                maxLength: 32
                pattern: ^([0-9]{1,5}d)?[^d]*$
                type: string
                x-kubernetes-validations:
                - message: duplicateWindow must be between 0s and 1193h, written like 90s, 1h30m or 7d
                  rule: '[self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(d, d >= duration(''0s'') && d <= duration(''1193h''))'
              exclusiveGroups:
                description: 'ExclusiveGroups gives each group of messages to one consumer at a time, and stores a state for it: the sessions of Service Bus.'
                type: boolean
              expires:
                description: Expires deletes the queue after it was unused for this long.
                maxLength: 32
                pattern: ^([0-9]{1,5}d)?[^d]*$
                type: string
                x-kubernetes-validations:
                - message: expires must be between 1ms and 1193h, written like 90s, 1h30m or 7d
                  rule: '[self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(d, d >= duration(''1ms'') && d <= duration(''1193h''))'
              forward:
                description: Forward has the queue pass its messages on to an exchange.
                properties:
                  exchange:
                    description: Exchange to publish them to; empty is the default exchange.
                    maxLength: 255
                    type: string
                    x-kubernetes-validations:
                    - message: forward.exchange must be at most 255 bytes of UTF-8 without NUL
                      rule: "size(bytes(self)) <= 255 && !self.contains('\0')"
                  routingKey:
                    description: RoutingKey to publish them with; unset, that of the message.
                    maxLength: 255
                    type: string
                    x-kubernetes-validations:
                    - message: forward.routingKey must be at most 255 bytes of UTF-8 without NUL
                      rule: "size(bytes(self)) <= 255 && !self.contains('\0')"
                required: [exchange]
                type: object
              lastValueKey:
                description: LastValueKey keeps only the newest message for each value of this header, application property or user property; $routing-key stands for the routing key or topic.
                maxLength: 255
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: lastValueKey must be at most 255 bytes of UTF-8 without NUL
                  rule: "size(bytes(self)) <= 255 && !self.contains('\0')"
              lockDuration:
                description: LockDuration is how long a consumer has a message before it returns to the queue, unless its lock is renewed; 0s is no lock.
                maxLength: 32
                pattern: ^([0-9]{1,5}d)?[^d]*$
                type: string
                x-kubernetes-validations:
                - message: lockDuration must be between 0s and 1193h, written like 90s, 1h30m or 7d
                  rule: '[self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(d, d >= duration(''0s'') && d <= duration(''1193h''))'
              maxLength:
                description: MaxLength is the largest number of messages in the queue.
                format: int64
                minimum: 0
                type: integer
              maxLengthBytes:
                description: MaxLengthBytes is the largest total size of message bodies in the queue.
                minimum: 0
                pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: must be whole bytes, written like 4096, 64Ki or 1Gi
                  rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('0')))
              maxPriority:
                description: MaxPriority gives the queue the priorities 0 to this.
                format: int32
                maximum: 255
                minimum: 1
                type: integer
              messageGroups:
                description: MessageGroups gives all messages of a group (group-id of AMQP 1.0, JMSXGroupID) to one consumer, in order.
                properties:
                  buckets:
                    default: 1024
                    description: 'Buckets is how many groups the queue can distinguish: groups are spread over them by their names, and those that share a bucket share a consumer.'
                    format: int64
                    maximum: 65536
                    minimum: 1
                    type: integer
                  rebalance:
                    description: Rebalance moves a share of the groups to a new consumer, each once its deliveries are settled; false keeps groups with their consumers until those leave. Unset is true.
                    type: boolean
                type: object
              messageTTL:
                description: MessageTTL is the longest time a message waits in the queue, such as 30s or 7d.
                maxLength: 32
                pattern: ^([0-9]{1,5}d)?[^d]*$
                type: string
                x-kubernetes-validations:
                - message: messageTTL must be between 0s and 1193h, written like 90s, 1h30m or 7d
                  rule: '[self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(d, d >= duration(''0s'') && d <= duration(''1193h''))'
              name:
                description: Name of the subscription; unset, that of the object. Its queue is TOPIC/Subscriptions/NAME.
                maxLength: 50
                pattern: ^[^/]+$
                type: string
              overflow:
                description: Overflow is the treatment of messages when the queue is full.
                enum: [drop-head, reject-publish, reject-publish-dlx]
                type: string
              ownershipPolicy:
                default: Exclusive
                description: OwnershipPolicy is Exclusive when only this object may manage the resource in the broker. Several Shared objects with the same content manage it together; it is deleted with the last of them.
                enum: [Exclusive, Shared]
                type: string
              rules:
                description: Rules select the topic's messages; unset, the rule $Default selects all. A message that several rules without an action select arrives once.
                items:
                  description: SubscriptionRule selects messages for a subscription, and may change them.
                  properties:
                    action:
                      description: Action gives the subscription a changed copy of each selected message.
                      properties:
                        parameters:
                          additionalProperties:
                            x-kubernetes-preserve-unknown-fields: true
                          description: Parameters are the values of the @names in sql.
                          maxProperties: 256
                          type: object
                        sql:
                          description: SQL has SET and REMOVE statements.
                          maxLength: 65536
                          minLength: 1
                          type: string
                      required: [sql]
                      type: object
                    filter:
                      description: Filter has the conditions that a message must meet; unset, none.
                      properties:
                        equals:
                          additionalProperties:
                            x-kubernetes-preserve-unknown-fields: true
                          description: Equals has names such as sys.Label and user.color, with the values that they must have.
                          maxProperties: 256
                          type: object
                        parameters:
                          additionalProperties:
                            x-kubernetes-preserve-unknown-fields: true
                          description: Parameters are the values of the @names in sql.
                          maxProperties: 256
                          type: object
                        selector:
                          description: Selector is a JMS message selector.
                          maxLength: 65536
                          type: string
                        sql:
                          description: SQL is a condition over system properties (sys.) and headers (user.).
                          maxLength: 65536
                          type: string
                      type: object
                    name:
                      description: Name of the rule.
                      maxLength: 50
                      pattern: ^[^/]+$
                      type: string
                    routingKey:
                      description: RoutingKey is the key of the rule's binding, for an exchange of another type than fanout.
                      maxLength: 255
                      type: string
                  required: [name]
                  type: object
                maxItems: 100
                minItems: 1
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              scheduling:
                description: Scheduling lets messages that name a later time wait in the queue, where they can be listed and cancelled.
                type: boolean
              singleActiveConsumer:
                description: SingleActiveConsumer delivers to one consumer at a time.
                type: boolean
              topic:
                description: Topic is the name in the broker of an exchange. A topic of Service Bus is an Exchange of the type fanout. An exchange of another type needs rules with a routingKey.
                maxLength: 239
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: 'names that begin with amq. are reserved for the broker: declare an Exchange for the topic'
                  rule: '!self.startsWith(''amq.'')'
              vhost:
                default: /
                description: VHost is the virtual host.
                maxLength: 255
                minLength: 1
                type: string
            required: [brokerRef, topic]
            type: object
            x-kubernetes-validations:
            - message: 'brokerRef cannot be changed: delete and recreate the object'
              rule: self.brokerRef == oldSelf.brokerRef
            - message: 'vhost cannot be changed: delete and recreate the object'
              rule: self.vhost == oldSelf.vhost
            - message: 'topic cannot be changed: delete and recreate the object'
              rule: self.topic == oldSelf.topic
            - message: 'name cannot be changed: delete and recreate the object'
              rule: '(has(self.name) ? [self.name] : []) == (has(oldSelf.name) ? [oldSelf.name] : [])'
            - message: 'maxPriority cannot be changed: delete and recreate the object'
              rule: '(has(self.maxPriority) ? [self.maxPriority] : []) == (has(oldSelf.maxPriority) ? [oldSelf.maxPriority] : [])'
            - message: 'singleActiveConsumer cannot be changed: delete and recreate the object'
              rule: '(has(self.singleActiveConsumer) ? [self.singleActiveConsumer] : []) == (has(oldSelf.singleActiveConsumer) ? [oldSelf.singleActiveConsumer] : [])'
            - message: 'exclusiveGroups cannot be changed: delete and recreate the object'
              rule: '(has(self.exclusiveGroups) ? [self.exclusiveGroups] : []) == (has(oldSelf.exclusiveGroups) ? [oldSelf.exclusiveGroups] : [])'
            - message: 'overflow needs maxLength or maxLengthBytes: without them the queue never overflows'
              rule: '!has(self.overflow) || has(self.maxLength) || has(self.maxLengthBytes)'
            - message: 'lastValueKey and messageGroups exclude each other: only one message per key is queued'
              rule: '!has(self.lastValueKey) || !has(self.messageGroups)'
            - message: 'exclusiveGroups excludes messageGroups, lastValueKey, maxPriority, singleActiveConsumer, forward and the overflow drop-head: a group has one consumer, one order and no gaps'
              rule: '!has(self.exclusiveGroups) || !self.exclusiveGroups || !(has(self.messageGroups) || has(self.lastValueKey) || has(self.maxPriority) || has(self.singleActiveConsumer) && self.singleActiveConsumer || has(self.forward) || has(self.overflow) && self.overflow == ''drop-head'')'
          status:
            default:
              observedGeneration: -1
            description: SubscriptionStatus is the observed state of a Subscription.
            properties:
              conditions:
                description: Conditions are those of a Queue. Ready needs the queue and all rules.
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
              consumers:
                default: 0
                description: Consumers of the subscription.
                format: int64
                type: integer
              deadLetters:
                default: 0
                description: DeadLetters is the number of messages in the dead-letter queue.
                format: int64
                type: integer
              messages:
                default: 0
                description: Messages that wait or are unacknowledged.
                format: int64
                type: integer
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
            type: object
        required: [spec]
        type: object
        x-kubernetes-validations:
        - message: the name of a Subscription has at most 50 characters
          rule: size(self.metadata.name) <= 50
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
    - jsonPath: .spec.topic
      name: Topic
      type: string
    - jsonPath: .status.messages
      name: Messages
      type: integer
    - jsonPath: .status.deadLetters
      name: Dead
      type: integer
    - jsonPath: .status.consumers
      name: Consumers
      type: integer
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
        description: Subscription is a queue with the rules by which it gets a topic's messages, as in Service Bus. The operator keeps a Queue and a Binding for each rule, with the label messaging.turnstone.dev/subscription.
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
            description: 'SubscriptionSpec is the wanted state of a Subscription. Unset settings have the defaults of Service Bus: locks of one minute, ten deliveries, and a dead-letter queue.'
            properties:
              adopt:
                description: Adopt takes over a resource that exists in the broker with another owner or other settings, and updates it. Settings that cannot change in place are reported in the condition Ready. A resource without an owner and with equal settings is taken over without this field.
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
              deadLetter:
                description: DeadLetter is the exchange for messages that expire, overflow, are rejected or exceed the delivery limit.
                properties:
                  exchange:
                    description: Exchange to publish them to; empty is the default exchange.
                    maxLength: 255
                    type: string
                    x-kubernetes-validations:
                    - message: deadLetter.exchange must be at most 255 bytes of UTF-8 without NUL
                      rule: "size(bytes(self)) <= 255 && !self.contains('\0')"
                  routingKey:
                    description: RoutingKey to publish them with; unset, that of the message.
                    maxLength: 255
                    type: string
                    x-kubernetes-validations:
                    - message: deadLetter.routingKey must be at most 255 bytes of UTF-8 without NUL
                      rule: "size(bytes(self)) <= 255 && !self.contains('\0')"
                required: [exchange]
                type: object
              deadLetterExpired:
                description: DeadLetterExpired false drops expired messages, which are otherwise dead letters.
                type: boolean
              deadLetterQueue:
                description: DeadLetterQueue gives the queue the sub-queue NAME/$DeadLetterQueue for the dead letters that no exchange takes.
                type: boolean
              deadLetterStrategy:
                description: DeadLetterStrategy at-most-once deletes messages that cannot be passed on; unset, they are kept. With at-least-once, kept dead letters count against the queue's limits.
                enum: [at-most-once, at-least-once]
                type: string
              delayedRetry:
                description: DelayedRetry lets a message that comes back wait before it is delivered again.
                properties:
                  maxDelay:
                    description: MaxDelay is the longest wait; unset or 0s is no limit.
                    maxLength: 32
                    pattern: ^([0-9]{1,5}d)?[^d]*$
                    type: string
                    x-kubernetes-validations:
                    - message: delayedRetry.maxDelay must be between 0s and 1193h, written like 90s, 1h30m or 7d
                      rule: '[self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(d, d >= duration(''0s'') && d <= duration(''1193h''))'
                  minDelay:
                    description: MinDelay is how long a message waits for each time that it has come back; unset, 1s.
                    maxLength: 32
                    pattern: ^([0-9]{1,5}d)?[^d]*$
                    type: string
                    x-kubernetes-validations:
                    - message: delayedRetry.minDelay must be between 0s and 1193h, written like 90s, 1h30m or 7d
                      rule: '[self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(d, d >= duration(''0s'') && d <= duration(''1193h''))'
                  type:
                    default: all
                    description: 'Type selects the messages that wait: those whose delivery has failed, those that were returned without a failure, or all.'
                    enum: [disabled, all, failed, returned]
                    type: string
                type: object
              deletionPolicy:
                default: DeleteIfEmpty
                description: 'DeletionPolicy is the action in the broker when this object is deleted: DeleteIfEmpty removes the rules and waits until the subscription holds no messages, DeleteIfUnused until it has no consumers.'
                enum: [Retain, Delete, DeleteIfEmpty, DeleteIfUnused]
                type: string
              deliveryLimit:
                description: DeliveryLimit is the number of redeliveries of a message; -1 is no limit.
                format: int64
                maximum: 4294967295
                minimum: -1
                type: integer
              driftPolicy:
                default: Correct
                description: 'DriftPolicy is the reaction to a change or deletion made directly in the broker: Correct reverts it, Report only sets the condition Drifted with the differences, Ignore does nothing.'
                enum: [Correct, Report, Ignore]
                type: string
              duplicateWindow:
                description: DuplicateWindow is for how long the queue drops messages with the ID of an earlier message; 0s drops none.
                maxLength: 32
                pattern: ^([0-9]{1,5}d)?[^d]*$
                type: string
                x-kubernetes-validations:
                - message: duplicateWindow must be between 0s and 1193h, written like 90s, 1h30m or 7d
                  rule: '[self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(d, d >= duration(''0s'') && d <= duration(''1193h''))'
              exclusiveGroups:
                description: 'ExclusiveGroups gives each group of messages to one consumer at a time, and stores a state for it: the sessions of Service Bus.'
                type: boolean
              expires:
                description: Expires deletes the queue after it was unused for this long.
                maxLength: 32
                pattern: ^([0-9]{1,5}d)?[^d]*$
                type: string
                x-kubernetes-validations:
                - message: expires must be between 1ms and 1193h, written like 90s, 1h30m or 7d
                  rule: '[self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(d, d >= duration(''1ms'') && d <= duration(''1193h''))'
              forward:
                description: Forward has the queue pass its messages on to an exchange.
                properties:
                  exchange:
                    description: Exchange to publish them to; empty is the default exchange.
                    maxLength: 255
                    type: string
                    x-kubernetes-validations:
                    - message: forward.exchange must be at most 255 bytes of UTF-8 without NUL
                      rule: "size(bytes(self)) <= 255 && !self.contains('\0')"
                  routingKey:
                    description: RoutingKey to publish them with; unset, that of the message.
                    maxLength: 255
                    type: string
                    x-kubernetes-validations:
                    - message: forward.routingKey must be at most 255 bytes of UTF-8 without NUL
                      rule: "size(bytes(self)) <= 255 && !self.contains('\0')"
                required: [exchange]
                type: object
              lastValueKey:
                description: LastValueKey keeps only the newest message for each value of this header, application property or user property; $routing-key stands for the routing key or topic.
                maxLength: 255
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: lastValueKey must be at most 255 bytes of UTF-8 without NUL
                  rule: "size(bytes(self)) <= 255 && !self.contains('\0')"
              lockDuration:
                description: LockDuration is how long a consumer has a message before it returns to the queue, unless its lock is renewed; 0s is no lock.
                maxLength: 32
                pattern: ^([0-9]{1,5}d)?[^d]*$
                type: string
                x-kubernetes-validations:
                - message: lockDuration must be between 0s and 1193h, written like 90s, 1h30m or 7d
                  rule: '[self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(d, d >= duration(''0s'') && d <= duration(''1193h''))'
              maxLength:
                description: MaxLength is the largest number of messages in the queue.
                format: int64
                minimum: 0
                type: integer
              maxLengthBytes:
                description: MaxLengthBytes is the largest total size of message bodies in the queue.
                minimum: 0
                pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: must be whole bytes, written like 4096, 64Ki or 1Gi
                  rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('0')))
              maxPriority:
                description: MaxPriority gives the queue the priorities 0 to this.
                format: int32
                maximum: 255
                minimum: 1
                type: integer
              messageGroups:
                description: MessageGroups gives all messages of a group (group-id of AMQP 1.0, JMSXGroupID) to one consumer, in order.
                properties:
                  buckets:
                    default: 1024
                    description: 'Buckets is how many groups the queue can distinguish: groups are spread over them by their names, and those that share a bucket share a consumer.'
                    format: int64
                    maximum: 65536
                    minimum: 1
                    type: integer
                  rebalance:
                    description: Rebalance moves a share of the groups to a new consumer, each once its deliveries are settled; false keeps groups with their consumers until those leave. Unset is true.
                    type: boolean
                type: object
              messageTTL:
                description: MessageTTL is the longest time a message waits in the queue, such as 30s or 7d.
                maxLength: 32
                pattern: ^([0-9]{1,5}d)?[^d]*$
                type: string
                x-kubernetes-validations:
                - message: messageTTL must be between 0s and 1193h, written like 90s, 1h30m or 7d
                  rule: '[self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(d, d >= duration(''0s'') && d <= duration(''1193h''))'
              name:
                description: Name of the subscription; unset, that of the object. Its queue is TOPIC/Subscriptions/NAME.
                maxLength: 50
                pattern: ^[^/]+$
                type: string
              overflow:
                description: Overflow is the treatment of messages when the queue is full.
                enum: [drop-head, reject-publish, reject-publish-dlx]
                type: string
              ownershipPolicy:
                default: Exclusive
                description: OwnershipPolicy is Exclusive when only this object may manage the resource in the broker. Several Shared objects with the same content manage it together; it is deleted with the last of them.
                enum: [Exclusive, Shared]
                type: string
              rules:
                description: Rules select the topic's messages; unset, the rule $Default selects all. A message that several rules without an action select arrives once.
                items:
                  description: SubscriptionRule selects messages for a subscription, and may change them.
                  properties:
                    action:
                      description: Action gives the subscription a changed copy of each selected message.
                      properties:
                        parameters:
                          additionalProperties:
                            x-kubernetes-preserve-unknown-fields: true
                          description: Parameters are the values of the @names in sql.
                          maxProperties: 256
                          type: object
                        sql:
                          description: SQL has SET and REMOVE statements.
                          maxLength: 65536
                          minLength: 1
                          type: string
                      required: [sql]
                      type: object
                    filter:
                      description: Filter has the conditions that a message must meet; unset, none.
                      properties:
                        equals:
                          additionalProperties:
                            x-kubernetes-preserve-unknown-fields: true
                          description: Equals has names such as sys.Label and user.color, with the values that they must have.
                          maxProperties: 256
                          type: object
                        parameters:
                          additionalProperties:
                            x-kubernetes-preserve-unknown-fields: true
                          description: Parameters are the values of the @names in sql.
                          maxProperties: 256
                          type: object
                        selector:
                          description: Selector is a JMS message selector.
                          maxLength: 65536
                          type: string
                        sql:
                          description: SQL is a condition over system properties (sys.) and headers (user.).
                          maxLength: 65536
                          type: string
                      type: object
                    name:
                      description: Name of the rule.
                      maxLength: 50
                      pattern: ^[^/]+$
                      type: string
                    routingKey:
                      description: RoutingKey is the key of the rule's binding, for an exchange of another type than fanout.
                      maxLength: 255
                      type: string
                  required: [name]
                  type: object
                maxItems: 100
                minItems: 1
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              scheduling:
                description: Scheduling lets messages that name a later time wait in the queue, where they can be listed and cancelled.
                type: boolean
              singleActiveConsumer:
                description: SingleActiveConsumer delivers to one consumer at a time.
                type: boolean
              topic:
                description: Topic is the name in the broker of an exchange. A topic of Service Bus is an Exchange of the type fanout. An exchange of another type needs rules with a routingKey.
                maxLength: 239
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: 'names that begin with amq. are reserved for the broker: declare an Exchange for the topic'
                  rule: '!self.startsWith(''amq.'')'
              vhost:
                default: /
                description: VHost is the virtual host.
                maxLength: 255
                minLength: 1
                type: string
            required: [brokerRef, topic]
            type: object
            x-kubernetes-validations:
            - message: 'brokerRef cannot be changed: delete and recreate the object'
              rule: self.brokerRef == oldSelf.brokerRef
            - message: 'vhost cannot be changed: delete and recreate the object'
              rule: self.vhost == oldSelf.vhost
            - message: 'topic cannot be changed: delete and recreate the object'
              rule: self.topic == oldSelf.topic
            - message: 'name cannot be changed: delete and recreate the object'
              rule: '(has(self.name) ? [self.name] : []) == (has(oldSelf.name) ? [oldSelf.name] : [])'
            - message: 'maxPriority cannot be changed: delete and recreate the object'
              rule: '(has(self.maxPriority) ? [self.maxPriority] : []) == (has(oldSelf.maxPriority) ? [oldSelf.maxPriority] : [])'
            - message: 'singleActiveConsumer cannot be changed: delete and recreate the object'
              rule: '(has(self.singleActiveConsumer) ? [self.singleActiveConsumer] : []) == (has(oldSelf.singleActiveConsumer) ? [oldSelf.singleActiveConsumer] : [])'
            - message: 'exclusiveGroups cannot be changed: delete and recreate the object'
              rule: '(has(self.exclusiveGroups) ? [self.exclusiveGroups] : []) == (has(oldSelf.exclusiveGroups) ? [oldSelf.exclusiveGroups] : [])'
            - message: 'overflow needs maxLength or maxLengthBytes: without them the queue never overflows'
              rule: '!has(self.overflow) || has(self.maxLength) || has(self.maxLengthBytes)'
            - message: 'lastValueKey and messageGroups exclude each other: only one message per key is queued'
              rule: '!has(self.lastValueKey) || !has(self.messageGroups)'
            - message: 'exclusiveGroups excludes messageGroups, lastValueKey, maxPriority, singleActiveConsumer, forward and the overflow drop-head: a group has one consumer, one order and no gaps'
              rule: '!has(self.exclusiveGroups) || !self.exclusiveGroups || !(has(self.messageGroups) || has(self.lastValueKey) || has(self.maxPriority) || has(self.singleActiveConsumer) && self.singleActiveConsumer || has(self.forward) || has(self.overflow) && self.overflow == ''drop-head'')'
          status:
            default:
              observedGeneration: -1
            description: SubscriptionStatus is the observed state of a Subscription.
            properties:
              conditions:
                description: Conditions are those of a Queue. Ready needs the queue and all rules.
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
              consumers:
                default: 0
                description: Consumers of the subscription.
                format: int64
                type: integer
              deadLetters:
                default: 0
                description: DeadLetters is the number of messages in the dead-letter queue.
                format: int64
                type: integer
              messages:
                default: 0
                description: Messages that wait or are unacknowledged.
                format: int64
                type: integer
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
            type: object
        required: [spec]
        type: object
        x-kubernetes-validations:
        - message: the name of a Subscription has at most 50 characters
          rule: size(self.metadata.name) <= 50
    selectableFields:
    - jsonPath: .spec.brokerRef.name
    - jsonPath: .spec.vhost
    served: true
    storage: false
    subresources:
      status: {}
