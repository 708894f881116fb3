package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// An administrator among the bootstrap users can always regain access: when the content of the password file changes, while the broker
// runs or between two runs, it becomes the user's password. A password that is set in another way stays until then.

const (
	// formerPassword is how long the replaced password stays valid.
	formerPassword = time.Hour
	// passwordRetry is when a password is set again that the broker could not store.
	passwordRetry = time.Minute
)

// passwordFiles is the state of the password files of administrators. It belongs to start, then to the goroutine of
// watchFiles.
type passwordFiles struct {
	server  *Server
	taken   map[string]string // by user: a hash of the file's content when the broker applied it last; stored in passwordsFile
	seen    map[string]string // by user: the file's content when it was read last
	retryAt time.Time         // zero unless a password could not be set
	// restored: the data come from a backup, perhaps of a broker with other password files. So the passwords in the files
	// are applied although the broker does not know their former contents.
	restored bool
}

// passwordRecord is the content of passwordsFile.
type passwordRecord struct {
	Format int               `json:"format"`
	Taken  map[string]string `json:"taken"`
	// Restored is set by a restore and ends when all files were taken.
	Restored bool `json:"restored,omitempty"`
}

const passwordFormat = 1

// open reads which passwords were taken from files, and takes those that changed since. In a data directory
// without that record the users have their passwords already, so the files' contents count as taken.
func (p *passwordFiles) open(ctx context.Context) error {
	p.taken, p.seen = map[string]string{}, map[string]string{}
	r, err := readPasswordRecord(p.server.options.Config.DataDir)
	if err != nil {
		return err
	}
	maps.Copy(p.taken, r.Taken)
	p.restored = r.Restored
	if p.server.hub.Node().Alone() { // otherwise watchFiles does it: a start must not wait for a quorum
		p.reload(ctx)
	}
	return nil
}

// reload takes the passwords of administrators whose files have changed.
func (p *passwordFiles) reload(ctx context.Context) {
	if time.Now().Before(p.retryAt) || !p.server.hub.Node().Alone() && !p.server.available() {
		return
	}
	p.retryAt = time.Time{}
	for _, u := range p.server.options.Config.Auth.BootstrapUsers {
		if u.PasswordFile == "" || !slices.Contains(u.Tags, catalog.TagAdministrator) {
			continue
		}
		password, err := passwordOf(u)
		if err != nil || password == p.seen[u.Name] { // the file is needed only to change the password
			continue
		}
		if err := p.take(ctx, u, password); err != nil {
			p.server.logger.Error("cannot read the password file of an administrator", "user", u.Name, "file", u.PasswordFile, "error", err)
			p.retryAt = time.Now().Add(passwordRetry)
			continue
		}
		p.seen[u.Name] = password
	}
	if p.restored && p.retryAt.IsZero() {
		p.restored = false
		if err := p.save(); err != nil {
			p.server.logger.Warn("cannot record that the passwords of administrators were taken from their files", "error", err)
		}
	}
}

// take gives an administrator the password of its file, unless the broker has taken that one before.
func (p *passwordFiles) take(ctx context.Context, u config.BootstrapUser, password string) error {
	taken, known := p.taken[u.Name]
	if known && auth.Verify(taken, password) {
		return nil
	}
	if known || p.restored {
		if err := p.setPassword(ctx, u, password); err != nil {
			return err
		}
		p.server.logger.Warn("the password file of an administrator has changed: its password is valid", "user", u.Name, "file", u.PasswordFile, "formerValidFor", formerPassword)
	}
	hash, err := auth.Hash(password)
	if err != nil {
		return err
	}
	p.taken[u.Name] = hash
	return p.save()
}

func (p *passwordFiles) save() error {
	return passwordRecord{passwordFormat, p.taken, p.restored}.write(p.server.options.Config.DataDir)
}

func (r passwordRecord) write(dir string) error { return writeRecord(dir, passwordsFile, r) }

// readPasswordRecord returns an empty record when the directory has none.
func readPasswordRecord(dir string) (r passwordRecord, err error) {
	path := filepath.Join(dir, passwordsFile)
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return passwordRecord{Format: passwordFormat}, nil
	}
	if err != nil {
		return r, fmt.Errorf("read record of password files: %w", err)
	}
	if err := json.Unmarshal(b, &r); err != nil || r.Format != passwordFormat {
		return r, fmt.Errorf("%s is damaged or of a later version: delete it to keep the passwords that the users have", path)
	}
	return r, nil
}

// setPassword changes the password of an administrator, also of a user that has an owner or has lost the tag. A user that was deleted is
// created again as on the first day.
func (p *passwordFiles) setPassword(ctx context.Context, u config.BootstrapUser, password string) error {
	user, exists := p.server.hub.Catalog().Get(object.Key{Kind: object.KindUser, Name: u.Name})
	if !exists {
		changes, err := firstUsers([]config.BootstrapUser{u})
		if err != nil {
			return err
		}
		return p.server.applyAll(ctx, catalog.Anyone, slices.DeleteFunc(changes, func(c object.Change) bool { return c.Kind == object.KindVirtualHost }))
	}
	spec, err := object.Decode[object.UserSpec](user)
	if err != nil {
		return err
	}
	if !slices.Contains(spec.Tags, catalog.TagAdministrator) {
		spec.Tags = append(spec.Tags, catalog.TagAdministrator)
	} else if !p.server.hub.Node().Alone() && auth.Verify(spec.PasswordHash, password) {
		return nil // another member has set it; a second change would end the former password early
	}
	spec.PasswordHash, spec.Scram, spec.Previous = "", nil, nil // those of the present password
	spec.Password, spec.OverlapSeconds = password, int64(formerPassword/time.Second)
	o, err := object.New(object.KindUser, "", u.Name, spec)
	if err != nil {
		return err
	}
	return p.server.applyAll(ctx, catalog.Anyone, []object.Change{{Object: o}})
}
