---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: devicepolicies.messaging.turnstone.dev
spec:
  group: messaging.turnstone.dev
  names:
    categories:
    - turnstone
    kind: DevicePolicy
    listKind: DevicePolicyList
    plural: devicepolicies
    shortNames:
    - dpol
    singular: devicepolicy
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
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
        description: DevicePolicy allows or denies actions of devices. Credentials and groups refer to it.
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
            description: DevicePolicySpec is the wanted state of a DevicePolicy.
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
              deletionPolicy:
                default: Delete
                description: DeletionPolicy is the action in the broker when this object is deleted. After Delete, the devices that have the policy cannot log in. DeleteIfUnused waits until no credential and no group has it.
                enum: [Retain, Delete, DeleteIfUnused]
                type: string
              document:
                description: Document is the JSON of a policy of AWS IoT, for a fleet with the dialect aws-iot.
                maxLength: 10240
                minLength: 1
                type: string
              driftPolicy:
                default: Correct
                description: 'DriftPolicy is the reaction to a change or deletion made directly in the broker: Correct reverts it, Report only sets the condition Drifted with the differences, Ignore does nothing.'
                enum: [Correct, Report, Ignore]
                type: string
              name:
                description: Name in the registry of devices; defaults to metadata.name.
                maxLength: 128
                pattern: ^[a-zA-Z0-9:_.@=,-]+$
                type: string
              ownershipPolicy:
                default: Exclusive
                description: OwnershipPolicy is Exclusive when only this object may manage the resource in the broker. Several Shared objects with the same content manage it together; it is deleted with the last of them.
                enum: [Exclusive, Shared]
                type: string
              statements:
                description: Statements allow and deny actions. A statement that denies wins, and whatever no statement allows is refused.
                items:
                  description: DeviceStatement allows or denies actions, if all its conditions hold.
                  properties:
                    actions:
                      description: Actions are what a device does with the resources.
                      items:
                        enum: [connect, publish, retain, subscribe, receive, get-document, update-document, delete-document, list-documents, list-jobs, get-job, start-job, update-job]
                        maxLength: 32
                        type: string
                      maxItems: 13
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: atomic
                    conditions:
                      description: Conditions must all hold for the statement to apply.
                      items:
                        description: DeviceCondition compares a variable with some values.
                        properties:
                          ifAbsent:
                            description: IfAbsent has the condition hold for a variable without a value.
                            type: boolean
                          not:
                            description: Not has the condition hold if no value matches.
                            type: boolean
                          operator:
                            description: Operator is the way to compare.
                            enum: [equals, equals-ignore-case, like, in-network, exists]
                            maxLength: 32
                            type: string
                          values:
                            description: Values are compared with the variable, and one must match. The operator exists takes none.
                            items:
                              maxLength: 1024
                              type: string
                            maxItems: 100
                            type: array
                            x-kubernetes-list-type: atomic
                          variable:
                            description: Variable is a name such as address or device.attributes.site.
                            maxLength: 256
                            minLength: 1
                            type: string
                        required: [operator, variable]
                        type: object
                      maxItems: 16
                      type: array
                      x-kubernetes-list-type: atomic
                    deny:
                      description: Deny forbids the actions instead of allowing them.
                      type: boolean
                    resources:
                      description: 'Resources are client ids, topics or names of devices. In them * stands for any text, ? for one character, and ${NAME} for the value of a variable such as device. The wildcards of MQTT, + and #, are plain characters.'
                      items:
                        maxLength: 1024
                        type: string
                      maxItems: 100
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: atomic
                  required: [actions, resources]
                  type: object
                maxItems: 100
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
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
            - message: a policy needs exactly one of statements and document
              rule: has(self.statements) != has(self.document)
          status:
            default:
              observedGeneration: -1
            description: DevicePolicyStatus is the observed state of a DevicePolicy.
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
        description: DevicePolicy allows or denies actions of devices. Credentials and groups refer to it.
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
            description: DevicePolicySpec is the wanted state of a DevicePolicy.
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
              deletionPolicy:
                default: Delete
                description: DeletionPolicy is the action in the broker when this object is deleted. After Delete, the devices that have the policy cannot log in. DeleteIfUnused waits until no credential and no group has it.
                enum: [Retain, Delete, DeleteIfUnused]
                type: string
              document:
                description: Document is the JSON of a policy of AWS IoT, for a fleet with the dialect aws-iot.
                maxLength: 10240
                minLength: 1
                type: string
              driftPolicy:
                default: Correct
                description: 'DriftPolicy is the reaction to a change or deletion made directly in the broker: Correct reverts it, Report only sets the condition Drifted with the differences, Ignore does nothing.'
                enum: [Correct, Report, Ignore]
                type: string
              name:
                description: Name in the registry of devices; defaults to metadata.name.
                maxLength: 128
                pattern: ^[a-zA-Z0-9:_.@=,-]+$
                type: string
              ownershipPolicy:
                default: Exclusive
                description: OwnershipPolicy is Exclusive when only this object may manage the resource in the broker. Several Shared objects with the same content manage it together; it is deleted with the last of them.
                enum: [Exclusive, Shared]
                type: string
              statements:
                description: Statements allow and deny actions. A statement that denies wins, and whatever no statement allows is refused.
                items:
                  description: DeviceStatement allows or denies actions, if all its conditions hold.
                  properties:
                    actions:
                      description: Actions are what a device does with the resources.
                      items:
                        enum: [connect, publish, retain, subscribe, receive, get-document, update-document, delete-document, list-documents, list-jobs, get-job, start-job, update-job]
                        maxLength: 32
                        type: string
                      maxItems: 13
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: atomic
                    conditions:
                      description: Conditions must all hold for the statement to apply.
                      items:
                        description: DeviceCondition compares a variable with some values.
                        properties:
                          ifAbsent:
                            description: IfAbsent has the condition hold for a variable without a value.
                            type: boolean
                          not:
                            description: Not has the condition hold if no value matches.
                            type: boolean
                          operator:
                            description: Operator is the way to compare.
                            enum: [equals, equals-ignore-case, like, in-network, exists]
                            maxLength: 32
                            type: string
                          values:
                            description: Values are compared with the variable, and one must match. The operator exists takes none.
                            items:
                              maxLength: 1024
                              type: string
                            maxItems: 100
                            type: array
                            x-kubernetes-list-type: atomic
                          variable:
                            description: Variable is a name such as address or device.attributes.site.
                            maxLength: 256
                            minLength: 1
                            type: string
                        required: [operator, variable]
                        type: object
                      maxItems: 16
                      type: array
                      x-kubernetes-list-type: atomic
                    deny:
                      description: Deny forbids the actions instead of allowing them.
                      type: boolean
                    resources:
                      description: 'Resources are client ids, topics or names of devices. In them * stands for any text, ? for one character, and ${NAME} for the value of a variable such as device. The wildcards of MQTT, + and #, are plain characters.'
                      items:
                        maxLength: 1024
                        type: string
                      maxItems: 100
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: atomic
                  required: [actions, resources]
                  type: object
                maxItems: 100
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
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
            - message: a policy needs exactly one of statements and document
              rule: has(self.statements) != has(self.document)
          status:
            default:
              observedGeneration: -1
            description: DevicePolicyStatus is the observed state of a DevicePolicy.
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
