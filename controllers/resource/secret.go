package resource

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/certificate"
	"github.com/turnstone-mq/turnstone/internal/textfile"
)

// The keys of credential Secrets, those of the Service Binding specification and more.
const (
	KeyUsername = "username"
	KeyPassword = "password"
	KeyCA       = "ca.crt"
	keyHosts    = "hosts"
)

// The users that every broker has from the beginning.
const (
	AdminUser   = "admin"
	DefaultUser = "default"
)

// AnonymousUser is the user whose permissions clients without a name have; if there is none, they may do everything but administer.
const AnonymousUser = "anonymous"

// CredentialSecret returns the Secret with which one user connects to a broker. Without a password it has the rest.
func CredentialSecret(b *v1.MessageBroker, name, username, password string, ca []byte) *corev1.Secret {
	host := Host(types.NamespacedName{Namespace: b.Namespace, Name: b.Name})
	login := url.User(username)
	if password != "" {
		login = url.UserPassword(username, password)
	}
	s := &corev1.Secret{TypeMeta: typeMeta("v1", "Secret"), Type: "servicebinding.io/turnstone"}
	s.Namespace, s.Name, s.Labels = b.Namespace, name, Labels(b.Name)
	s.Data = map[string][]byte{
		"type": []byte("turnstone"), "provider": []byte("turnstone"),
		"host": []byte(host), KeyUsername: []byte(username), KeyPassword: []byte(password), KeyCA: ca,
	}
	var listeners []string
	for _, p := range portsOf(b) {
		if p.is(overHTTP) && p.number != PortAdmin { // the ports of WebSocket are for browsers, which have no Secrets
			continue
		}
		listeners = append(listeners, fmt.Sprintf("%s=%d", p.name, p.number))
		if !p.is(overHTTP) {
			s.Data[p.urlKey()] = []byte(p.clientURL(b, host, login))
		}
	}
	s.Data["ports"] = []byte(strings.Join(listeners, ","))
	for _, number := range []int32{PortAMQP, PortAMQPS, PortMQTTS, PortMQTT, PortOpenWire, PortOpenWires, PortSTOMP, PortSTOMPS, PortAdmin} {
		if hasPort(b, number) {
			s.Data["port"] = []byte(strconv.Itoa(int(number)))
			break
		}
	}
	s.Data[keyHosts] = []byte(strings.Join(podHosts(b), ","))
	for _, key := range []string{KeyPassword, KeyCA, keyHosts} {
		if len(s.Data[key]) == 0 {
			delete(s.Data, key)
		}
	}
	return s
}

// podHosts returns the names of the pods, if the broker should have several.
func podHosts(b *v1.MessageBroker) (hosts []string) {
	for i := 0; i < b.WantedReplicas() && b.WantedReplicas() > 1; i++ {
		hosts = append(hosts, PodHost(b, Pod(b.Name, i)))
	}
	return hosts
}

// AnnotationPassword records in the default user's Secret the password that was last sent to the broker, as a
// PasswordMark, or NewPassword.
const (
	AnnotationPassword = "messaging.turnstone.dev/password"
	NewPassword        = "new"
)

// PasswordIn returns the password in a key of a Secret, as the broker reads it from a file: people write it with an
// editor or by echo, which add a line end. It is empty if there is none, or if it is no text.
func PasswordIn(s *corev1.Secret, key string) string {
	text, err := textfile.Decode(s.Data[key])
	if err != nil {
		return ""
	}
	return strings.TrimRight(string(text), "\r\n")
}

// PasswordMark returns a mark that differs for another password, and for the same one in another Secret of that name.
func PasswordMark(s *corev1.Secret) string {
	sum := sha256.Sum256(append([]byte(s.UID), s.Data[KeyPassword]...))
	return hex.EncodeToString(sum[:8])
}

// Authority returns the Secret of the broker's certificate authority; ca.crt has the authorities to trust, which may
// be more than the current one.
func Authority(b *v1.MessageBroker, pair certificate.Pair, bundle []byte) *corev1.Secret {
	return tlsSecret(b, AuthoritySecret(b.Name), pair, bundle)
}

// Keys of the authority's Secret for rotations.
const (
	keyRotation = "rotation.json"
	keyNextCert = "next.crt"
	keyNextKey  = "next.key"
)

// NoteRotation adds the progress of a rotation to the authority's Secret.
func NoteRotation(s *corev1.Secret, r certificate.Rotation) (err error) {
	if r.Revision == 0 && r.Phase == certificate.Settled {
		return nil
	}
	if r.Phase == certificate.Trusting {
		s.Data[keyNextCert], s.Data[keyNextKey] = r.Next.Certificate, r.Next.Key
	}
	s.Data[keyRotation], err = json.Marshal(r)
	return err
}

