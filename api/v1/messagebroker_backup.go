package v1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// BackupSchedule describes the CronJobs that back up a running broker and verify backups by restoring them.
// +kubebuilder:validation:XValidation:rule="!has(self.recipients) || !has(self.verify) || !self.verify || has(self.identitySecretName)",message="verify needs identitySecretName with recipients"
type BackupSchedule struct {
	// Schedule as in a CronJob, in UTC, such as "0 3 * * *".
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:XValidation:rule="!self.contains('TZ')",message="schedule is in UTC and has no time zone"
	// +kubebuilder:validation:XValidation:rule="self.contains('TZ') || self.matches(r'^(@(yearly|annually|monthly|weekly|daily|midnight|hourly|every .+)|\\s*([-*?,/0-9]+\\s+){3}[-*?,/0-9A-Za-z]+\\s+[-*?,/0-9A-Za-z]+\\s*)$')",message="schedule needs five fields, such as 0 3 * * *, or a word such as @daily"
	Schedule string `json:"schedule"`
	// Keep is the number of backups that are kept. The oldest ones are deleted after a new one has succeeded.
	// +kubebuilder:default=7
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=10000
	// +optional
	Keep int32 `json:"keep,omitempty"`
	// Suspend stops scheduled backups.
	// +optional
	Suspend bool `json:"suspend,omitempty"`
	// Verify restores the newest backup every night, into a volume that is deleted afterwards.
	// +optional
	Verify bool `json:"verify,omitempty"`
	// Recipients are public keys of age. Backups are encrypted to them, and then include the encryption key.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:Pattern=`^age1[a-z0-9]+$`
	// +listType=atomic
	// +optional
	Recipients []string `json:"recipients,omitempty"`
	// IdentitySecretName is the Secret with a private key of age in "identity", for verify.
	// +optional
	IdentitySecretName string `json:"identitySecretName,omitempty"`
	// S3 is the bucket for the backups.
	S3 S3 `json:"s3"`
}

// Restore names the backup with which a new broker begins.
// +kubebuilder:validation:XValidation:rule="!has(self.policy) || self.policy == 'Required' || !(has(self.name) || has(self.backupRef))",message="policy IfAvailable takes the newest backup: remove name and backupRef, or the policy"
// +kubebuilder:validation:XValidation:rule="has(self.backupRef) ? !has(self.s3) && !has(self.name) : has(self.s3)",message="restore needs either backupRef, or s3 with an optional name"
type Restore struct {
	// Policy is what a new broker does if the store confirms that it has no backup: it waits with Required, the default, and starts empty
	// with IfAvailable. It waits in any case for a store that it cannot read.
	// +kubebuilder:validation:Enum=Required;IfAvailable
	// +optional
	Policy RestorePolicy `json:"policy,omitempty"`
	// Links is the state in which the restored links and rules begin; unset, Paused if the backup is of a broker with another name or
	// namespace. A paused link or rule runs once a Link or Rule object declares it, and all run once this is Running.
	// +kubebuilder:validation:Enum=Paused;Running
	// +optional
	Links RestoredLinks `json:"links,omitempty"`
	// Name of the backup, as status.backup.lastName has it; unset, the newest.
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9_.-]+$`
	// +optional
	Name string `json:"name,omitempty"`
	// IdentitySecretName is the Secret with a private key of age in "identity", for an encrypted backup.
	// +optional
	IdentitySecretName string `json:"identitySecretName,omitempty"`
	// S3 is where the backup is, as in spec.backup. Without a prefix it is one of a broker of this namespace and name.
	// +optional
	S3 S3 `json:"s3,omitzero"`
	// BackupRef names a Backup in the namespace, in place of s3 and name.
	// +optional
	BackupRef *LocalReference `json:"backupRef,omitempty"`
}

// RestorePolicy is whether a new broker may start without a backup.
type RestorePolicy string

// The policies; unset is Required.
const (
	RestoreRequired    RestorePolicy = "Required"
	RestoreIfAvailable RestorePolicy = "IfAvailable"
)

// RestoredLinks is whether the links and rules of a backup run after its restore.
type RestoredLinks string

// The states.
const (
	LinksPaused  RestoredLinks = "Paused"
	LinksRunning RestoredLinks = "Running"
)

// S3 is a place in an object store that speaks the protocol of Amazon S3.
type S3 struct {
	// Bucket, which must exist.
	// +kubebuilder:validation:MinLength=3
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9][A-Za-z0-9._-]*[A-Za-z0-9]$`
	Bucket string `json:"bucket"`
	// Prefix of the objects; unset, NAMESPACE/NAME of the MessageBroker. Brokers must not share one.
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9_.-]+(/[A-Za-z0-9_.-]+)*$`
	// +optional
	Prefix string `json:"prefix,omitempty"`
	// Region of the bucket.
	// +kubebuilder:validation:MaxLength=64
	// +optional
	Region string `json:"region,omitempty"`
	// Endpoint is the URL of a store that is not Amazon's.
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:Pattern=`^https?://[^/\s]+/?$`
	// +optional
	Endpoint string `json:"endpoint,omitempty"`
	// SecretName is the Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and ca.crt if the endpoint's authority is not a public one.
	// Unset, the pods use the cloud identity of the broker's ServiceAccount: a web identity token, or EKS Pod Identity.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +optional
	SecretName string `json:"secretName,omitempty"`
}

// BackupSummary is the result of the latest backups.
type BackupSummary struct {
	// LastSuccess is when the newest backup was made.
	// +optional
	LastSuccess *metav1.Time `json:"lastSuccess,omitempty"`
	// LastName is the newest backup's name.
	// +optional
	LastName string `json:"lastName,omitempty"`
	// LastBytes is the newest backup's size.
	// +optional
	LastBytes int64 `json:"lastBytes,omitempty"`
	// LastWarning is what is wrong with the newest backup, for example that it was made without a quorum.
	// +optional
	LastWarning string `json:"lastWarning,omitempty"`
	// LastFailure is when a backup failed last.
	// +optional
	LastFailure *metav1.Time `json:"lastFailure,omitempty"`
	// LastVerification is when a backup was last verified by a restore.
	// +optional
	LastVerification *metav1.Time `json:"lastVerification,omitempty"`
}
