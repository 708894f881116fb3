package cli

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
)

// Variables that name the first user, each behind one of the prefixes: the second is that of RabbitMQ's container image, so that
// compose files for it continue working.
const (
	variableUser         = "USER"
	variablePassword     = "PASS"
	variablePasswordFile = "PASS_FILE"
	variableVirtualHost  = "VHOST"

	// variableGenerated names the user that has a generated password when no other variable names one; the container image sets it.
	variableGenerated = "TURNSTONE_GENERATED_USER"
)

const ownPrefix, rabbitPrefix = "TURNSTONE_DEFAULT_", "RABBITMQ_DEFAULT_"

// firstUser is the administrator that the variables of the environment ask for. Without a name there is none; without a password the
// broker generates one.
type firstUser struct{ config.BootstrapUser }

func (u firstUser) generated() bool { return u.Name != "" && u.Password == "" && u.PasswordFile == "" }

// public reports whether the variables themselves set a well-known password, such as guest of guest.
func (u firstUser) public() bool { return auth.IsDefaultPassword(u.Name, u.Password) }

// namedUserOf returns the fields of the first user that variables set.
func namedUserOf(getenv func(string) string) (u config.BootstrapUser) {
	value := func(variable string) string { return cmp.Or(getenv(ownPrefix+variable), getenv(rabbitPrefix+variable)) }
	u.Name, u.Password, u.PasswordFile = value(variableUser), value(variablePassword), value(variablePasswordFile)
	if host := value(variableVirtualHost); host != "" {
		u.VirtualHosts = slices.Compact([]string{"/", host})
	}
	return u
}

// firstUserOf reads the variables by getenv.
func firstUserOf(getenv func(string) string) (u firstUser, err error) {
	u.BootstrapUser = namedUserOf(getenv)
	if u.Password != "" && u.PasswordFile != "" {
		return u, fmt.Errorf("variables %[1]s%[2]s and %[1]s%[3]s are mutually exclusive: set one of them", ownPrefix, variablePassword, variablePasswordFile)
	}
	switch {
	case u.Name != "":
	case u.Password != "" || u.PasswordFile != "" || u.VirtualHosts != nil:
		u.Name = auth.GuestName // as in RabbitMQ
	default:
		u.Name = getenv(variableGenerated)
	}
	if u.Tags = []string{catalog.TagAdministrator}; u.VirtualHosts == nil {
		u.VirtualHosts = []string{"/"}
	}
	return u, nil
}
