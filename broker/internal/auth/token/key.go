package token

import (
	"bytes"
	"cmp"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/internal/textfile"
)

// isSignedByAny reports whether one of the keys verifies a token. The library refuses a key whose type is not that algorithm's, so a
// public key never serves as a shared secret. Keys in the token's own header are ignored.
func isSignedByAny(signed *jose.JSONWebSignature, keys []jose.JSONWebKey) bool {
	header := signed.Signatures[0].Header
	return slices.ContainsFunc(keys, func(k jose.JSONWebKey) bool {
		if k.KeyID != "" && header.KeyID != "" && k.KeyID != header.KeyID || k.Algorithm != "" && k.Algorithm != header.Algorithm {
			return false
		}
		_, err := signed.Verify(k.Key)
		return err == nil
	})
}

func isSymmetric(algorithm string) bool { return strings.HasPrefix(algorithm, "HS") }

const (
	minSecretBytes = 32   // RFC 7518 §3.2
	minRSABits     = 2048 // RFC 7518 §3.3
	maxKeys        = 100  // of a set; a token without a key id is tried with each
)

// readKeys returns the keys in a file of the configuration.
func readKeys(k config.TokenKey, files map[string][]byte) (keys []jose.JSONWebKey, err error) {
	if k.SecretFile != "" {
		keys, err = readSecret(files[k.SecretFile])
	} else {
		keys, err = readPublic(files[k.File])
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", k.File+k.SecretFile, err)
	}
	for i := range keys {
		keys[i].KeyID = cmp.Or(k.ID, keys[i].KeyID)
	}
	return keys, nil
}

// readSecret reads a shared secret. A line break at the end of a text is no part of it; a file that is no text is taken as it is.
func readSecret(file []byte) ([]jose.JSONWebKey, error) {
	secret, err := textfile.Secret(file)
	switch {
	case err != nil:
		return nil, err
	case bytes.Contains(secret, []byte("-----BEGIN")) || bytes.Contains(secret, []byte(`"kty"`)):
		return nil, errors.New("it has a key and no shared secret: name it as file, not as secretFile")
	case len(secret) < minSecretBytes:
		return nil, fmt.Errorf("the secret has %d bytes and could be guessed from a token: use at least %d", len(secret), minSecretBytes)
	}
	return []jose.JSONWebKey{{Key: secret}}, nil
}

// readPublic reads public keys in PEM form or in JSON.
func readPublic(file []byte) (keys []jose.JSONWebKey, err error) {
	text, err := textfile.Decode(file)
	if err != nil {
		return nil, err
	}
	if bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) {
		return parseKeySet(text)
	}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		key, err := parsePEM(block)
		if err == nil {
			err = checkStrength(key)
		}
		if err != nil {
			return nil, err
		}
		keys = append(keys, jose.JSONWebKey{Key: key})
	}
	if len(keys) == 0 {
		return nil, errors.New("it has neither a public key in PEM form nor a JSON Web Key; a shared secret belongs in secretFile")
	}
	return keys, nil
}

func parsePEM(block *pem.Block) (key any, err error) {
	switch block.Type {
	case "PUBLIC KEY":
		return x509.ParsePKIXPublicKey(block.Bytes)
	case "RSA PUBLIC KEY":
		return x509.ParsePKCS1PublicKey(block.Bytes)
	case "CERTIFICATE":
		certificate, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		return certificate.PublicKey, nil
	}
	return nil, fmt.Errorf("it has a %s, and the broker needs the public key: openssl pkey -pubout writes that", block.Type)
}

func checkStrength(key any) error {
	if k, ok := key.(*rsa.PublicKey); ok && k.N.BitLen() < minRSABits {
		return fmt.Errorf("an RSA key has %d bits, fewer than %d", k.N.BitLen(), minRSABits)
	}
	return nil
}

// parseKeySet returns the public keys for signatures in a JSON Web Key Set, or in a single key. It skips other keys. RFC 7517 §5
func parseKeySet(text []byte) (keys []jose.JSONWebKey, err error) {
	var set struct{ Keys []json.RawMessage }
	if err := json.Unmarshal(text, &set); err != nil {
		return nil, fmt.Errorf("it is no JSON Web Key Set: %w", err)
	}
	if set.Keys == nil {
		set.Keys = []json.RawMessage{text}
	}
	if len(set.Keys) > maxKeys {
		return nil, fmt.Errorf("it has %d keys, more than %d", len(set.Keys), maxKeys)
	}
	skipped := errors.New("the set is empty")
	for _, encoded := range set.Keys {
		if key, err := parseKey(encoded); err != nil {
			skipped = err
		} else {
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("it has no public key for signatures: %w", skipped)
	}
	return keys, nil
}

func parseKey(encoded []byte) (key jose.JSONWebKey, err error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(encoded, &fields); err != nil {
		return key, err
	}
	for _, name := range []string{"x5c", "x5t", "x5t#S256", "x5u"} { // they add nothing, and some issuers encode them wrongly
		delete(fields, name)
	}
	if encoded, err = json.Marshal(fields); err != nil {
		return key, err
	}
	switch err := key.UnmarshalJSON(encoded); {
	case err != nil:
		return key, err
	case !key.IsPublic():
		return key, errors.New("a key is private or a shared secret")
	case key.Use != "" && key.Use != "sig":
		return key, fmt.Errorf("a key has the use %.20q", key.Use)
	}
	return key, checkStrength(key.Key)
}
