package emqx

import (
	"cmp"
	"crypto/rand"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// An account is a user with a permission in the virtual host. It is an API key if it has a tag of the admin API, and otherwise a user of
// the built-in database. Neither kind of route reaches the other's accounts.
type account struct {
	entry[object.UserSpec]
	permission entry[object.PermissionSpec]
}

// role returns the role of an API key; empty for a user.
func (a account) role() string {
	switch has := func(tag string) bool { return slices.Contains(a.spec.Tags, tag) }; {
	case has(string(management.Administrator)):
		return "administrator"
	case has(string(management.Monitoring)):
		return "viewer"
	case slices.ContainsFunc(object.Tags, has):
		return "publisher"
	}
	return ""
}

var everything = object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"}

func (a account) isSuperuser() bool {
	p := a.permission.spec
	return p.Write == everything.Write && p.Read == everything.Read && len(p.Topics) == 0
}

func (r *request) accounts() (iter.Seq[account], error) {
	permissions, err := loadAll[object.PermissionSpec](r, object.KindPermission, management.Monitoring)
	return func(yield func(account) bool) {
		for p := range permissions {
			if u, err := load[object.UserSpec](r, object.KindUser, p.Name); err == nil && !yield(account{u, p}) {
				return
			}
		}
	}, err
}

// user returns the user that the path names.
func (r *request) user() (account, error) {
	u, noUser := load[object.UserSpec](r, object.KindUser, r.args[0])
	p, noPermission := load[object.PermissionSpec](r, object.KindPermission, r.args[0])
	if a := (account{u, p}); a.role() == "" {
		return a, cmp.Or(noUser, noPermission)
	}
	return account{}, missing("user", r.args[0])
}

// create stores an account whose user does not exist.
func (r *request) create(name string, u object.UserSpec, p object.PermissionSpec) (account, error) {
	a := account{entry[object.UserSpec]{r.key(object.KindUser, name), 0, u}, entry[object.PermissionSpec]{r.key(object.KindPermission, name), 0, p}}
	err := r.apply(a.replace(), a.permission.put())
	if errcode.CodeOf(err) == errcode.Precondition {
		err = errcode.Wrapf(errcode.Precondition, errorCode("ALREADY_EXISTS"), "user %.200q exists already", name)
	}
	return a, err
}

func showUser(a account) fields {
	if a.role() != "" {
		return nil
	}
	return fields{"user_id": a.Name, "is_superuser": a.isSuperuser()}
}

func listUsers(r *request, all iter.Seq[account]) (any, error) {
	return pageOf(r, management.Map(all, showUser), func(f fields) bool {
		return f != nil && strings.Contains(f["user_id"].(string), r.query.Get("like_user_id")) && r.selects("is_superuser", strconv.FormatBool(f["is_superuser"] == true))
	})
}

func getUser(r *request) (any, error) {
	a, err := r.user()
	return showUser(a), err
}

// permissionOf keeps an ordinary user from $SYS and from queues. It decides where no access rule does.
func (a *API) permissionOf(superuser bool) object.PermissionSpec {
	if superuser {
		return everything
	}
	return object.PermissionSpec{Write: a.topics, Read: a.topics, Topics: []object.TopicRule{{Filter: "#", Publish: true, Subscribe: true}}}
}

func createUser(r *request) (any, error) {
	var in struct {
		Name      string `json:"user_id"`
		Password  string `json:"password"`
		Superuser bool   `json:"is_superuser"`
	}
	if err := r.decode(management.Administrator, &in); err != nil {
		return nil, err
	}
	if in.Name == "" || in.Password == "" {
		return nil, invalid("user_id and password are required")
	}
	a, err := r.create(in.Name, object.UserSpec{Password: in.Password}, withAccessRules(r.permissionOf(in.Superuser), in.Name, !in.Superuser))
	return created(showUser(a)), err
}

func updateUser(r *request) (any, error) {
	var in struct {
		Password  string `json:"password"`
		Superuser *bool  `json:"is_superuser"`
	}
	denied := r.decode(management.Administrator, &in)
	a, err := r.user()
	if err = cmp.Or(denied, err); err != nil {
		return nil, err
	}
	a.spec.Password, a.spec.PasswordHash, a.spec.Scram, a.spec.Previous = in.Password, "", nil, nil // without one, the password stays
	changes := []object.Change{a.replace()}
	if in.Superuser != nil && *in.Superuser != a.isSuperuser() {
		roles := a.permission.spec.Roles
		a.permission.spec = r.permissionOf(*in.Superuser)
		a.permission.spec.Roles = roles
		a.permission.spec = withAccessRules(a.permission.spec, a.Name, !*in.Superuser)
		changes = append(changes, a.permission.replace())
	}
	return showUser(a), r.apply(changes...)
}

func deleteUser(r *request, a account) (any, error) {
	return nil, r.apply(deletion(a.Key))
}

func showKey(a account) fields {
	return fields{
		"name": cmp.Or(a.spec.DisplayName, a.Name), "api_key": a.Name, "desc": a.spec.Description, "role": a.role(), "enable": !a.spec.Disabled,
		"expired_at": "infinity", "expired": false,
	}
}

func (r *request) keys() ([]fields, error) {
	all, err := r.accounts()
	if err != nil {
		return nil, err
	}
	keys := []fields{}
	for a := range all {
		if a.role() != "" {
			keys = append(keys, showKey(a))
		}
	}
	return keys, nil
}

func (r *request) keyNamed(name string) (fields, error) {
	all, err := r.keys()
	if i := slices.IndexFunc(all, func(f fields) bool { return f["name"] == name }); i >= 0 {
		return all[i], nil
	}
	return nil, cmp.Or(err, missing("API key", name))
}

func listKeys(r *request) (any, error) { return r.keys() }

func getKey(r *request) (any, error) { return r.keyNamed(r.args[0]) }

// grantsOf returns the tag and the permission of a role; no tag if there is no such role.
func (a *API) grantsOf(role string) (management.Tag, object.PermissionSpec) {
	switch role {
	case "administrator":
		return management.Administrator, everything
	case "viewer":
		return management.Monitoring, object.PermissionSpec{Read: a.topics}
	case "publisher":
		return management.Management, object.PermissionSpec{Write: a.topics}
	}
	return "", object.PermissionSpec{}
}

func createKey(r *request) (any, error) {
	in := struct {
		Name, Desc, Role string
		Enable           bool
		ExpiredAt        moment `json:"expired_at"`
	}{Role: "administrator", Enable: true}
	if err := cmp.Or(r.decode(management.Administrator, &in), checkName("API key", in.Name)); err != nil {
		return nil, err
	}
	tag, permission := r.grantsOf(in.Role)
	switch other, _ := r.keyNamed(in.Name); {
	case tag == "":
		return nil, unsupported("the role", in.Role)
	case !in.ExpiredAt.IsZero():
		return nil, invalid("Turnstone does not support expired_at: leave it out, and delete the key when its time is over")
	case other != nil:
		return nil, exists("API key", in.Name)
	}
	const keyLength = 16
	u := object.UserSpec{Password: rand.Text(), Tags: []string{string(tag)}, DisplayName: in.Name, Description: in.Desc, Disabled: !in.Enable}
	a, err := r.create(strings.ToLower(rand.Text()[:keyLength]), u, permission)
	shown := showKey(a)
	shown["api_secret"] = u.Password
	return shown, err
}

func deleteKey(r *request) (any, error) {
	key, err := r.keyNamed(r.args[0])
	if err != nil {
		return nil, err
	}
	return nil, r.apply(deletion(r.key(object.KindUser, key["api_key"].(string))))
}
