package resource

import (
	"bytes"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"slices"
	"unicode"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/internal/textfile"
)

// The operator copies what login sources need from the users' Secrets into one Secret, which the pods mount as a whole. So the pods'
// template does not depend on the sources, and a missing Secret keeps no pod from starting.

const (
	loginVolume = "login-files"
	loginDir    = "/etc/turnstone/login-files"
)

// LoginSecret returns the Secret with the files of a broker's login sources.
func LoginSecret(b *v1.MessageBroker) *corev1.Secret {
	return &corev1.Secret{TypeMeta: typeMeta("v1", "Secret"), ObjectMeta: meta(b, b.Name+"-"+loginVolume), Data: map[string][]byte{}}
}

// MountLoginFiles mounts the LoginSecret, which need not exist, in the broker's container.
func MountLoginFiles(p *corev1.PodSpec, b *v1.MessageBroker) {
	v := secretVolume(loginVolume, LoginSecret(b).Name)
	v.Secret.Optional = new(true)
	p.Volumes = append(p.Volumes, v)
	for n := range p.Containers {
		if c := &p.Containers[n]; c.Name == container {
			c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{Name: loginVolume, MountPath: loginDir, ReadOnly: true})
		}
	}
}

// MountsLoginFiles reports whether a pod has the LoginSecret.
func MountsLoginFiles(p *corev1.PodSpec) bool {
	return slices.ContainsFunc(p.Volumes, func(v corev1.Volume) bool { return v.Name == loginVolume })
}

// A LoginFile is what one field of a login source reads from a Secret: one key, or a certificate with its private key.
type LoginFile struct {
	Source, Field string // Source is empty for the web page's login
	Secret        string
	keys          []string
	check         func(content []byte) error // of all keys, joined
}

// LoginFiles returns the files of all login sources, and of the web page's login.
func LoginFiles(b *v1.MessageBroker) (all []LoginFile) {
	for _, given := range b.Spec.LoginSources {
		_, files := convertSource(given)
		for _, f := range files {
			f.Source = given.Name
			all = append(all, f)
		}
	}
	_, page := convertPageLogin(b.Spec.Configuration)
	return append(all, page...)
}

// nameOf returns the key in the LoginSecret for a key of the user's Secret, whose name has no underscore.
func (f LoginFile) nameOf(key string) string {
	name := f.Secret + "_" + key
	if len(name) > validation.DNS1123SubdomainMaxLength {
		return fmt.Sprintf("%x", sha256.Sum256([]byte(name)))
	}
	return name
}

// Copy copies the file from the user's Secret to the LoginSecret, unless it is missing or has the wrong form.
func (f LoginFile) Copy(to, from *corev1.Secret) error {
	var contents [][]byte
	for _, key := range f.keys {
		content, has := from.Data[key]
		if !has && len(from.Data) > 0 {
			return fmt.Errorf("key %q is not in Secret %q, which has %q: add the key, or correct its name", key, f.Secret, slices.Sorted(maps.Keys(from.Data)))
		}
		content, err := textfile.Secret(content)
		if err != nil {
			return fmt.Errorf("key %q of Secret %q: %w", key, f.Secret, err)
		}
		if len(content) == 0 {
			return fmt.Errorf("key %q of Secret %q is missing or empty: add it", key, f.Secret)
		}
		contents = append(contents, content)
	}
	if err := f.check(bytes.Join(contents, []byte("\n"))); err != nil {
		return fmt.Errorf("key %q of Secret %q %w", f.keys[0], f.Secret, err)
	}
	for _, key := range f.keys {
		to.Data[f.nameOf(key)] = from.Data[key]
	}
	return nil
}

// Keep copies the file from the former LoginSecret, and reports whether that has it.
func (f LoginFile) Keep(to, former *corev1.Secret) bool {
	for _, key := range f.keys {
		content, has := former.Data[f.nameOf(key)]
		if !has {
			return false
		}
		to.Data[f.nameOf(key)] = content
	}
	return true
}

// loginFiles collects the files of one source.
type loginFiles []LoginFile

