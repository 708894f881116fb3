package v1

// TLS configures the server certificate and client certificates. Renewed certificates take effect without a restart. An
// invalid one is ignored, and the previous one stays in use.
// +kubebuilder:validation:XValidation:rule="!(has(self.secretRef) && has(self.issuerRef))",message="secretRef and issuerRef exclude each other: a certificate has one source"
// +kubebuilder:validation:XValidation:rule="!(has(self.secretRef) && has(self.dnsNames))",message="dnsNames are for certificates that are issued: the one of secretRef has its names already"
type TLS struct {
	// SecretRef names a Secret of type kubernetes.io/tls with tls.crt and tls.key, and, if clients do not trust its authority
	// anyway, ca.crt.
	// +optional
	SecretRef *LocalReference `json:"secretRef,omitempty"`
	// IssuerRef names the cert-manager issuer of the Certificate. Until it is issued, the broker's own CA provides one.
	// +optional
	IssuerRef *IssuerReference `json:"issuerRef,omitempty"`
	// DNSNames of the certificate. With the broker's own CA they are added to the Service names; with an issuer they replace
	// them, since public issuers refuse cluster-internal names.
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=253
	// +kubebuilder:validation:items:Pattern=`^(\*\.)?[a-zA-Z0-9]([-a-zA-Z0-9.]*[a-zA-Z0-9])?$`
	// +listType=set
	// +optional
	DNSNames []string `json:"dnsNames,omitempty"`
	// Listeners that show another certificate. Adding and removing one restarts the pod.
	// +kubebuilder:validation:MaxItems=8
	// +listType=map
	// +listMapKey=listener
	// +optional
	Listeners []ListenerCertificate `json:"listeners,omitempty"`
	// ClientAuthentication configures client certificates; unset, none are requested.
	// +optional
	ClientAuthentication *ClientAuthentication `json:"clientAuthentication,omitempty"`
	// Authority configures the broker's own certificate authority.
	// +optional
	Authority *Authority `json:"authority,omitempty"`
}

// Authority configures the broker's own certificate authority. A rotation restarts no pod.
// +kubebuilder:validation:XValidation:rule="!(has(self.secretRef) && has(self.revision))",message="secretRef and revision exclude each other: to rotate the authority, change its Secret"
type Authority struct {
	// SecretRef names a Secret with the self-signed authority in tls.crt and tls.key; unset, one is generated. Another authority in the
	// Secret starts a rotation.
	// +optional
	SecretRef *LocalReference `json:"secretRef,omitempty"`
	// Revision starts a rotation when it is raised. The condition AuthorityRotated shows the progress.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2147483647
	// +optional
	Revision int32 `json:"revision,omitempty"`
	// Overlap is how long the new authority is trusted before it signs, and how long the old authority is trusted afterwards;
	// unset, 1h. Clients must read ca.crt again within this time. Less than 5m counts as 5m, which pods need to see a changed Secret.
	// +optional
	Overlap Duration `json:"overlap,omitempty"`
}

// ListenerCertificate is the certificate of one listener.
type ListenerCertificate struct {
	// Listener; https is that of the admin API, iots that of fleets.
	// +kubebuilder:validation:Enum=mqtts;amqps;wss;https;iots;stomps;stompwss;openwires
	Listener string `json:"listener"`
	// SecretRef names its Secret, as spec.tls.secretRef does; unset, the broker's own authority issues the certificate.
	// +optional
	SecretRef *LocalReference `json:"secretRef,omitempty"`
}

// IssuerReference names an issuer of cert-manager.
type IssuerReference struct {
	// Name of the issuer.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name"`
	// Kind is Issuer, ClusterIssuer, or that of an external issuer.
	// +kubebuilder:default=Issuer
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +optional
	Kind string `json:"kind,omitempty"`
	// Group of the kind.
	// +kubebuilder:default=cert-manager.io
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +optional
	Group string `json:"group,omitempty"`
}

// ClientAuthentication configures client certificates. Changing it restarts the pod; changing the content of its Secrets
// does not.
type ClientAuthentication struct {
	// Mode Optional accepts clients without a certificate, which then need a password. Required refuses them on every port
	// except that of the admin API, because probes have no certificate.
	// +kubebuilder:default=Optional
	// +kubebuilder:validation:Enum=Optional;Required
	// +optional
	Mode ClientAuthenticationMode `json:"mode,omitempty"`
	// CASecretRef names the Secret with the certificate authorities of clients, in PEM.
	CASecretRef CAReference `json:"caSecretRef"`
	// CRLSecretRef names the Secret with the revocation lists of those authorities, in PEM or DER.
	// +optional
	CRLSecretRef *CRLReference `json:"crlSecretRef,omitempty"`
	// UserFrom selects the name in a client certificate that is the user name; unset, the first one present of CommonName,
	// DNSName and Email. Changing it takes effect without a restart.
	// +kubebuilder:validation:Enum=CommonName;DNSName;Email;URI
	// +optional
	UserFrom string `json:"userFrom,omitempty"`
}

// ClientAuthenticationMode is whether clients must show a certificate.
type ClientAuthenticationMode string

// The modes.
const (
	ClientsMayAuthenticate  ClientAuthenticationMode = "Optional"
	ClientsMustAuthenticate ClientAuthenticationMode = "Required"
)

// CAReference names a key of a Secret in the namespace.
type CAReference struct {
	// Name of the Secret.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name"`
	// Key in it.
	// +kubebuilder:default=ca.crt
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +optional
	Key string `json:"key,omitempty"`
}

// CRLReference names a key of a Secret in the namespace.
type CRLReference struct {
	// Name of the Secret.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name"`
	// Key in it.
	// +kubebuilder:default=ca.crl
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +optional
	Key string `json:"key,omitempty"`
}
