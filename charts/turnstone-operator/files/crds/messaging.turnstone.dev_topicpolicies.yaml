---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: topicpolicies.messaging.turnstone.dev
spec:
  group: messaging.turnstone.dev
  names:
    categories:
    - turnstone
    kind: TopicPolicy
    listKind: TopicPolicyList
    plural: topicpolicies
    shortNames:
    - tpol
    singular: topicpolicy
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .spec.filter
      name: Filter
      type: string
    - jsonPath: .spec.queues.pattern
      name: Queues
      type: string
    - jsonPath: .spec.priority
      name: Priority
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
        description: TopicPolicy restricts which users may publish and subscribe to topics and how much they may send, for MQTT topics and AMQP routing keys. It can also set limits of queues by name.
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
            description: TopicPolicySpec is the wanted state of a TopicPolicy.
            properties:
              adopt:
                description: Adopt takes over a resource that exists in the broker with another owner or other settings, and updates it. Settings that cannot change in place are reported in the condition Ready. A resource without an owner and with equal settings is taken over without this field.
                type: boolean
              autoSubscribe:
                description: AutoSubscribe are subscriptions that MQTT clients of the virtual host get when they connect, where permissions allow it.
                items:
                  description: AutoSubscription is a subscription that clients get when they connect.
                  properties:
                    filter:
                      description: Filter is an MQTT topic filter; $share/NAME/ and the like may begin it. %u is the user's name, %c the client id.
                      maxLength: 1024
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                      - message: 'filter must be an MQTT topic filter: + is a whole level, # the whole last one, and NUL is invalid'
                        rule: "self.startsWith('$queue/') || self.matches('^([$]share/[^/+#]+/|[$]exclusive/)?(#|([^/+#]*|[+])(/([^/+#]*|[+]))*(/#)?)$') && !self.contains('\0')"
                    noLocal:
                      description: NoLocal keeps the client's own messages from it.
                      type: boolean
                    qos:
                      description: QoS is the highest quality of service of deliveries.
                      format: int32
                      maximum: 2
                      minimum: 0
                      type: integer
                    retainAsPublished:
                      description: RetainAsPublished keeps the retain flag of delivered messages.
                      type: boolean
                    retainHandling:
                      description: RetainHandling 0 sends retained messages, 1 those of a subscription that is new, 2 none.
                      format: int32
                      maximum: 2
                      minimum: 0
                      type: integer
                  required: [filter]
                  type: object
                  x-kubernetes-validations:
                  - message: noLocal is not for a shared subscription
                    rule: '!(has(self.noLocal) && self.noLocal && self.filter.startsWith(''$share/''))'
                maxItems: 64
                minItems: 1
                type: array
                x-kubernetes-list-map-keys:
                - filter
                x-kubernetes-list-type: map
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
              deletionPolicy:
                default: Delete
                description: DeletionPolicy is the action in the broker when this object is deleted.
                enum: [Retain, Delete]
                type: string
              driftPolicy:
                default: Correct
                description: 'DriftPolicy is the reaction to a change or deletion made directly in the broker: Correct reverts it, Report only sets the condition Drifted with the differences, Ignore does nothing.'
                enum: [Correct, Report, Ignore]
                type: string
              filter:
                description: 'Filter is an MQTT topic filter. AMQP routing keys are seen as topics: a.b is a/b.'
                maxLength: 1024
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: 'filter must be an MQTT topic filter: + is a whole level, # the whole last one, and NUL is invalid'
                  rule: "self.matches('^(#|([^/+#]*|[+])(/([^/+#]*|[+]))*(/#)?)$') && !self.contains('\0')"
              maxBytesPerSecond:
                description: MaxBytesPerSecond of each publishing connection.
                minimum: 1
                pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: must be whole bytes, written like 4096, 64Ki or 1Gi, at least 1
                  rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('1')))
              maxMessagesPerSecond:
                description: MaxMessagesPerSecond of each publishing connection.
                format: int64
                minimum: 1
                type: integer
              maxPayloadBytes:
                description: MaxPayloadBytes of a message; larger ones are refused.
                minimum: 1
                pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: must be whole bytes, written like 4096, 64Ki or 1Gi, at least 1
                  rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('1')))
              maxQoS:
                description: MaxQoS that a subscription is granted.
                format: int32
                maximum: 2
                minimum: 0
                type: integer
              messageExpirySeconds:
                description: MessageExpirySeconds is the longest time a message lives.
                minimum: 1
                pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at least 1s
                  rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''1s''))'
              name:
                description: Name of the policy in the broker; unset, that of the object.
                maxLength: 255
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: name must be at most 255 bytes of UTF-8 without NUL
                  rule: "size(bytes(self)) <= 255 && !self.contains('\0')"
              onExcess:
                description: 'OnExcess is the treatment of clients that exceed these two rates: slow-down, the default (the broker reads from them more slowly), drop (messages over the rate are dropped or refused), disconnect.'
                enum: [slow-down, drop, disconnect]
                type: string
              ownershipPolicy:
                default: Exclusive
                description: OwnershipPolicy is Exclusive when only this object may manage the resource in the broker. Several Shared objects with the same content manage it together; it is deleted with the last of them.
                enum: [Exclusive, Shared]
                type: string
              priority:
                description: 'Priority decides where several policies match: the highest wins, then the smaller name.'
                format: int32
                maximum: 2147483647
                minimum: -2147483648
                type: integer
              publishers:
                description: Publishers are the users that may publish; empty, all users with the permission.
                items:
                  maxLength: 255
                  minLength: 1
                  type: string
                maxItems: 256
                type: array
                x-kubernetes-list-type: set
              queues:
                description: Queues are limits of the queues whose names match a pattern, where a queue did not set its own.
                properties:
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
                  deliveryLimit:
                    description: DeliveryLimit is the number of redeliveries of a message; -1 is no limit.
                    format: int64
                    maximum: 4294967295
                    minimum: -1
                    type: integer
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
                  overflow:
                    description: Overflow is the treatment of messages when the queue is full.
                    enum: [drop-head, reject-publish, reject-publish-dlx]
                    type: string
                  pattern:
                    description: Pattern is a regular expression (RE2) over names of queues.
                    maxLength: 4096
                    minLength: 1
                    type: string
                    x-kubernetes-validations:
                    - message: pattern must be a regular expression in RE2 syntax
                      rule: '''''.matches(self) ? true : true'
                  scheduling:
                    description: Scheduling lets messages that name a later time wait in the queue, where they can be listed and cancelled.
                    type: boolean
                  singleActiveConsumer:
                    description: SingleActiveConsumer delivers to one consumer at a time.
                    type: boolean
                required: [pattern]
                type: object
                x-kubernetes-validations:
                - message: 'overflow needs maxLength or maxLengthBytes: without them the queue never overflows'
                  rule: '!has(self.overflow) || has(self.maxLength) || has(self.maxLengthBytes)'
                - message: 'lastValueKey and messageGroups exclude each other: only one message per key is queued'
                  rule: '!has(self.lastValueKey) || !has(self.messageGroups)'
                - message: 'exclusiveGroups excludes messageGroups, lastValueKey, maxPriority, singleActiveConsumer, forward and the overflow drop-head: a group has one consumer, one order and no gaps'
                  rule: '!has(self.exclusiveGroups) || !self.exclusiveGroups || !(has(self.messageGroups) || has(self.lastValueKey) || has(self.maxPriority) || has(self.singleActiveConsumer) && self.singleActiveConsumer || has(self.forward) || has(self.overflow) && self.overflow == ''drop-head'')'
              retainAllowed:
                description: RetainAllowed false drops the retain flag of published messages.
                type: boolean
              rewrite:
                description: Rewrite renames topics that match the filter, for MQTT clients, before permissions are checked.
                properties:
                  publish:
                    description: Publish renames the topics that clients publish to.
                    type: boolean
                  subscribe:
                    description: Subscribe renames the filters that clients subscribe with, if the policy's filter covers them.
                    type: boolean
                  to:
                    description: 'To is the new name. A level {1} is the match of the filter''s first +, {2} the second; {#} as the last level is the match of #. %u is the user''s name, %c the client id.'
                    maxLength: 1024
                    minLength: 1
                    type: string
                    x-kubernetes-validations:
                    - message: to must be a topic name that does not begin with $, whose placeholders {1} and so on are whole levels, and {#} the last one
                      rule: '!self.startsWith(''$'') && !self.replace(''{#}'', '''').contains(''#'') && !self.contains(''+'') && !self.contains(''{#}/'')'
                required: [to]
                type: object
                x-kubernetes-validations:
                - message: 'a rewrite must rename something: set publish or subscribe'
                  rule: has(self.publish) && self.publish || has(self.subscribe) && self.subscribe
              subscribers:
                description: Subscribers are the users that may subscribe, and for which autoSubscribe applies; empty, all users with the permission.
                items:
                  maxLength: 255
                  minLength: 1
                  type: string
                maxItems: 256
                type: array
                x-kubernetes-list-type: set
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
            - message: 'filter, queues or autoSubscribe must be set: the policy would cover nothing'
              rule: has(self.filter) || has(self.queues) || has(self.autoSubscribe)
            - message: publishers, subscribers, rewrite and the limits of messages need a filter to select the topics
              rule: has(self.filter) || !(has(self.publishers) || has(self.rewrite) || has(self.subscribers) && !has(self.autoSubscribe) || has(self.maxQoS) || has(self.retainAllowed) || has(self.messageExpirySeconds) || has(self.maxPayloadBytes) || has(self.maxMessagesPerSecond) || has(self.maxBytesPerSecond))
            - message: onExcess needs maxMessagesPerSecond or maxBytesPerSecond
              rule: '!has(self.onExcess) || has(self.maxMessagesPerSecond) || has(self.maxBytesPerSecond)'
          status:
            default:
              observedGeneration: -1
            description: TopicPolicyStatus is the observed state of a TopicPolicy.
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
    - jsonPath: .spec.filter
      name: Filter
      type: string
    - jsonPath: .spec.queues.pattern
      name: Queues
      type: string
    - jsonPath: .spec.priority
      name: Priority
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
        description: TopicPolicy restricts which users may publish and subscribe to topics and how much they may send, for MQTT topics and AMQP routing keys. It can also set limits of queues by name.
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
            description: TopicPolicySpec is the wanted state of a TopicPolicy.
            properties:
              adopt:
                description: Adopt takes over a resource that exists in the broker with another owner or other settings, and updates it. Settings that cannot change in place are reported in the condition Ready. A resource without an owner and with equal settings is taken over without this field.
                type: boolean
              autoSubscribe:
                description: AutoSubscribe are subscriptions that MQTT clients of the virtual host get when they connect, where permissions allow it.
                items:
                  description: AutoSubscription is a subscription that clients get when they connect.
                  properties:
                    filter:
                      description: Filter is an MQTT topic filter; $share/NAME/ and the like may begin it. %u is the user's name, %c the client id.
                      maxLength: 1024
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                      - message: 'filter must be an MQTT topic filter: + is a whole level, # the whole last one, and NUL is invalid'
                        rule: "self.startsWith('$queue/') || self.matches('^([$]share/[^/+#]+/|[$]exclusive/)?(#|([^/+#]*|[+])(/([^/+#]*|[+]))*(/#)?)$') && !self.contains('\0')"
                    noLocal:
                      description: NoLocal keeps the client's own messages from it.
                      type: boolean
                    qos:
                      description: QoS is the highest quality of service of deliveries.
                      format: int32
                      maximum: 2
                      minimum: 0
                      type: integer
                    retainAsPublished:
                      description: RetainAsPublished keeps the retain flag of delivered messages.
                      type: boolean
                    retainHandling:
                      description: RetainHandling 0 sends retained messages, 1 those of a subscription that is new, 2 none.
                      format: int32
                      maximum: 2
                      minimum: 0
                      type: integer
                  required: [filter]
                  type: object
                  x-kubernetes-validations:
                  - message: noLocal is not for a shared subscription
                    rule: '!(has(self.noLocal) && self.noLocal && self.filter.startsWith(''$share/''))'
                maxItems: 64
                minItems: 1
                type: array
                x-kubernetes-list-map-keys:
                - filter
                x-kubernetes-list-type: map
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
              deletionPolicy:
                default: Delete
                description: DeletionPolicy is the action in the broker when this object is deleted.
                enum: [Retain, Delete]
                type: string
              driftPolicy:
                default: Correct
                description: 'DriftPolicy is the reaction to a change or deletion made directly in the broker: Correct reverts it, Report only sets the condition Drifted with the differences, Ignore does nothing.'
                enum: [Correct, Report, Ignore]
                type: string
              filter:
                description: 'Filter is an MQTT topic filter. AMQP routing keys are seen as topics: a.b is a/b.'
                maxLength: 1024
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: 'filter must be an MQTT topic filter: + is a whole level, # the whole last one, and NUL is invalid'
                  rule: "self.matches('^(#|([^/+#]*|[+])(/([^/+#]*|[+]))*(/#)?)$') && !self.contains('\0')"
              maxBytesPerSecond:
                description: MaxBytesPerSecond of each publishing connection.
                minimum: 1
                pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: must be whole bytes, written like 4096, 64Ki or 1Gi, at least 1
                  rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('1')))
              maxMessagesPerSecond:
                description: MaxMessagesPerSecond of each publishing connection.
                format: int64
                minimum: 1
                type: integer
              maxPayloadBytes:
                description: MaxPayloadBytes of a message; larger ones are refused.
                minimum: 1
                pattern: ^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: must be whole bytes, written like 4096, 64Ki or 1Gi, at least 1
                  rule: type(self) == int || self.matches('^[0-9]+$|[ikMGT]$') && [quantity(self)].all(v, !v.isLessThan(quantity('1')))
              maxQoS:
                description: MaxQoS that a subscription is granted.
                format: int32
                maximum: 2
                minimum: 0
                type: integer
              messageExpirySeconds:
                description: MessageExpirySeconds is the longest time a message lives.
                minimum: 1
                pattern: ^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: must be whole seconds, written like 90, 90s, 1h30m or 7d, at least 1s
                  rule: 'type(self) == int || !self.matches(''[.]|ms'') && [self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(v, v >= duration(''1s''))'
              name:
                description: Name of the policy in the broker; unset, that of the object.
                maxLength: 255
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: name must be at most 255 bytes of UTF-8 without NUL
                  rule: "size(bytes(self)) <= 255 && !self.contains('\0')"
              onExcess:
                description: 'OnExcess is the treatment of clients that exceed these two rates: slow-down, the default (the broker reads from them more slowly), drop (messages over the rate are dropped or refused), disconnect.'
                enum: [slow-down, drop, disconnect]
                type: string
              ownershipPolicy:
                default: Exclusive
                description: OwnershipPolicy is Exclusive when only this object may manage the resource in the broker. Several Shared objects with the same content manage it together; it is deleted with the last of them.
                enum: [Exclusive, Shared]
                type: string
              priority:
                description: 'Priority decides where several policies match: the highest wins, then the smaller name.'
                format: int32
                maximum: 2147483647
                minimum: -2147483648
                type: integer
              publishers:
                description: Publishers are the users that may publish; empty, all users with the permission.
                items:
                  maxLength: 255
                  minLength: 1
                  type: string
                maxItems: 256
                type: array
                x-kubernetes-list-type: set
              queues:
                description: Queues are limits of the queues whose names match a pattern, where a queue did not set its own.
                properties:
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
                  deliveryLimit:
                    description: DeliveryLimit is the number of redeliveries of a message; -1 is no limit.
                    format: int64
                    maximum: 4294967295
                    minimum: -1
                    type: integer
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
                  overflow:
                    description: Overflow is the treatment of messages when the queue is full.
                    enum: [drop-head, reject-publish, reject-publish-dlx]
                    type: string
                  pattern:
                    description: Pattern is a regular expression (RE2) over names of queues.
                    maxLength: 4096
                    minLength: 1
                    type: string
                    x-kubernetes-validations:
                    - message: pattern must be a regular expression in RE2 syntax
                      rule: '''''.matches(self) ? true : true'
                  scheduling:
                    description: Scheduling lets messages that name a later time wait in the queue, where they can be listed and cancelled.
                    type: boolean
                  singleActiveConsumer:
                    description: SingleActiveConsumer delivers to one consumer at a time.
                    type: boolean
                required: [pattern]
                type: object
                x-kubernetes-validations:
                - message: 'overflow needs maxLength or maxLengthBytes: without them the queue never overflows'
                  rule: '!has(self.overflow) || has(self.maxLength) || has(self.maxLengthBytes)'
                - message: 'lastValueKey and messageGroups exclude each other: only one message per key is queued'
                  rule: '!has(self.lastValueKey) || !has(self.messageGroups)'
                - message: 'exclusiveGroups excludes messageGroups, lastValueKey, maxPriority, singleActiveConsumer, forward and the overflow drop-head: a group has one consumer, one order and no gaps'
                  rule: '!has(self.exclusiveGroups) || !self.exclusiveGroups || !(has(self.messageGroups) || has(self.lastValueKey) || has(self.maxPriority) || has(self.singleActiveConsumer) && self.singleActiveConsumer || has(self.forward) || has(self.overflow) && self.overflow == ''drop-head'')'
              retainAllowed:
                description: RetainAllowed false drops the retain flag of published messages.
                type: boolean
              rewrite:
                description: Rewrite renames topics that match the filter, for MQTT clients, before permissions are checked.
                properties:
                  publish:
                    description: Publish renames the topics that clients publish to.
                    type: boolean
                  subscribe:
                    description: Subscribe renames the filters that clients subscribe with, if the policy's filter covers them.
                    type: boolean
                  to:
                    description: 'To is the new name. A level {1} is the match of the filter''s first +, {2} the second; {#} as the last level is the match of #. %u is the user''s name, %c the client id.'
                    maxLength: 1024
                    minLength: 1
                    type: string
                    x-kubernetes-validations:
                    - message: to must be a topic name that does not begin with $, whose placeholders {1} and so on are whole levels, and {#} the last one
                      rule: '!self.startsWith(''$'') && !self.replace(''{#}'', '''').contains(''#'') && !self.contains(''+'') && !self.contains(''{#}/'')'
                required: [to]
                type: object
                x-kubernetes-validations:
                - message: 'a rewrite must rename something: set publish or subscribe'
                  rule: has(self.publish) && self.publish || has(self.subscribe) && self.subscribe
              subscribers:
                description: Subscribers are the users that may subscribe, and for which autoSubscribe applies; empty, all users with the permission.
                items:
                  maxLength: 255
                  minLength: 1
                  type: string
                maxItems: 256
                type: array
                x-kubernetes-list-type: set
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
            - message: 'filter, queues or autoSubscribe must be set: the policy would cover nothing'
              rule: has(self.filter) || has(self.queues) || has(self.autoSubscribe)
            - message: publishers, subscribers, rewrite and the limits of messages need a filter to select the topics
              rule: has(self.filter) || !(has(self.publishers) || has(self.rewrite) || has(self.subscribers) && !has(self.autoSubscribe) || has(self.maxQoS) || has(self.retainAllowed) || has(self.messageExpirySeconds) || has(self.maxPayloadBytes) || has(self.maxMessagesPerSecond) || has(self.maxBytesPerSecond))
            - message: onExcess needs maxMessagesPerSecond or maxBytesPerSecond
              rule: '!has(self.onExcess) || has(self.maxMessagesPerSecond) || has(self.maxBytesPerSecond)'
          status:
            default:
              observedGeneration: -1
            description: TopicPolicyStatus is the observed state of a TopicPolicy.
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
    selectableFields:
    - jsonPath: .spec.brokerRef.name
    - jsonPath: .spec.vhost
    served: true
    storage: false
    subresources:
      status: {}