// add adds a file, and returns its path in the pod; empty without a reference.
func (l *loginFiles) add(field string, ref *v1.SecretKeyReference, check func([]byte) error) string {
	if ref == nil {
		return ""
	}
	f := LoginFile{Field: field, Secret: ref.Name, keys: []string{ref.Key}, check: check}
	*l = append(*l, f)
	return loginDir + "/" + f.nameOf(ref.Key)
}

func (l *loginFiles) addTLS(field string, given *v1.ClientTLS, to *config.ClientTLS) {
	if given == nil {
		return
	}
	to.CAFile = l.add(field+".caSecretRef", given.CASecretRef, checkAuthorities)
	if name := given.CertificateSecretName; name != "" {
		f := LoginFile{Field: field + ".certificateSecretName", Secret: name, keys: []string{corev1.TLSCertKey, corev1.TLSPrivateKeyKey}, check: checkPair}
		*l = append(*l, f)
		to.CertFile, to.KeyFile = loginDir+"/"+f.nameOf(corev1.TLSCertKey), loginDir+"/"+f.nameOf(corev1.TLSPrivateKeyKey)
	}
}

func (l *loginFiles) checkNames() error {
	for _, f := range *l {
		if len(validation.IsDNS1123Subdomain(f.Secret))+len(validation.IsConfigMapKey(f.keys[0])) > 0 {
			return fmt.Errorf("%s: no Secret can have the name %q and the key %q: correct them", f.Field, f.Secret, f.keys[0])
		}
	}
	return nil
}

func checkAuthorities(content []byte) error {
	if !x509.NewCertPool().AppendCertsFromPEM(textfile.PEM(content)) {
		return errors.New("must have certificates in PEM form")
	}
	return nil
}

func checkPair(both []byte) error {
	both = textfile.PEM(both)
	if _, err := tls.X509KeyPair(both, both); err != nil {
		return errors.New("must have a certificate in PEM form, and tls.key its private key")
	}
	return nil
}

func checkLine(content []byte) error {
	if bytes.ContainsFunc(content, func(r rune) bool { return unicode.IsControl(r) && r != '\t' }) {
		return errors.New("must have one line of text")
	}
	return nil
}

func checkSharedSecret(content []byte) error {
	const minBytes = 32
	if len(content) < minBytes || bytes.Contains(content, []byte("-----BEGIN")) || bytes.Contains(content, []byte(`"kty"`)) {
		return fmt.Errorf("must have a shared secret of at least %d bytes; a public key belongs in publicKeySecretRef", minBytes)
	}
	return nil
}

// checkPublicKeys accepts JSON Web Keys of which one verifies signatures, or PEM blocks that all do.
func checkPublicKeys(content []byte) error {
	wrong := fmt.Errorf("must have public keys in PEM form or as JSON Web Keys, with at least %d bits for RSA", minRSABits)
	var set struct{ Keys []json.RawMessage }
	if json.Unmarshal(content, &set) == nil && slices.ContainsFunc(append(set.Keys, content), isPublicWebKey) {
		return nil
	}
	block, rest := pem.Decode(textfile.PEM(content))
	if block == nil {
		return wrong
	}
	for ; block != nil; block, rest = pem.Decode(rest) {
		if !isPublicBlock(block) {
			return wrong
		}
	}
	return nil
}

const minRSABits = 2048

func isPublicWebKey(encoded json.RawMessage) bool {
	var k struct{ Kty, Use, N, X, D string } // RFC 7518 §6
	if json.Unmarshal(encoded, &k) != nil || k.Kty == "" || k.D != "" || k.Use != "" && k.Use != "sig" {
		return false
	}
	return k.X != "" || base64.RawURLEncoding.DecodedLen(len(k.N)) >= minRSABits/8
}

func isPublicBlock(block *pem.Block) bool {
	key, err := x509.ParsePKIXPublicKey(block.Bytes)
	if c, notCertificate := x509.ParseCertificate(block.Bytes); notCertificate == nil {
		key, err = c.PublicKey, nil
	} else if err != nil {
		key, err = x509.ParsePKCS1PublicKey(block.Bytes)
	}
	k, isRSA := key.(*rsa.PublicKey)
	return err == nil && (!isRSA || k.N.BitLen() >= minRSABits)
}
