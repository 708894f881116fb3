---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: backups.messaging.turnstone.dev
spec:
  group: messaging.turnstone.dev
  names:
    categories:
    - turnstone
    kind: Backup
    listKind: BackupList
    plural: backups
    shortNames:
    - tbackup
    singular: backup
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.brokerRef.name
      name: Broker
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .status.conditions[?(@.type=="Verified")].status
      name: Verified
      type: string
    - jsonPath: .status.bytes
      name: Bytes
      type: integer
    - jsonPath: .status.time
      name: Time
      type: string
    - jsonPath: .status.name
      name: Stored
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
        description: Backup is one backup of a MessageBroker. Creating it makes the backup, and the broker's schedule creates one for each of its backups.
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
            description: Spec says which broker is backed up, and where to.
            properties:
              brokerRef:
                description: BrokerRef names the MessageBroker, in the same namespace.
                properties:
                  name:
                    description: Name of the object.
                    maxLength: 253
                    minLength: 1
                    type: string
                required: [name]
                type: object
              deletionPolicy:
                default: Retain
                description: DeletionPolicy is the treatment of the stored backup when the object is deleted. The deletion of the namespace deletes no backup.
                enum: [Retain, Delete]
                type: string
              identitySecretName:
                description: IdentitySecretName is the Secret with a private key of age in "identity", for verify; unset, that of the broker's spec.backup.
                maxLength: 253
                type: string
              recipients:
                description: Recipients are the public keys of age to which the backup is encrypted; unset, spec.backup.recipients of the broker.
                items:
                  maxLength: 4096
                  pattern: ^age1[a-z0-9]+$
                  type: string
                maxItems: 16
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              s3:
                description: S3 is where the backup is stored; unset, spec.backup.s3 of the broker.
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
              verify:
                description: Verify restores the backup once, into a volume that is deleted afterwards. The Backup is Ready only when that has succeeded.
                type: boolean
            required: [brokerRef]
            type: object
            x-kubernetes-validations:
            - message: 'brokerRef, s3 and recipients cannot be changed: a Backup is made once, so create another'
              rule: 'self.brokerRef == oldSelf.brokerRef && (has(self.s3) ? has(oldSelf.s3) && self.s3 == oldSelf.s3 : !has(oldSelf.s3)) && (has(self.recipients) ? has(oldSelf.recipients) && self.recipients == oldSelf.recipients : !has(oldSelf.recipients))'
          status:
            default:
              observedGeneration: -1
            description: Status describes the stored backup.
            properties:
              bytes:
                description: Bytes is its size.
                format: int64
                type: integer
              conditions:
                description: Conditions are Ready, Reconciling and Stalled, and Verified once a restore was tried.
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
              name:
                description: Name of the backup in the store, once it is there.
                type: string
              observedGeneration:
                description: ObservedGeneration is the generation to which the conditions refer.
                format: int64
                type: integer
              s3:
                description: S3 is where it is stored.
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
              time:
                description: Time is when it began. It has everything that was confirmed before.
                format: date-time
                pattern: ^[\d-]+T[\d:]+(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                type: string
              warning:
                description: Warning is what is wrong with it, for example that it lacks a key.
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
    - jsonPath: .spec.brokerRef.name
      name: Broker
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .status.conditions[?(@.type=="Verified")].status
      name: Verified
      type: string
    - jsonPath: .status.bytes
      name: Bytes
      type: integer
    - jsonPath: .status.time
      name: Time
      type: string
    - jsonPath: .status.name
      name: Stored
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
        description: Backup is one backup of a MessageBroker. Creating it makes the backup, and the broker's schedule creates one for each of its backups.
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
            description: Spec says which broker is backed up, and where to.
            properties:
              brokerRef:
                description: BrokerRef names the MessageBroker, in the same namespace.
                properties:
                  name:
                    description: Name of the object.
                    maxLength: 253
                    minLength: 1
                    type: string
                required: [name]
                type: object
              deletionPolicy:
                default: Retain
                description: DeletionPolicy is the treatment of the stored backup when the object is deleted. The deletion of the namespace deletes no backup.
                enum: [Retain, Delete]
                type: string
              identitySecretName:
                description: IdentitySecretName is the Secret with a private key of age in "identity", for verify; unset, that of the broker's spec.backup.
                maxLength: 253
                type: string
              recipients:
                description: Recipients are the public keys of age to which the backup is encrypted; unset, spec.backup.recipients of the broker.
                items:
                  maxLength: 4096
                  pattern: ^age1[a-z0-9]+$
                  type: string
                maxItems: 16
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              s3:
                description: S3 is where the backup is stored; unset, spec.backup.s3 of the broker.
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
              verify:
                description: Verify restores the backup once, into a volume that is deleted afterwards. The Backup is Ready only when that has succeeded.
                type: boolean
            required: [brokerRef]
            type: object
            x-kubernetes-validations:
            - message: 'brokerRef, s3 and recipients cannot be changed: a Backup is made once, so create another'
              rule: 'self.brokerRef == oldSelf.brokerRef && (has(self.s3) ? has(oldSelf.s3) && self.s3 == oldSelf.s3 : !has(oldSelf.s3)) && (has(self.recipients) ? has(oldSelf.recipients) && self.recipients == oldSelf.recipients : !has(oldSelf.recipients))'
          status:
            default:
              observedGeneration: -1
            description: Status describes the stored backup.
            properties:
              bytes:
                description: Bytes is its size.
                format: int64
                type: integer
              conditions:
                description: Conditions are Ready, Reconciling and Stalled, and Verified once a restore was tried.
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
              name:
                description: Name of the backup in the store, once it is there.
                type: string
              observedGeneration:
                description: ObservedGeneration is the generation to which the conditions refer.
                format: int64
                type: integer
              s3:
                description: S3 is where it is stored.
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
              time:
                description: Time is when it began. It has everything that was confirmed before.
                format: date-time
                pattern: ^[\d-]+T[\d:]+(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$
                type: string
              warning:
                description: Warning is what is wrong with it, for example that it lacks a key.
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
