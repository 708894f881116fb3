---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: permissions.messaging.turnstone.dev
spec:
  group: messaging.turnstone.dev
  names:
    categories:
    - turnstone
    kind: Permission
    listKind: PermissionList
    plural: permissions
    shortNames:
    - perm
    singular: permission
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .spec.user
      name: User
      type: string
    - jsonPath: .spec.userRef.name
      name: UserRef
      type: string
    - jsonPath: .spec.vhost
      name: VHost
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
        description: Permission grants a user access to exchanges, queues and topics of a virtual host.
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
            description: PermissionSpec is the wanted state of a Permission.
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
              configure:
                description: Configure is a regular expression (RE2) over the names that the user may declare and delete; empty is none.
                maxLength: 4096
                type: string
                x-kubernetes-validations:
                - message: configure must be a regular expression in RE2 syntax
                  rule: '''''.matches(self) ? true : true'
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
              ownershipPolicy:
                default: Exclusive
                description: OwnershipPolicy is Exclusive when only this object may manage the resource in the broker. Several Shared objects with the same content manage it together; it is deleted with the last of them.
                enum: [Exclusive, Shared]
                type: string
              read:
                description: Read matches the names that the user may consume from.
                maxLength: 4096
                type: string
                x-kubernetes-validations:
                - message: read must be a regular expression in RE2 syntax
                  rule: '''''.matches(self) ? true : true'
              roles:
                description: Roles are roles that the user has beside the roles whose patterns match its name. In the virtual host "/", a restricted namespace may set them only if it may have administrators.
                items:
                  description: RoleAssignment names a role in the same virtual host. It has no effect while there is no such role.
                  properties:
                    name:
                      description: Name of the role in the broker.
                      maxLength: 255
                      minLength: 1
                      type: string
                    priority:
                      description: 'Priority orders assigned roles whose own priorities are equal: the highest comes first, then the smaller name.'
                      format: int64
                      type: integer
                  required: [name]
                  type: object
                maxItems: 1000
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              topicPermissions:
                description: TopicPermissions restrict single topic exchanges beside that, as those of RabbitMQ do.
                items:
                  description: TopicPermission restricts the routing keys of one topic exchange by regular expressions (RE2), in which {username}, {vhost} and {client_id} stand for names. An empty one matches an empty key alone.
                  properties:
                    exchange:
                      description: Exchange is the name of the topic exchange.
                      maxLength: 255
                      minLength: 1
                      type: string
                    read:
                      description: Read matches the keys of bindings and subscriptions, whose wildcards it sees as text.
                      maxLength: 4096
                      type: string
                    write:
                      description: Write matches the keys that the user may publish with.
                      maxLength: 4096
                      type: string
                  required: [exchange]
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys:
                - exchange
                x-kubernetes-list-type: map
              topics:
                description: Topics restrict publishing and subscribing by topic. None means that the expressions alone decide; otherwise a topic needs a rule that allows it.
                items:
                  description: TopicRule allows topics.
                  properties:
                    filter:
                      description: Filter is an MQTT topic filter; %u stands for the user's name and %c for the MQTT client id. A client id with a slash matches no filter with %c.
                      maxLength: 1024
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                      - message: 'filter must be an MQTT topic filter: + is a whole level, # the whole last one, and NUL is invalid'
                        rule: "self.matches('^(#|([^/+#]*|[+])(/([^/+#]*|[+]))*(/#)?)$') && !self.contains('\0')"
                    publish:
                      description: Publish allows publishing to the topics.
                      type: boolean
                    subscribe:
                      description: Subscribe allows subscribing to the topics.
                      type: boolean
                  required: [filter]
                  type: object
                  x-kubernetes-validations:
                  - message: 'a topic rule must allow something: set publish or subscribe'
                    rule: (has(self.publish) && self.publish) || (has(self.subscribe) && self.subscribe)
                maxItems: 256
                type: array
                x-kubernetes-list-type: atomic
              user:
                description: User is a user's name in the broker.
                maxLength: 255
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: user must be at most 255 bytes of UTF-8 without NUL
                  rule: "size(bytes(self)) <= 255 && !self.contains('\0')"
              userRef:
                description: UserRef names a User in the namespace.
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
              write:
                description: Write matches the names that the user may publish to.
                maxLength: 4096
                type: string
                x-kubernetes-validations:
                - message: write must be a regular expression in RE2 syntax
                  rule: '''''.matches(self) ? true : true'
            required: [brokerRef]
            type: object
            x-kubernetes-validations:
            - message: 'brokerRef cannot be changed: delete and recreate the object'
              rule: self.brokerRef == oldSelf.brokerRef
            - message: 'vhost cannot be changed: delete and recreate the object'
              rule: self.vhost == oldSelf.vhost
            - message: 'user cannot be changed: delete and recreate the object'
              rule: '(has(self.user) ? [self.user] : []) == (has(oldSelf.user) ? [oldSelf.user] : [])'
            - message: 'userRef cannot be changed: delete and recreate the object'
              rule: '(has(self.userRef) ? [self.userRef] : []) == (has(oldSelf.userRef) ? [oldSelf.userRef] : [])'
            - message: exactly one of user and userRef must be set
              rule: has(self.user) != has(self.userRef)
          status:
            default:
              observedGeneration: -1
            description: PermissionStatus is the observed state of a Permission.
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
    - jsonPath: .spec.user
      name: User
      type: string
    - jsonPath: .spec.userRef.name
      name: UserRef
      type: string
    - jsonPath: .spec.vhost
      name: VHost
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
        description: Permission grants a user access to exchanges, queues and topics of a virtual host.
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
            description: PermissionSpec is the wanted state of a Permission.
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
              configure:
                description: Configure is a regular expression (RE2) over the names that the user may declare and delete; empty is none.
                maxLength: 4096
                type: string
                x-kubernetes-validations:
                - message: configure must be a regular expression in RE2 syntax
                  rule: '''''.matches(self) ? true : true'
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
              ownershipPolicy:
                default: Exclusive
                description: OwnershipPolicy is Exclusive when only this object may manage the resource in the broker. Several Shared objects with the same content manage it together; it is deleted with the last of them.
                enum: [Exclusive, Shared]
                type: string
              read:
                description: Read matches the names that the user may consume from.
                maxLength: 4096
                type: string
                x-kubernetes-validations:
                - message: read must be a regular expression in RE2 syntax
                  rule: '''''.matches(self) ? true : true'
              roles:
                description: Roles are roles that the user has beside the roles whose patterns match its name. In the virtual host "/", a restricted namespace may set them only if it may have administrators.
                items:
                  description: RoleAssignment names a role in the same virtual host. It has no effect while there is no such role.
                  properties:
                    name:
                      description: Name of the role in the broker.
                      maxLength: 255
                      minLength: 1
                      type: string
                    priority:
                      description: 'Priority orders assigned roles whose own priorities are equal: the highest comes first, then the smaller name.'
                      format: int64
                      type: integer
                  required: [name]
                  type: object
                maxItems: 1000
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              topicPermissions:
                description: TopicPermissions restrict single topic exchanges beside that, as those of RabbitMQ do.
                items:
                  description: TopicPermission restricts the routing keys of one topic exchange by regular expressions (RE2), in which {username}, {vhost} and {client_id} stand for names. An empty one matches an empty key alone.
                  properties:
                    exchange:
                      description: Exchange is the name of the topic exchange.
                      maxLength: 255
                      minLength: 1
                      type: string
                    read:
                      description: Read matches the keys of bindings and subscriptions, whose wildcards it sees as text.
                      maxLength: 4096
                      type: string
                    write:
                      description: Write matches the keys that the user may publish with.
                      maxLength: 4096
                      type: string
                  required: [exchange]
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys:
                - exchange
                x-kubernetes-list-type: map
              topics:
                description: Topics restrict publishing and subscribing by topic. None means that the expressions alone decide; otherwise a topic needs a rule that allows it.
                items:
                  description: TopicRule allows topics.
                  properties:
                    filter:
                      description: Filter is an MQTT topic filter; %u stands for the user's name and %c for the MQTT client id. A client id with a slash matches no filter with %c.
                      maxLength: 1024
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                      - message: 'filter must be an MQTT topic filter: + is a whole level, # the whole last one, and NUL is invalid'
                        rule: "self.matches('^(#|([^/+#]*|[+])(/([^/+#]*|[+]))*(/#)?)$') && !self.contains('\0')"
                    publish:
                      description: Publish allows publishing to the topics.
                      type: boolean
                    subscribe:
                      description: Subscribe allows subscribing to the topics.
                      type: boolean
                  required: [filter]
                  type: object
                  x-kubernetes-validations:
                  - message: 'a topic rule must allow something: set publish or subscribe'
                    rule: (has(self.publish) && self.publish) || (has(self.subscribe) && self.subscribe)
                maxItems: 256
                type: array
                x-kubernetes-list-type: atomic
              user:
                description: User is a user's name in the broker.
                maxLength: 255
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: user must be at most 255 bytes of UTF-8 without NUL
                  rule: "size(bytes(self)) <= 255 && !self.contains('\0')"
              userRef:
                description: UserRef names a User in the namespace.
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
              write:
                description: Write matches the names that the user may publish to.
                maxLength: 4096
                type: string
                x-kubernetes-validations:
                - message: write must be a regular expression in RE2 syntax
                  rule: '''''.matches(self) ? true : true'
            required: [brokerRef]
            type: object
            x-kubernetes-validations:
            - message: 'brokerRef cannot be changed: delete and recreate the object'
              rule: self.brokerRef == oldSelf.brokerRef
            - message: 'vhost cannot be changed: delete and recreate the object'
              rule: self.vhost == oldSelf.vhost
            - message: 'user cannot be changed: delete and recreate the object'
              rule: '(has(self.user) ? [self.user] : []) == (has(oldSelf.user) ? [oldSelf.user] : [])'
            - message: 'userRef cannot be changed: delete and recreate the object'
              rule: '(has(self.userRef) ? [self.userRef] : []) == (has(oldSelf.userRef) ? [oldSelf.userRef] : [])'
            - message: exactly one of user and userRef must be set
              rule: has(self.user) != has(self.userRef)
          status:
            default:
              observedGeneration: -1
            description: PermissionStatus is the observed state of a Permission.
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
