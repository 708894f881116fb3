package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/sas"
)

// An encryptionKey is the file with the secret under which shared access keys are stored.
type encryptionKey struct {
	path       string
	configured bool
	clustered  bool

	mu sync.Mutex // held while the file is read or generated
}

func newEncryptionKey(c config.Config) *encryptionKey {
	k := &encryptionKey{path: c.Auth.EncryptionKeyFile, configured: c.Auth.EncryptionKeyFile != "", clustered: c.PeerListener() != ""}
	if !k.configured {
		k.path = filepath.Join(c.DataDir, encryptionKeyFile)
	}
	return k
}

// check reads a configured file when the broker starts.
func (k *encryptionKey) check(context.Context) (err error) {
	if k.configured {
		const create = false
		_, err = k.read(create)
	}
	return err
}

// read is sas.Options.Secret. Only a single node generates the file: the members of a cluster need the same one.
func (k *encryptionKey) read(create bool) ([]byte, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	content, err := os.ReadFile(k.path)
	if errors.Is(err, fs.ErrNotExist) && !k.configured {
		switch {
		case k.clustered:
			return nil, errors.New("this member has no encryption key: set auth.encryptionKeyFile to the same file on every member of the cluster")
		case !create:
			return nil, fmt.Errorf("%s is missing: restore it from a copy, or set the keys again", k.path)
		}
		content = []byte(sas.NewKey() + "\n")
		err = writeFile(filepath.Dir(k.path), encryptionKeyFile, content, privateFile)
	}
	if err != nil {
		return nil, fmt.Errorf("auth.encryptionKeyFile: %w", err)
	}
	secret := bytes.TrimSpace(content)
	if len(secret) < sas.MinSecretBytes {
		return nil, fmt.Errorf("auth.encryptionKeyFile: %s has fewer than %d bytes: fill it with openssl rand -base64 32", k.path, sas.MinSecretBytes)
	}
	return secret, nil
}
