package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/listener"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// The first start with a dialect of fleets creates credentials. Later starts do not create them again, so an administrator can
// delete them. Every start writes client.env.

// firstDevice is the name of the device that a trial creates.
const firstDevice = "first-device"

// A fleetTrial is the start of a broker with a dialect of fleets.
type fleetTrial struct {
	*Server
	dialect   fleetDialect
	fleet     config.Fleet
	dir       string // absolute
	addresses []netip.AddrPort
	authority string // the file of a generated one; empty for none
}

// beginFleetTrial returns the certificates of the listeners for devices, if it has generated them.
func (s *Server) beginFleetTrial(ctx context.Context, addresses []netip.AddrPort, hasCertificate bool) (generated *listener.Certificates, err error) {
	fleets := s.options.Config.AllFleets()
	t := &fleetTrial{Server: s, dialect: fleetDialects[s.options.Config.Dialect], addresses: addresses}
	t.fleet = fleets[slices.IndexFunc(fleets, func(f config.Fleet) bool { return f.Dialect == s.options.Config.Dialect })]
	if t.dir, err = filepath.Abs(s.options.Config.DataDir); err == nil && !hasCertificate && len(addresses) > 0 {
		generated, err = t.generateCertificate(fleets)
	}
	if err != nil {
		return nil, fmt.Errorf("generate a certificate for the listeners of devices: %w", err)
	}
	variables, isFirst, err := t.dialect.begin(ctx, t)
	if err != nil {
		return nil, fmt.Errorf("create the first credentials for the dialect %s: %w", t.fleet.Dialect, err)
	}
	return generated, t.tellClients(variables, isFirst)
}

func (s *Server) hasDocumentsIn(vhost string) bool {
	v, err := s.hub.VirtualHost(vhost)
	return err == nil && v.Documents().Len() > 0
}

func (t *fleetTrial) has(file string) bool {
	_, err := os.Stat(filepath.Join(t.dir, file))
	return err == nil
}

func (t *fleetTrial) generateCertificate(fleets []config.Fleet) (*listener.Certificates, error) {
	var names []string
	for _, f := range fleets {
		names = append(append(names, f.HostNames...), f.Endpoint)
	}
	if t.dialect.hostNames != nil {
		names = append(names, t.dialect.hostNames(t.fleet)...)
	}
	if err := ensureIssued(t.dir, t.addresses, names); err != nil {
		return nil, err
	}
	t.authority = filepath.Join(t.dir, authorityFile)
	return t.sockets.Certificates.Showing(filepath.Join(t.dir, issuedFile), filepath.Join(t.dir, issuedKeyFile))
}

// createOnce is for first credentials of which the broker keeps only hashes. It returns their secrets, which it keeps in a file. At the first
// start these are the fresh ones, and it calls create. That must be repeatable, since the next start calls it again after an interruption.
// There are no secrets for a fleet that had documents before.
func (t *fleetTrial) createOnce(fresh map[string]string, create func(secrets map[string]string) error) (_ map[string]string, isFirst bool, err error) {
	var file struct {
		Secrets map[string]string `json:"secrets"`
		Created bool              `json:"created"`
	}
	save := func() error {
		text, _ := json.Marshal(file) // it is plain data
		return writeFile(t.dir, firstSecretsFile, text, privateFile)
	}
	switch text, err := os.ReadFile(filepath.Join(t.dir, firstSecretsFile)); {
	case errors.Is(err, fs.ErrNotExist) && t.hasDocumentsIn(t.fleet.VirtualHost):
		return nil, false, nil
	case errors.Is(err, fs.ErrNotExist):
		file.Secrets = fresh
	case err != nil:
		return nil, false, err
	case json.Unmarshal(text, &file) != nil:
		return nil, false, fmt.Errorf("%s is damaged: delete it", firstSecretsFile)
	case file.Created:
		return file.Secrets, false, nil
	}
	if err = save(); err == nil {
		err = create(file.Secrets)
	}
	if file.Created = true; err == nil {
		err = save()
	}
	return file.Secrets, true, err
}

// createUser creates a user who may do everything in the fleet. It is no administrator, so guest goes on working until there is one.
func (t *fleetTrial) createUser(ctx context.Context, name string, user object.UserSpec) error {
	user.Tags = append(user.Tags, string(management.Policymaker))
	return t.createUserWith(ctx, name, user, allPermissions)
}

var allPermissions = object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"}

// createUserWith creates a user with a permission in the fleet, unless there is such a user.
func (t *fleetTrial) createUserWith(ctx context.Context, name string, user object.UserSpec, permission object.PermissionSpec) error {
	if t.hub.Authority().HasUser(name) {
		return nil
	}
	var changes []object.Change
	add := func(kind object.Kind, vhost, name string, spec any) {
		o, _ := object.New(kind, vhost, name, spec) // the specs are plain data
		changes = append(changes, object.Change{Object: o})
	}
	add(object.KindVirtualHost, "", t.fleet.VirtualHost, object.VirtualHostSpec{})
	add(object.KindUser, "", name, user)
	add(object.KindPermission, t.fleet.VirtualHost, name, permission)
	return t.applyWith(ctx, "", slices.DeleteFunc(changes, t.provisioner.namesExistingHost), hub.ApplyOptions{KeepGuest: true})
}

// A clientVariable is a line of client.env. One without a value is left out.
type clientVariable struct {
	name, value string
	isSecret    bool
}

// tellClients writes the variables with which clients connect, and prints them. Secrets are printed only once, since the output may go
// into a log.
func (t *fleetTrial) tellClients(variables []clientVariable, printsSecrets bool) error {
	var written, printed strings.Builder
	for _, v := range variables {
		if v.value == "" {
			continue
		}
		line := "export " + shellAssignment(v.name, v.value)
		if written.WriteString(line); printsSecrets || !v.isSecret {
			printed.WriteString(line)
		}
	}
	if err := writeFile(t.dir, clientEnvFile, []byte(written.String()), privateFile); err != nil {
		t.logger.Warn("cannot write "+clientEnvFile, "error", err) // a broker on a full disk has to start
	}
	if t.options.PrintTo == nil {
		return nil
	}
	_, err := io.WriteString(t.options.PrintTo, "# To connect, source "+filepath.Join(t.dir, clientEnvFile)+", and run for example: "+t.dialect.hint+"\n"+printed.String())
	return err
}
