package manage

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/internal/textfile"
)

// DefaultURL is the admin API of a broker that was started without flags.
const DefaultURL = "http://127.0.0.1:15672"

// guest is the name and the password of the user of a broker without users.
const guest = "guest"

// A Target is the Connector of the program turnstone: the flags that name a broker and a user.
//
// Flags have precedence over variables, and variables over the context. A context is used as a whole or not at all: a
// URL from a flag or a variable gets none of its fields, and --context ignores the variables.
type Target struct {
	cmd                                  *cobra.Command
	url, user, passwordFile, ca, context string
}

// AddFlags adds the target's flags to a command.
func (t *Target) AddFlags(cmd *cobra.Command) {
	t.cmd = cmd
	set := cmd.Flags()
	set.StringVar(&t.url, "url", "", "`URL` of the broker's admin API (default $TURNSTONE_URL, the context, or "+DefaultURL+")")
	set.StringVar(&t.user, "user", "", "log in as `NAME[:PASSWORD]` (default $TURNSTONE_USER, the context, or guest:guest)")
	set.StringVar(&t.passwordFile, "password-file", "", "`FILE` with the password of --user; - is standard input (default $TURNSTONE_PASSWORD, or a prompt)")
	set.StringVar(&t.ca, "ca", "", "`FILE` with the authorities of the broker's certificate (default $TURNSTONE_CA, the context, or the system's)")
	set.StringVar(&t.context, "context", "", "`NAME` of a saved broker (default $TURNSTONE_CONTEXT, or the current one)")
	cmd.RegisterFlagCompletionFunc("context", CompleteContexts) //nolint:errcheck // the flag exists
}

// Connect implements Connector. It makes no request, so its errors are mistakes in flags, variables or files.
func (t *Target) Connect(_ context.Context, prompts bool) (Broker, error) {
	b, err := t.resolve(prompts)
	if err != nil {
		return b, Usage(err)
	}
	b.Close, b.Remedy = b.Client.Close, func(err error) error { return remedy(b, err) }
	return b, nil
}

// remedy is the Broker.Remedy of a Target.
func remedy(b Broker, err error) error {
	var refusal *client.Error
	var network *net.OpError
	switch {
	case errors.As(err, &refusal) && refusal.Status == http.StatusUnauthorized:
		return fmt.Errorf("%s refuses the user %q: %s; set --user, or save a login with \"turnstone context set\"", b.URL, b.User, refusal.Message)
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return fmt.Errorf("%w; check the host name, or give the certificate's authority with --ca", err)
	case errors.As(err, &network) && network.Op == "dial":
		return fmt.Errorf("cannot reach %s: %w; start the broker, or name another with --url or --context", b.URL, network.Err)
	}
	return nil
}

func (t *Target) resolve(prompts bool) (Broker, error) {
	c, err := t.chooseContext()
	if err != nil {
		return Broker{}, err
	}
	if user := cmp.Or(t.user, t.variable("USER")); user != "" && user != c.User {
		c.User, c.Password, c.PasswordFile = user, "", ""
	}
	c.CA = cmp.Or(t.ca, t.variable("CA"), c.CA)
	address, err := ParseURL(c.URL)
	if err != nil {
		return Broker{}, err
	}
	if c.User == "" && address.User != nil {
		c.User = address.User.Username()
		if password, ok := address.User.Password(); ok {
			c.User += ":" + password
		}
	}
	address.User = nil
	o := client.Options{URL: address.String()}
	if o.TLS, err = trust(c.CA); err != nil {
		return Broker{}, err
	}
	if o.User, o.Password, err = t.credentials(c, prompts); err != nil {
		return Broker{}, err
	}
	api, err := client.New(o)
	return Broker{Client: api, URL: o.URL, User: o.User, VirtualHost: c.VirtualHost}, err
}

func (t *Target) variable(name string) string {
	if t.context != "" {
		return ""
	}
	return os.Getenv("TURNSTONE_" + name)
}

// chooseContext returns the context in force, or a context with nothing but a URL.
func (t *Target) chooseContext() (Context, error) {
	if given := t.cmd.Flags().Changed; given("url") && t.url == "" || given("context") && t.context == "" {
		return Context{}, errors.New("--url or --context is empty: name a broker") // an unset variable of a script must not choose one
	}
	if t.url != "" && t.context != "" {
		return Context{}, errors.New("--url and --context both name a broker: give one of them")
	}
	if address := cmp.Or(t.url, t.variable("URL")); address != "" {
		return Context{URL: address}, nil
	}
	file, err := LoadContexts()
	if err != nil {
		return Context{}, err
	}
	if name := cmp.Or(t.context, t.variable("CONTEXT"), file.Current); name != "" {
		return file.Lookup(name)
	}
	return Context{URL: DefaultURL}, nil
}

func (t *Target) credentials(c Context, prompts bool) (name, password string, err error) {
	name, password, complete := strings.Cut(c.User, ":")
	switch {
	case t.passwordFile != "" && (complete || name == ""):
		return "", "", errors.New("--password-file needs --user NAME, without a password")
	case complete:
	case name == "":
		name, password = guest, guest
	case t.passwordFile == "-" && !prompts:
		err = errors.New("--password-file: standard input is not available")
	case t.passwordFile != "":
		password, err = ReadPassword(t.passwordFile, t.cmd.InOrStdin())
	case t.variable("PASSWORD") != "":
		password = t.variable("PASSWORD")
	case c.Password != "":
		password = c.Password
	case c.PasswordFile != "":
		password, err = ReadPassword(c.PasswordFile, strings.NewReader(""))
	case prompts && CanPrompt(t.cmd):
		password, err = Prompt(t.cmd, fmt.Sprintf("Password of %q: ", name))
	default:
		err = fmt.Errorf("--user: want NAME:PASSWORD, or the password of %q in --password-file or $TURNSTONE_PASSWORD", name)
	}
	return name, password, err
}

// ParseURL parses the address of an admin API. Its errors do not repeat the address, which may have a password.
func ParseURL(address string) (*url.URL, error) {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, errors.New("--url: want http://HOST:PORT or https://HOST:PORT of the admin API, such as " + DefaultURL)
	}
	return u, nil
}

// trust returns a configuration that trusts the authorities in a file; nil without a file.
func trust(file string) (*tls.Config, error) {
	if file == "" {
		return nil, nil
	}
	authorities, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("--ca: %w", err)
	}
	c := &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
	if !c.RootCAs.AppendCertsFromPEM(textfile.PEM(authorities)) {
		return nil, fmt.Errorf("--ca: %s has no certificate in PEM form", file)
	}
	return c, nil
}
