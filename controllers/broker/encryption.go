package broker

import (
	"bytes"
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// minKeyBytes is the size of the shortest encryption key with which a broker starts.
const minKeyBytes = 32

// encryptionKey maintains the Secret under whose key a broker with spec.serviceBus, spec.fleets or spec.credentials.encryptionKey seals
// secrets. The key is copied or generated once. It stays in use without those fields, since the data may have secrets that need it. Other
// brokers generate a key in their data directories.
func encryptionKey(ctx context.Context, s *scope) (wait, error) {
	if !resource.MountsKey(s.broker) {
		err := s.Client.Get(ctx, client.ObjectKeyFromObject(resource.Encryption(s.broker, nil)), &corev1.Secret{})
		s.keepsEncryption = err == nil
		return wait{}, client.IgnoreNotFound(err)
	}
	old, err := s.secret(ctx, resource.Encryption(s.broker, nil))
	if err != nil {
		return wait{}, err
	}
	given, no, err := s.givenKey(ctx)
	key := old.Data[resource.KeyEncryption]
	switch {
	case err != nil:
		return wait{}, err
	case no != nil:
		s.noteTrouble(condition.CredentialsReady, no)
		if len(key) == 0 {
			return wait{no.reason, no.message, no.after}, nil
		}
	case len(key) == 0 && given != nil:
		key = given
	case len(key) == 0:
		key = []byte(object.NewAccessKey())
	case given != nil && !bytes.Equal(given, bytes.TrimSpace(key)):
		no = &trouble{condition.SecretUnusable, fmt.Sprintf(
			"spec.credentials.encryptionKey differs from the key that seals the broker's secrets, which stays in use: copy %s of Secret %s to Secret %s",
			resource.KeyEncryption, old.Name, s.broker.Spec.Credentials.EncryptionKey.Name), true, pollInterval}
		s.noteTrouble(condition.CredentialsReady, no)
		s.hold(no) // a recovery would get a key that opens nothing
	}
	_, err = s.keep(ctx, old, resource.Encryption(s.broker, key))
	return wait{}, err
}

// givenKey returns the key of spec.credentials.encryptionKey; nil if the spec names none, or with a trouble.
func (s *scope) givenKey(ctx context.Context) ([]byte, *trouble, error) {
	c := s.broker.Spec.Credentials
	if c == nil || c.EncryptionKey == nil {
		return nil, nil, nil
	}
	secret, no, err := s.foreignSecret(ctx, c.EncryptionKey.Name)
	if no != nil || err != nil {
		return nil, no, err
	}
	key := bytes.TrimSpace(secret.Data[c.EncryptionKey.Key])
	if len(key) < minKeyBytes {
		return nil, &trouble{condition.SecretUnusable, fmt.Sprintf(
			"Secret %q has no key %q with at least %d bytes: spec.credentials.encryptionKey reads it; openssl rand -base64 32 makes one",
			secret.Name, c.EncryptionKey.Key, minKeyBytes), true, pollInterval}, nil
	}
	return key, nil, nil
}
