package compat

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// The first start with a dialect of fleets creates credentials. Later starts do not create them again, so an administrator can
// delete them. Every start writes client.env.

// FirstDevice is the name of the device that a trial creates.
const FirstDevice = "first-device"

// The files that trials write into the data directory.
const (
	ClientEnvFile      = "client.env"
	FirstSecretsFile   = "first-secrets.json"
	FirstDeviceFile    = FirstDevice + ".crt"
	FirstDeviceKeyFile = FirstDevice + ".key"
)

// The modes of files in the data directory.
const (
	PrivateFile fs.FileMode = 0o600
	PublicFile  fs.FileMode = 0o644 // for clients, which may run as another user
)

// A Trial is the start of a broker with a dialect of fleets.
type Trial struct {
	*Broker
	Fleet     config.Fleet
	Dir       string           // the data directory, absolute
	Addresses []netip.AddrPort // of the iot and iots listeners
	Authority string           // the file of a generated authority; empty for none
	Listeners []client.Listener
}

// Run creates the vendor's first credentials, writes the variables with which clients connect, and prints them. Secrets are printed only
// once, since the output may go into a log.
func (t *Trial) Run(ctx context.Context, v Vendor) error {
	variables, isFirst, err := v.BeginTrial(ctx, t)
	if err != nil {
		return fmt.Errorf("create the first credentials for the dialect %s: %w", t.Fleet.Dialect, err)
	}
	written, printed := "", "# To connect, source "+filepath.Join(t.Dir, ClientEnvFile)+", and run for example: "+v.Hint+"\n"
	for _, variable := range variables {
		if variable.Value == "" {
			continue
		}
		line := "export " + Assignment(variable.Name, variable.Value)
		written += line
		if isFirst || !variable.IsSecret {
			printed += line
		}
	}
	return t.TellClients(written, PrivateFile, printed)
}

// HasDocuments reports whether the fleet has stored anything.
func (t *Trial) HasDocuments() bool {
	v, err := t.Hub.VirtualHost(t.Fleet.VirtualHost)
	return err == nil && v.Documents().Len() > 0
}

// Has reports whether the data directory has a file.
func (t *Trial) Has(file string) bool {
	_, err := os.Stat(filepath.Join(t.Dir, file))
	return err == nil
}

// CreateOnce is for first credentials of which the broker keeps only hashes. It returns their secrets, which it keeps in a file. At the first
// start these are the fresh ones, and it calls create. That must be repeatable, since the next start calls it again after an interruption.
// There are no secrets for a fleet that had documents before.
func (t *Trial) CreateOnce(fresh map[string]string, create func(secrets map[string]string) error) (_ map[string]string, isFirst bool, err error) {
	var file struct {
		Secrets map[string]string `json:"secrets"`
		Created bool              `json:"created"`
	}
	save := func() error {
		text, _ := json.Marshal(file) // it is plain data
		return t.WriteFile(t.Dir, FirstSecretsFile, text, PrivateFile)
	}
	switch text, err := os.ReadFile(filepath.Join(t.Dir, FirstSecretsFile)); {
	case errors.Is(err, fs.ErrNotExist) && t.HasDocuments():
		return nil, false, nil
	case errors.Is(err, fs.ErrNotExist):
		file.Secrets = fresh
	case err != nil:
		return nil, false, err
	case json.Unmarshal(text, &file) != nil:
		return nil, false, fmt.Errorf("%s is damaged: delete it", FirstSecretsFile)
	case file.Created:
		return file.Secrets, false, nil
	}
	if err = save(); err == nil {
		err = create(file.Secrets)
	}
	file.Created = true
	if err == nil {
		err = save()
	}
	return file.Secrets, true, err
}

// CreateUser creates a user who may do everything in the fleet. That user is no administrator, so guest works until an administrator exists.
func (t *Trial) CreateUser(ctx context.Context, name string, user object.UserSpec) error {
	user.Tags = append(user.Tags, string(management.Policymaker))
	return t.CreateUserWith(ctx, name, user, AllPermissions)
}

// AllPermissions allow everything in a virtual host.
var AllPermissions = object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"}

// CreateUserWith creates a user with a permission in the fleet, unless there is such a user.
func (t *Trial) CreateUserWith(ctx context.Context, name string, user object.UserSpec, permission object.PermissionSpec) error {
	if t.Hub.Authority().HasUser(name) {
		return nil
	}
	var changes []object.Change
	add := func(kind object.Kind, vhost, name string, spec any) {
		o, _ := object.New(kind, vhost, name, spec) // the specs are plain data
		changes = append(changes, object.Change{Object: o})
	}
	if _, err := t.Hub.VirtualHost(t.Fleet.VirtualHost); err != nil {
		add(object.KindVirtualHost, "", t.Fleet.VirtualHost, object.VirtualHostSpec{})
	}
	add(object.KindUser, "", name, user)
	add(object.KindPermission, t.Fleet.VirtualHost, name, permission)
	results, err := management.ApplyAs(ctx, t.Hub, t.Actor, "", changes, hub.ApplyOptions{KeepGuest: true})
	return cmp.Or(err, management.RefusalIn(results))
}

// A Variable is a line of client.env. One without a value is left out.
type Variable struct {
	Name, Value string
	IsSecret    bool
}

// Assignment returns a line of a shell script that sets a variable.
func Assignment(name, value string) string {
	return name + "='" + strings.ReplaceAll(value, "'", `'\''`) + "'\n"
}

// TellClients writes one text into client.env, and prints the other.
func (b *Broker) TellClients(written string, mode fs.FileMode, printed string) error {
	if err := b.WriteFile(b.Config.DataDir, ClientEnvFile, []byte(written), mode); err != nil {
		b.Logger.Warn("cannot write "+ClientEnvFile, "error", err) // a broker on a full disk has to start
	}
	if b.PrintTo == nil {
		return nil
	}
	_, err := io.WriteString(b.PrintTo, printed)
	return err
}
