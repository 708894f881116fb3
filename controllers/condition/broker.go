package condition

// The types of brokers, beside those of all kinds. Each is present only while it has information.
const (
	ClientsServed        = "Available"            // clients are being served
	CertificateReady     = "CertificateReady"     // the certificate of spec.tls is in use
	AuthorityRotated     = "AuthorityRotated"     // the authority of spec.tls.authority.revision is the only one that is trusted
	CredentialsReady     = "CredentialsReady"     // the Secrets of spec.credentials and spec.tls.authority are in use
	LoginSourcesReady    = "LoginSourcesReady"    // the sources of spec.loginSources are valid, and have their Secrets and keys
	BindingReady         = "BindingReady"         // the Secret of the default user is valid
	ConfigurationPending = "ConfigurationPending" // keys are not in force yet
	StorageExpanding     = "StorageExpanding"     // the volume grows, or cannot
	StorageReady         = "StorageReady"         // the volume outlives the pod
	StorageMoving        = "StorageMoving"        // the volumes move to another storage class, or cannot
	RestartPending       = "RestartPending"       // pods wait for a maintenance window
	RouteReady           = "RouteReady"           // the routes from outside were made
	ExposureRestricted   = "ExposureRestricted"   // the operator chose which ports are exposed outside
	AdminRestricted      = "AdminRestricted"      // the NetworkPolicy restricts the admin port
	NamespacesRestricted = "NamespacesRestricted" // other namespaces have restricted access to the broker
	UpgradeAvailable     = "UpgradeAvailable"     // the operator would run another image
	BackupSucceeded      = "BackupSucceeded"      // the newest backup was made
	BackupVerified       = "BackupVerified"       // the newest backup could be restored
	DataRestored         = "DataRestored"         // the data began with a backup
	LinksRunning         = "LinksRunning"         // no link or rule is paused by a restore
	FleetsReady          = "FleetsReady"          // the virtual host of each fleet exists
	ParametersApplied    = "ParametersApplied"    // the broker has spec.globalParameters
	MetricsScraped       = "MetricsScraped"       // Prometheus is configured to read the metrics
	PodsSpread           = "PodsSpread"           // each pod has a node of its own
	CPURequested         = "CPURequested"         // each pod of a cluster has a share of its node's processors
	Paused               = "Paused"               // the operator writes nothing
)

// Their reasons, and those of Ready that go with them.
const (
	InUse                    = "InUse"                    // the certificate is shown
	TrustingNew              = "TrustingNew"              // the new authority is trusted, and the old authority still signs
	RetiringOld              = "RetiringOld"              // the new authority signs, and the old authority is still trusted
	Rotated                  = "Rotated"                  // the rotation has ended
	BudgetRefused            = "BudgetRefused"            // the cluster refuses the PodDisruptionBudget
	IPFamilyImmutable        = "IPFamilyImmutable"        // a Service cannot change its primary IP family
	CertificateUnusable      = "CertificateUnusable"      // it does not match its key, or has expired
	CertManagerMissing       = "CertManagerMissing"       // the cluster does not have the kind Certificate
	IssuerPending            = "IssuerPending"            // the issuer has not signed the certificate
	ClientCAUnusable         = "ClientCAUnusable"         // the authorities or revocation lists of clients cannot be read
	SecretUnusable           = "SecretUnusable"           // a Secret that the spec names lacks a key, or has the wrong content
	IssuerUnavailable        = "IssuerUnavailable"        // the API server does not give the keys of service accounts
	Restart                  = "Restart"                  // the pod restarts for the configuration
	NotReadYet               = "NotReadYet"               // the broker has not read the configuration yet
	Unreadable               = "Unreadable"               // the broker cannot use the configuration
	Expanding                = "Expanding"                // the volume grows
	ExpansionRefused         = "ExpansionRefused"         // it cannot grow
	CannotShrink             = "CannotShrink"             // it is larger than storage.size, and stays so
	ClaimDeleted             = "ClaimDeleted"             // the volume's claim is being deleted, and only the pod keeps it
	Moving                   = "Moving"                   // the pods get volumes of storage.storageClassName, one at a time
	OtherClass               = "OtherClass"               // a volume has another storage class than the spec, and stays there
	OutsideWindow            = "OutsideWindow"            // no maintenance window is open
	TemplateFails            = "TemplateFails"            // the changed pods did not start, and have their former template again
	EvictionRefused          = "EvictionRefused"          // the operator may not evict a pod
	ProgressDeadlineExceeded = "ProgressDeadlineExceeded" // a change or an outage has made no progress for spec.progressDeadline
	Routed                   = "Routed"                   // the route was made
	NotAccepted              = "NotAccepted"              // a Gateway has not accepted the route
	NotAdmitted              = "NotAdmitted"              // the NetworkPolicy does not admit the Ingress controller to the admin port
	GatewayMissing           = "GatewayMissing"           // the cluster does not have the kind HTTPRoute
	EveryPort                = "EveryPort"                // the broker's own Service is a load balancer with all ports
	EveryPeer                = "EveryPeer"                // all pods and networks may connect to the admin port
	FullControl              = "FullControl"              // there are namespaces that control the whole broker
	UserNamesShared          = "UserNamesShared"          // the Users of restricted namespaces can lock out the users of a login source
	OwnerDecides             = "OwnerDecides"             // the broker keeps its image until its owner changes the spec
	Queued                   = "Queued"                   // another broker is upgraded first
	Upgrading                = "Upgrading"                // the pod restarts with another image
	Restoring                = "Restoring"                // a new broker gets the data of a backup
	Scheduled                = "Scheduled"                // the first backup or verification has not ended, or waits for a look at the prefix
	BackupStored             = "BackupStored"             // it succeeded
	BackupRestored           = "BackupRestored"           // the verification succeeded, or the data began with a backup
	BackupFailed             = "BackupFailed"             // a backup, or a verification, failed
	VolumeHasData            = "VolumeHasData"            // spec.restore is ignored, since the volume has other data
	EarlierBackups           = "EarlierBackups"           // the data began empty although its prefix has backups
	PrefixTaken              = "PrefixTaken"              // a copy would store its backups among those of the original
	RestoredCopy             = "RestoredCopy"             // links and rules are paused until an object declares them, or spec.restore.links is Running
	PrometheusMissing        = "PrometheusMissing"        // the cluster does not have the kind PodMonitor
	Hibernated               = "Hibernated"               // there is no pod, since spec.replicas is 0
	Scaling                  = "Scaling"                  // members are added or removed
	Rolling                  = "Rolling"                  // the pods restart one at a time
	Degraded                 = "Degraded"                 // clients are served, but not by every pod
	NoQuorum                 = "NoQuorum"                 // too few pods reach each other
	QuorumLost               = "QuorumLost"               // most members have lost their data
	UpgradeRequired          = "UpgradeRequired"          // the image or the pod does not support several replicas
	SharedNode               = "SharedNode"               // several pods run on one node
	NoRequest                = "NoRequest"                // a pod requests no CPU
	ByAnnotation             = "ByAnnotation"             // a user asked for a pause
)

// The type and the reasons of Backups, beside BackupStored, BackupRestored, BackupFailed and PrefixTaken.
const (
	Verified       = "Verified"       // the backup could be restored
	BackupRunning  = "BackupRunning"  // a Job stores, verifies or deletes the backup
	BackupNotFound = "BackupNotFound" // the Backup of spec.restore.backupRef does not exist, or is not stored
)
