---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  labels:
    servicebinding.io/provisioned-service: "true"
  name: users.messaging.turnstone.dev
spec:
  group: messaging.turnstone.dev
  names:
    categories:
    - turnstone
    kind: User
    listKind: UserList
    plural: users
    shortNames:
    - tuser
    singular: user
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .status.username
      name: Username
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
        description: User is an account of the broker, with its password, limits and tags.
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
            description: UserSpec is the wanted state of a User.
            properties:
              accessKey:
                description: AccessKey generates a shared access key for clients of Azure Service Bus and AWS IoT Core. The binding then has sharedAccessKey, and connectionString or variables such as AWS_ACCESS_KEY_ID. A MessageBroker needs spec.serviceBus or spec.fleets for it.
                properties:
                  revision:
                    description: 'Revision of the key: another number generates a new key. The previous key stays valid until the revision after that.'
                    format: int32
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                type: object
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
              clientIDs:
                description: 'ClientIDs are patterns of the MQTT client ids that the user may have: * is any text, %u the user''s name in the broker. Without patterns, any client id is allowed.'
                items:
                  maxLength: 1024
                  minLength: 1
                  type: string
                  x-kubernetes-validations:
                  - message: a pattern must be at most 1024 bytes of UTF-8 without NUL
                    rule: "size(bytes(self)) <= 1024 && !self.contains('\0')"
                maxItems: 64
                type: array
                x-kubernetes-list-type: set
              deletionPolicy:
                default: Delete
                description: 'DeletionPolicy is the action in the broker when this object is deleted: DeleteIfUnused waits until the user has no connections.'
                enum: [Retain, Delete, DeleteIfUnused]
                type: string
              description:
                description: Description of the user, for people.
                maxLength: 1024
                type: string
                x-kubernetes-validations:
                - message: description must be at most 1024 bytes of UTF-8
                  rule: size(bytes(self)) <= 1024
              disabled:
                description: Disabled refuses the user's logins and ends its connections. Its MQTT sessions stay.
                type: boolean
              displayName:
                description: DisplayName is a name for people to read.
                maxLength: 1024
                type: string
                x-kubernetes-validations:
                - message: displayName must be at most 1024 bytes of UTF-8
                  rule: size(bytes(self)) <= 1024
              driftPolicy:
                default: Correct
                description: 'DriftPolicy is the reaction to a change or deletion made directly in the broker: Correct reverts it, Report only sets the condition Drifted with the differences, Ignore does nothing.'
                enum: [Correct, Report, Ignore]
                type: string
              limits:
                description: Limits of the user's connections and of their traffic.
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
                  maxConnections:
                    description: MaxConnections that may be open at a time; 0 is no limit.
                    format: int32
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                  noConnections:
                    description: NoConnections refuses all connections of the user.
                    type: boolean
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
              name:
                description: Name of the user in the broker; unset, that of the object.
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
              passwordHashSecretRef:
                description: PasswordHashSecretRef names the Secret with a hash of the password, in the form $argon2id$v=19$m=…,t=…,p=…$salt$hash or one of RabbitMQ's behind $rabbit-sha256$ or $rabbit-sha512$. SCRAM is not for such a user, and its binding has no password.
                properties:
                  key:
                    default: passwordHash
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
              passwordRevision:
                description: 'PasswordRevision of a generated password: another number generates a new password.'
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
              passwordSecretRef:
                description: PasswordSecretRef names the Secret with the password. Unset, a password is generated and stored in the user's own Secret. A changed password takes effect without a restart.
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
              rotationOverlap:
                default: 1h
                description: RotationOverlap is how long the previous password remains valid after a change.
                pattern: ^([0-9]{1,5}d)?[^d]*$
                type: string
                x-kubernetes-validations:
                - message: rotationOverlap must be between 0s and 720h, written like 90s, 1h30m or 7d
                  rule: '[self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(d, d >= duration(''0s'') && d <= duration(''720h''))'
              secret:
                description: Secret describes the Secret with which applications connect as the user.
                properties:
                  endpoint:
                    description: Endpoint is Internal for the broker's Service in the cluster, or External for its load balancer; unset, Internal.
                    enum: [Internal, External]
                    type: string
                  keys:
                    additionalProperties:
                      type: string
                    description: Keys are further keys, such as names of environment variables, each with the key whose value it gets.
                    maxProperties: 64
                    type: object
                  metadata:
                    description: Metadata has further labels and annotations of the Secret.
                    properties:
                      annotations:
                        additionalProperties:
                          type: string
                        description: Annotations of the Secret.
                        maxProperties: 64
                        type: object
                      labels:
                        additionalProperties:
                          type: string
                        description: Labels of the Secret.
                        maxProperties: 64
                        type: object
                    type: object
                  name:
                    description: Name of the Secret; unset, NAME-user-credentials. After a change the new Secret has the same password, and the former Secret is no longer updated.
                    maxLength: 253
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                    type: string
                  vhost:
                    description: VHost is the virtual host to which the URLs lead; unset, the only one in which the user has a Permission, or else "/".
                    maxLength: 255
                    minLength: 1
                    type: string
                type: object
              serviceAccountName:
                description: ServiceAccountName names a service account of this namespace, whose pods log in as the user with their tokens. The user has no password, and its name in the broker is system:serviceaccount:NAMESPACE:NAME.
                maxLength: 169
                pattern: ^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$
                type: string
              tags:
                description: 'Tags: administrator grants write access to the admin API, monitoring read access. In the virtual hosts where the user has a permission, management grants read access, and policymaker also write access to policies. Other tags are stored, and grant nothing.'
                items:
                  maxLength: 255
                  minLength: 1
                  type: string
                maxItems: 32
                type: array
                x-kubernetes-list-type: set
            required: [brokerRef]
            type: object
            x-kubernetes-validations:
            - message: 'brokerRef cannot be changed: delete and recreate the object'
              rule: self.brokerRef == oldSelf.brokerRef
            - message: 'name cannot be changed: delete and recreate the object'
              rule: '(has(self.name) ? [self.name] : []) == (has(oldSelf.name) ? [oldSelf.name] : [])'
            - message: 'passwordSecretRef and passwordHashSecretRef exclude each other: a user has one password'
              rule: '!(has(self.passwordSecretRef) && has(self.passwordHashSecretRef))'
            - message: 'passwordRevision is for generated passwords: change the Secret instead'
              rule: '!has(self.passwordRevision) || self.passwordRevision == 0 || !(has(self.passwordSecretRef) || has(self.passwordHashSecretRef))'
            - message: 'a Shared user needs passwordSecretRef: a generated password cannot be shared'
              rule: '!has(self.ownershipPolicy) || self.ownershipPolicy != ''Shared'' || has(self.passwordSecretRef) || has(self.passwordHashSecretRef) || has(self.serviceAccountName)'
            - message: 'serviceAccountName cannot be changed: delete and recreate the object'
              rule: '(has(self.serviceAccountName) ? [self.serviceAccountName] : []) == (has(oldSelf.serviceAccountName) ? [oldSelf.serviceAccountName] : [])'
            - message: 'a service account has its own name and no password: remove name and the fields of passwords'
              rule: '!has(self.serviceAccountName) || !(has(self.name) || has(self.passwordSecretRef) || has(self.passwordHashSecretRef) || has(self.passwordRevision))'
            - message: 'a Shared user cannot have accessKey: a generated key cannot be shared'
              rule: '!has(self.accessKey) || !has(self.ownershipPolicy) || self.ownershipPolicy != ''Shared'''
          status:
            default:
              observedGeneration: -1
            description: UserStatus is the observed state of a User.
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
              binding:
                description: Binding names the Secret with the user's connection details, per the Service Binding specification. It tracks the password, the endpoints and the CA.
                properties:
                  name:
                    description: Name of the object.
                    maxLength: 253
                    minLength: 1
                    type: string
                required: [name]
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
              passwordVersion:
                description: PasswordVersion identifies the Secret content last applied.
                type: string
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
              username:
                description: Username in the broker.
                type: string
            type: object
        required: [spec]
        type: object
    selectableFields:
    - jsonPath: .spec.brokerRef.name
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
    - jsonPath: .status.username
      name: Username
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
        description: User is an account of the broker, with its password, limits and tags.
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
            description: UserSpec is the wanted state of a User.
            properties:
              accessKey:
                description: AccessKey generates a shared access key for clients of Azure Service Bus and AWS IoT Core. The binding then has sharedAccessKey, and connectionString or variables such as AWS_ACCESS_KEY_ID. A MessageBroker needs spec.serviceBus or spec.fleets for it.
                properties:
                  revision:
                    description: 'Revision of the key: another number generates a new key. The previous key stays valid until the revision after that.'
                    format: int32
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                type: object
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
              clientIDs:
                description: 'ClientIDs are patterns of the MQTT client ids that the user may have: * is any text, %u the user''s name in the broker. Without patterns, any client id is allowed.'
                items:
                  maxLength: 1024
                  minLength: 1
                  type: string
                  x-kubernetes-validations:
                  - message: a pattern must be at most 1024 bytes of UTF-8 without NUL
                    rule: "size(bytes(self)) <= 1024 && !self.contains('\0')"
                maxItems: 64
                type: array
                x-kubernetes-list-type: set
              deletionPolicy:
                default: Delete
                description: 'DeletionPolicy is the action in the broker when this object is deleted: DeleteIfUnused waits until the user has no connections.'
                enum: [Retain, Delete, DeleteIfUnused]
                type: string
              description:
                description: Description of the user, for people.
                maxLength: 1024
                type: string
                x-kubernetes-validations:
                - message: description must be at most 1024 bytes of UTF-8
                  rule: size(bytes(self)) <= 1024
              disabled:
                description: Disabled refuses the user's logins and ends its connections. Its MQTT sessions stay.
                type: boolean
              displayName:
                description: DisplayName is a name for people to read.
                maxLength: 1024
                type: string
                x-kubernetes-validations:
                - message: displayName must be at most 1024 bytes of UTF-8
                  rule: size(bytes(self)) <= 1024
              driftPolicy:
                default: Correct
                description: 'DriftPolicy is the reaction to a change or deletion made directly in the broker: Correct reverts it, Report only sets the condition Drifted with the differences, Ignore does nothing.'
                enum: [Correct, Report, Ignore]
                type: string
              limits:
                description: Limits of the user's connections and of their traffic.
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
                  maxConnections:
                    description: MaxConnections that may be open at a time; 0 is no limit.
                    format: int32
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                  noConnections:
                    description: NoConnections refuses all connections of the user.
                    type: boolean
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
              name:
                description: Name of the user in the broker; unset, that of the object.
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
              passwordHashSecretRef:
                description: PasswordHashSecretRef names the Secret with a hash of the password, in the form $argon2id$v=19$m=…,t=…,p=…$salt$hash or one of RabbitMQ's behind $rabbit-sha256$ or $rabbit-sha512$. SCRAM is not for such a user, and its binding has no password.
                properties:
                  key:
                    default: passwordHash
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
              passwordRevision:
                description: 'PasswordRevision of a generated password: another number generates a new password.'
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
              passwordSecretRef:
                description: PasswordSecretRef names the Secret with the password. Unset, a password is generated and stored in the user's own Secret. A changed password takes effect without a restart.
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
              rotationOverlap:
                default: 1h
                description: RotationOverlap is how long the previous password remains valid after a change.
                pattern: ^([0-9]{1,5}d)?[^d]*$
                type: string
                x-kubernetes-validations:
                - message: rotationOverlap must be between 0s and 720h, written like 90s, 1h30m or 7d
                  rule: '[self.contains(''d'') ? duration(''0s'' + self.substring(self.indexOf(''d'') + 1)) + (timestamp(int(self.split(''d'')[0]) * 86400) - timestamp(0)) : duration(self)].all(d, d >= duration(''0s'') && d <= duration(''720h''))'
              secret:
                description: Secret describes the Secret with which applications connect as the user.
                properties:
                  endpoint:
                    description: Endpoint is Internal for the broker's Service in the cluster, or External for its load balancer; unset, Internal.
                    enum: [Internal, External]
                    type: string
                  keys:
                    additionalProperties:
                      type: string
                    description: Keys are further keys, such as names of environment variables, each with the key whose value it gets.
                    maxProperties: 64
                    type: object
                  metadata:
                    description: Metadata has further labels and annotations of the Secret.
                    properties:
                      annotations:
                        additionalProperties:
                          type: string
                        description: Annotations of the Secret.
                        maxProperties: 64
                        type: object
                      labels:
                        additionalProperties:
                          type: string
                        description: Labels of the Secret.
                        maxProperties: 64
                        type: object
                    type: object
                  name:
                    description: Name of the Secret; unset, NAME-user-credentials. After a change the new Secret has the same password, and the former Secret is no longer updated.
                    maxLength: 253
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                    type: string
                  vhost:
                    description: VHost is the virtual host to which the URLs lead; unset, the only one in which the user has a Permission, or else "/".
                    maxLength: 255
                    minLength: 1
                    type: string
                type: object
              serviceAccountName:
                description: ServiceAccountName names a service account of this namespace, whose pods log in as the user with their tokens. The user has no password, and its name in the broker is system:serviceaccount:NAMESPACE:NAME.
                maxLength: 169
                pattern: ^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$
                type: string
              tags:
                description: 'Tags: administrator grants write access to the admin API, monitoring read access. In the virtual hosts where the user has a permission, management grants read access, and policymaker also write access to policies. Other tags are stored, and grant nothing.'
                items:
                  maxLength: 255
                  minLength: 1
                  type: string
                maxItems: 32
                type: array
                x-kubernetes-list-type: set
            required: [brokerRef]
            type: object
            x-kubernetes-validations:
            - message: 'brokerRef cannot be changed: delete and recreate the object'
              rule: self.brokerRef == oldSelf.brokerRef
            - message: 'name cannot be changed: delete and recreate the object'
              rule: '(has(self.name) ? [self.name] : []) == (has(oldSelf.name) ? [oldSelf.name] : [])'
            - message: 'passwordSecretRef and passwordHashSecretRef exclude each other: a user has one password'
              rule: '!(has(self.passwordSecretRef) && has(self.passwordHashSecretRef))'
            - message: 'passwordRevision is for generated passwords: change the Secret instead'
              rule: '!has(self.passwordRevision) || self.passwordRevision == 0 || !(has(self.passwordSecretRef) || has(self.passwordHashSecretRef))'
            - message: 'a Shared user needs passwordSecretRef: a generated password cannot be shared'
              rule: '!has(self.ownershipPolicy) || self.ownershipPolicy != ''Shared'' || has(self.passwordSecretRef) || has(self.passwordHashSecretRef) || has(self.serviceAccountName)'
            - message: 'serviceAccountName cannot be changed: delete and recreate the object'
              rule: '(has(self.serviceAccountName) ? [self.serviceAccountName] : []) == (has(oldSelf.serviceAccountName) ? [oldSelf.serviceAccountName] : [])'
            - message: 'a service account has its own name and no password: remove name and the fields of passwords'
              rule: '!has(self.serviceAccountName) || !(has(self.name) || has(self.passwordSecretRef) || has(self.passwordHashSecretRef) || has(self.passwordRevision))'
            - message: 'a Shared user cannot have accessKey: a generated key cannot be shared'
              rule: '!has(self.accessKey) || !has(self.ownershipPolicy) || self.ownershipPolicy != ''Shared'''
          status:
            default:
              observedGeneration: -1
            description: UserStatus is the observed state of a User.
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
              binding:
                description: Binding names the Secret with the user's connection details, per the Service Binding specification. It tracks the password, the endpoints and the CA.
                properties:
                  name:
                    description: Name of the object.
                    maxLength: 253
                    minLength: 1
                    type: string
                required: [name]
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
              passwordVersion:
                description: PasswordVersion identifies the Secret content last applied.
                type: string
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
              username:
                description: Username in the broker.
                type: string
            type: object
        required: [spec]
        type: object
    selectableFields:
    - jsonPath: .spec.brokerRef.name
    served: true
    storage: false
    subresources:
      status: {}
