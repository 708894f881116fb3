package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/sealing"
	"github.com/turnstone-mq/turnstone/broker/internal/compat"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A node seals with the key of auth.encryptionKeyFile, or else with the file encryptionKeyFile of its data directory, which it generates.
// It opens with these and with every other key in that directory, such as one from a backup.
//
// The members of a cluster give each other the keys of their data directories, over their connections and never through the log, which
// backups have. Two members that generate a key at the same moment thus end with both keys, and need no agreement. A configured key is
// given to no peer, so it reaches no data directory.

// encryptionKeys are the files with the keys under which secrets are sealed. It implements sealing.Keys.
type encryptionKeys struct {
	dir        string
	configured string                  // the path of a file; empty for none
	hub        atomic.Pointer[hub.Hub] // nil until it is open
	// trade gives keys to the peers, and returns theirs. It is nil on a single node, and until the node answers its peers.
	trade  atomic.Pointer[func(own [][]byte) ([][]byte, error)]
	shared atomic.Bool // the peers have got all keys of the directory

	mu sync.Mutex // held while the files are read or written
}

func newEncryptionKeys(c config.Config) *encryptionKeys {
	return &encryptionKeys{dir: c.DataDir, configured: c.Auth.EncryptionKeyFile}
}

// check reads the files when the broker starts.
func (k *encryptionKeys) check(context.Context) error {
	const create = false
	if _, err := k.Read(create); !errors.Is(err, errNoKey) {
		return err
	}
	return nil
}

// exist reports whether the node has a key.
func (k *encryptionKeys) exist() bool {
	const create = false
	_, err := k.Read(create)
	return !errors.Is(err, errNoKey)
}

var errNoKey = errors.New("the encryption key is missing")

func (k *encryptionKeys) Read(create bool) ([][]byte, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	keys, err := k.storedLocked()
	if err != nil {
		return nil, err
	}
	if k.configured != "" {
		key, err := readEncryptionKey(k.configured)
		if err != nil {
			return nil, fmt.Errorf("auth.encryptionKeyFile: %w", err)
		}
		return slices.Insert(keys, 0, key), nil
	}
	if len(keys) > 0 {
		return keys, nil
	}
	if !create {
		return nil, fmt.Errorf("%w: copy %s of the broker that wrote the data to %s, or write the secret again", errNoKey, encryptionKeyFile, k.dir)
	}
	if h := k.hub.Load(); h != nil && h.Node().AwaitsLevel(feature.Fates) {
		return nil, errors.New("older members take no generated encryption key: upgrade them, or set auth.encryptionKeyFile to the same file on every member")
	}
	key := []byte(object.NewAccessKey())
	k.shared.Store(false)
	return [][]byte{key}, writeFile(k.dir, encryptionKeyFile, append(slices.Clone(key), '\n'), compat.PrivateFile)
}

// storedLocked returns the keys of the data directory, the node's own one first.
func (k *encryptionKeys) storedLocked() (keys [][]byte, err error) {
	entries, err := os.ReadDir(k.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, e := range slices.Backward(entries) { // a dot sorts behind a hyphen
		if !isEncryptionKey(e.Name()) {
			continue
		}
		key, err := readEncryptionKey(filepath.Join(k.dir, e.Name()))
		if err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	return keys, nil
}

func isEncryptionKey(file string) bool {
	isOther, _ := filepath.Match("encryption-*.key", file) // the pattern is valid
	return isOther || file == encryptionKeyFile
}

// encryptionKeyName returns the name of the file for a key beside encryptionKeyFile.
func encryptionKeyName(key []byte) string {
	const digits = 16
	return "encryption-" + object.SumOf(key).String()[:digits] + ".key"
}

// readEncryptionKey returns the bytes of a file without the space around them.
func readEncryptionKey(path string) ([]byte, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	key := bytes.TrimSpace(content)
	if len(key) < sealing.MinKeyBytes {
		return nil, fmt.Errorf("%s has fewer than %d bytes: restore it from a copy, or fill a new one with openssl rand -base64 32", path, sealing.MinKeyBytes)
	}
	return key, nil
}

// merge stores the keys that the data directory lacks, and returns all that it has.
func (k *encryptionKeys) merge(others [][]byte) ([][]byte, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	keys, err := k.storedLocked()
	if err != nil {
		return nil, err
	}
	for _, key := range others {
		if len(key) < sealing.MinKeyBytes || slices.ContainsFunc(keys, func(own []byte) bool { return bytes.Equal(own, key) }) {
			continue
		}
		name := encryptionKeyName(key)
		if len(keys) == 0 {
			name = encryptionKeyFile
		}
		if err := writeFile(k.dir, name, append(slices.Clone(key), '\n'), compat.PrivateFile); err != nil {
			return nil, fmt.Errorf("store an encryption key: %w", err)
		}
		keys = append(keys, key)
	}
	return keys, nil
}

func (k *encryptionKeys) Share() error {
	if !k.exist() { // a peer may have one
		if err := k.exchange(); err != nil {
			return err
		}
	}
	const create = true
	if _, err := k.Read(create); err != nil || k.configured != "" || k.shared.Load() {
		return err
	}
	return k.exchange()
}

// exchange gives the keys of the data directory to the peers, and takes theirs.
func (k *encryptionKeys) exchange() error {
	trade := k.trade.Load()
	if trade == nil {
		return nil
	}
	own, err := k.merge(nil)
	if err != nil {
		return err
	}
	others, silent := (*trade)(own)
	all, err := k.merge(others)
	if err = errors.Join(err, silent); err != nil {
		return fmt.Errorf("cannot share the encryption key with the other members: %w", err)
	}
	k.shared.Store(len(all) == len(own))
	return nil
}

const (
	// keyCheckInterval is how often a member looks for a reason to exchange keys.
	keyCheckInterval = 250 * time.Millisecond
	// keyExchangeInterval is how often it exchanges them without one, such as for a key that was copied into its directory.
	keyExchangeInterval = 10 * time.Second
)

// shareKeys has a member exchange keys with its peers: at first, whenever the members change, and from time to time.
func (s *Server) shareKeys(ctx context.Context) error {
	if s.peers == nil {
		return nil
	}
	trade := func(own [][]byte) ([][]byte, error) { return s.management.Cluster.TradeKeys(ctx, own) }
	s.encryption.trade.Store(&trade)
	s.runServices(ctx, func(ctx context.Context) {
		var met []string
		for last := (time.Time{}); ; {
			_, online := s.hub.Node().MemberNodes()
			if !s.encryption.shared.Load() || !slices.Equal(online, met) || time.Since(last) >= keyExchangeInterval {
				if err := s.encryption.exchange(); err == nil {
					met, last = online, time.Now()
				} else {
					s.logger.Debug("encryption keys are exchanged again", "error", err)
				}
			}
			if !syncs.Sleep(keyCheckInterval, ctx.Done()) {
				return
			}
		}
	})
	return nil
}