// NotedRotation returns the record of NoteRotation. A damaged record counts as none, so that the rotation begins again.
func NotedRotation(s *corev1.Secret) (r certificate.Rotation) {
	if json.Unmarshal(s.Data[keyRotation], &r) != nil {
		return certificate.Rotation{}
	}
	r.Next = certificate.Pair{Certificate: s.Data[keyNextCert], Key: s.Data[keyNextKey]}
	return r
}

// Keys of the Secret of the server certificate, beside those of every kubernetes.io/tls.
const (
	KeyClientCA  = "client-ca.crt"
	KeyClientCRL = "client.crl"
	// KeyFormer has previous certificates, by which the operator recognizes the broker until it shows the next one.
	KeyFormer = "former.crt"
)

// AnnotationSource is the source of the certificate; it is missing for one of the broker's own authority.
const AnnotationSource = "messaging.turnstone.dev/certificate-source"

// Shown is the content of the Secret of the server certificate: the certificates that the broker shows, and those by
// which it verifies clients.
type Shown struct {
	certificate.Pair
	// CA has the authorities that clients must trust; empty if they do so anyway.
	CA []byte
	// Source is the value of AnnotationSource.
	Source   string
	Former   []byte
	ClientCA []byte
	// ClientCRL are revocation lists of ClientCA.
	ClientCRL []byte
	// Listeners are the certificates of single listeners, by scheme.
	Listeners map[string]certificate.Pair
}

// Admin returns the certificate of the admin API.
func (s Shown) Admin() certificate.Pair {
	if own, ok := s.Listeners[AdminListener]; ok {
		return own
	}
	return s.Pair
}

// AdminListener is the scheme of the admin API.
const AdminListener = "https"

// tlsListeners are those that can have certificates of their own.
var tlsListeners = listenerNames(func(p port) bool { return p.is(withTLS) })

// listenerKeys returns the keys of a listener's certificate.
func listenerKeys(listener string) (cert, key string) { return listener + ".crt", listener + ".key" }

// AdminAuthority returns the key of a Secret with which the certificate of the admin API is verified. If a user
// brought that, it is the certificate itself: clients may trust it by authorities that are not here.
func AdminAuthority(b *v1.MessageBroker) (secret, key string) {
	if t := b.Spec.TLS; t != nil {
		for _, l := range t.Listeners {
			cert, _ := listenerKeys(l.Listener)
			switch {
			case l.Listener != AdminListener:
			case l.SecretRef == nil:
				return AuthoritySecret(b.Name), KeyCA
			default:
				return ServerSecret(b.Name), cert
			}
		}
	}
	if CertificateSource(b) == "" {
		return ServerSecret(b.Name), KeyCA
	}
	return ServerSecret(b.Name), corev1.TLSCertKey
}

// Server returns the Secret of the certificate that the broker shows. The pod mounts it, wherever the certificate comes from.
func Server(b *v1.MessageBroker, s Shown) *corev1.Secret {
	o := tlsSecret(b, ServerSecret(b.Name), s.Pair, s.CA)
	for key, content := range map[string][]byte{KeyFormer: s.Former, KeyClientCA: s.ClientCA, KeyClientCRL: s.ClientCRL} {
		if len(content) > 0 {
			o.Data[key] = content
		}
	}
	if len(s.CA) == 0 {
		delete(o.Data, KeyCA)
	}
	for listener, pair := range s.Listeners {
		cert, key := listenerKeys(listener)
		o.Data[cert], o.Data[key] = pair.Certificate, pair.Key
	}
	if s.Source != "" {
		o.Annotations = map[string]string{AnnotationSource: s.Source}
	}
	return o
}

// ReadShown reads a Secret written by Server.
func ReadShown(s *corev1.Secret) Shown {
	shown := Shown{
		Pair: Pair(s), CA: s.Data[KeyCA], Source: s.Annotations[AnnotationSource], Former: s.Data[KeyFormer],
		ClientCA: s.Data[KeyClientCA], ClientCRL: s.Data[KeyClientCRL],
	}
	for _, listener := range tlsListeners {
		cert, key := listenerKeys(listener)
		if len(s.Data[cert]) > 0 {
			if shown.Listeners == nil {
				shown.Listeners = map[string]certificate.Pair{}
			}
			shown.Listeners[listener] = certificate.Pair{Certificate: s.Data[cert], Key: s.Data[key]}
		}
	}
	return shown
}

func tlsSecret(b *v1.MessageBroker, name string, pair certificate.Pair, bundle []byte) *corev1.Secret {
	return &corev1.Secret{
		TypeMeta: typeMeta("v1", "Secret"), ObjectMeta: meta(b, name), Type: corev1.SecretTypeTLS,
		Data: map[string][]byte{corev1.TLSCertKey: pair.Certificate, corev1.TLSPrivateKeyKey: pair.Key, KeyCA: bundle},
	}
}

// Pair reads a Secret written by tlsSecret.
func Pair(s *corev1.Secret) certificate.Pair {
	return certificate.Pair{Certificate: textfile.PEM(s.Data[corev1.TLSCertKey]), Key: textfile.PEM(s.Data[corev1.TLSPrivateKeyKey])}
}
