package server

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/compat"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/textfile"
)

// InitialPasswordFile is the file of the data directory with the password of Options.GeneratedUser.
const InitialPasswordFile = "initial-password"

// A provisioner creates the objects that the start of a server asks for: its first users, its definitions and its declared objects.
type provisioner struct {
	server *Server
	// firstRevision is the first revision that this start has written for its first users; zero if it has created none.
	firstRevision uint64
}

// bootstrap creates the first users, as long as there is none. If there are users without an administrator among them, as
// after an import, it creates the administrators alone: there would be no other way into the admin API. They have no owner,
// so that an owner that applies them later takes them over. One of several members creates none: their founder has.
func (p *provisioner) bootstrap(ctx context.Context) error {
	wanted := p.server.options.Config.Auth.BootstrapUsers
	users, _ := p.server.hub.Catalog().Users()
	if !p.server.hub.Node().Alone() {
		if users == 0 && len(wanted) > 0 {
			p.server.logger.Warn("the first users are not created: this node is one of several members", "remedy", "turnstone user add")
		}
		return nil
	}
	if users > 0 {
		wanted = slices.DeleteFunc(slices.Clone(wanted), func(u config.BootstrapUser) bool { return !slices.Contains(u.Tags, catalog.TagAdministrator) })
	}
	if p.administrators() > 0 {
		for _, u := range wanted {
			if u.Password != "" {
				p.server.logger.Info("the first user was not created: an administrator exists", "user", u.Name)
			}
		}
		return p.server.hub.EndKeptGuest(ctx) // in case that the broker stopped just before
	}
	if len(wanted) == 0 {
		return nil
	}
	return p.createUsers(ctx, wanted)
}

// administrators returns their number without the kept guest, which only stands in for the first one.
func (p *provisioner) administrators() int {
	_, n := p.server.hub.Catalog().Users()
	if p.server.hub.Authority().KeepsGuest() {
		n--
	}
	return n
}

// generateUser makes the administrator whose password the broker chooses. The file has the password before the user exists: a start that
// fails in between chooses another one.
func (p *provisioner) generateUser(ctx context.Context) error {
	u := p.server.options.GeneratedUser
	if u.Name == "" || p.administrators() > 0 || !p.server.hub.Node().Alone() {
		return nil
	}
	if p.server.options.Config.MQTT.DynamicSecurityFile != "" && p.server.hub.Authority().HasUser(u.Name) {
		u.Name = "turnstone-" + u.Name // the imported client keeps its password
	}
	u.Password = rand.Text()
	dir := p.server.options.Config.DataDir
	if err := writeFile(dir, InitialPasswordFile, []byte(u.Password+"\n"), compat.PrivateFile); err != nil {
		return fmt.Errorf("write the password of the first user: %w", err)
	}
	p.server.logger.Log(ctx, max(slog.LevelWarn, p.server.level.Level()), "first user is created with a generated password", "user", u.Name,
		"file", filepath.Join(dir, InitialPasswordFile), "read", "docker exec CONTAINER /turnstone initial-password")
	return p.createUsers(ctx, []config.BootstrapUser{u})
}

func (p *provisioner) createUsers(ctx context.Context, users []config.BootstrapUser) error {
	changes, err := firstUsers(users)
	if err != nil {
		return err
	}
	changes = slices.DeleteFunc(changes, p.namesExistingHost)
	p.firstRevision = p.server.hub.Catalog().Revision() + 1
	if err := p.server.applyAll(ctx, "", changes); err != nil {
		return fmt.Errorf("create the first users: %w", err)
	}
	return nil
}

// applyAll applies changes, and returns the first refusal as an error.
func (s *Server) applyAll(ctx context.Context, owner string, changes []object.Change) error {
	results, err := management.ApplyAs(ctx, s.hub, s.actor(viaConfiguration), owner, changes, hub.ApplyOptions{})
	return cmp.Or(err, management.RefusalIn(results))
}

// namesExistingHost reports whether a change is that of a virtual host that exists, possibly with limits or an owner.
func (p *provisioner) namesExistingHost(c object.Change) bool {
	_, err := p.server.hub.VirtualHost(c.Name)
	return c.Kind == object.KindVirtualHost && err == nil
}

// firstUsers returns the objects of users with all rights in their virtual hosts.
func firstUsers(users []config.BootstrapUser) ([]object.Change, error) {
	changes := make(map[object.Key]object.Change)
	add := func(kind object.Kind, vhost, name string, spec any) {
		o, _ := object.New(kind, vhost, name, spec) // the specs are plain data
		changes[o.Key] = object.Change{Object: o}
	}
	for _, u := range users {
		password, err := passwordOf(u)
		if err != nil {
			return nil, err
		}
		add(object.KindUser, "", u.Name, object.UserSpec{Password: password, Tags: u.Tags})
		hosts := u.VirtualHosts
		if len(hosts) == 0 {
			hosts = []string{"/"}
		}
		for _, host := range hosts {
			add(object.KindPermission, host, u.Name, object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"})
			if host != "/" { // the default virtual host is there, possibly with limits
				add(object.KindVirtualHost, "", host, object.VirtualHostSpec{})
			}
		}
	}
	return slices.SortedFunc(maps.Values(changes), func(a, b object.Change) int { return a.Compare(b.Key) }), nil
}

func passwordOf(u config.BootstrapUser) (string, error) {
	if u.Password != "" {
		return u.Password, nil
	}
	b, err := os.ReadFile(u.PasswordFile)
	if err != nil {
		return "", fmt.Errorf("password of user %q: %w", u.Name, err)
	}
	if b, err = textfile.Decode(b); err != nil {
		return "", fmt.Errorf("password of user %q: %s: %w", u.Name, u.PasswordFile, err)
	}
	p := strings.TrimRight(string(b), "\r\n")
	if p == "" {
		return "", fmt.Errorf("password of user %q: %s is empty", u.Name, u.PasswordFile)
	}
	return p, nil
}
