package cli

import (
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/internal/manage"
)

func checkConfig(stdout, stderr io.Writer) *cobra.Command {
	var f flags
	cmd := &cobra.Command{
		Use: "check-config FILE", Short: "Validate a configuration file", Args: cobra.ExactArgs(1),
		Long: "Validate a configuration file. If flags of serve complete the file, give them here too.\n" +
			"Certificates, keys and secrets whose files cannot be read get a warning,\nand so do login sources for listeners that do not exist.",
		Example: "  turnstone check-config turnstone.yaml\n  turnstone check-config turnstone.yaml --tls-cert tls.crt --tls-key tls.key",
		RunE: func(_ *cobra.Command, args []string) error {
			c, err := config.LoadWith(args[0], f.override)
			if err == nil {
				err = f.override(c).Validate()
			}
			if err != nil {
				return manage.Usage(err)
			}
			for _, problem := range append(unreadableFiles(f.override(c)), missingListeners(f.override(c))...) {
				if _, err := fmt.Fprintln(stderr, "warning:", problem); err != nil {
					return err
				}
			}
			_, err = fmt.Fprintf(stdout, "%s is valid\n", args[0])
			return err
		},
	}
	f.define(cmd)
	return cmd
}

// missingListeners returns an error for each scheme that a login source names and no listener has. Flags of serve may add such a listener.
func missingListeners(c config.Config) (problems []error) {
	for _, s := range c.Auth.Sources {
		for _, name := range s.Listeners {
			if one := (config.LoginSource{Listeners: []string{name}}); !slices.ContainsFunc(c.Listeners, one.ServesListener) {
				problems = append(problems, fmt.Errorf("login source %q: listeners: no listener has the scheme %s", s.Name, name))
			}
		}
	}
	return problems
}

// unreadableFiles returns an error for each certificate, key and secret that cannot be read. They do not make a configuration invalid,
// since the broker may run on another machine or as another user.
func unreadableFiles(c config.Config) (problems []error) {
	check := func(key string, names ...string) {
		for _, name := range names {
			if name == "" {
				continue
			}
			if _, err := os.ReadFile(name); err != nil {
				problems = append(problems, fmt.Errorf("%s: %w", key, err))
			}
		}
	}
	check("tls.certFile", c.TLS.CertFile)
	check("tls.keyFile", c.TLS.KeyFile)
	check("tls.clientCAFile", c.TLS.ClientCAFile)
	check("tls.crlFile", c.TLS.CRLFile)
	for _, l := range c.TLS.Certificates {
		check("tls.certificates", l.CertFile, l.KeyFile)
	}
	for _, u := range c.Auth.BootstrapUsers {
		check("auth.bootstrapUsers", u.PasswordFile)
	}
	for _, s := range c.Auth.Sources {
		check(fmt.Sprintf("login source %q", s.Name), s.Files()...)
	}
	check("auth.pageLogin.clientSecretFile", c.Auth.PageLogin.ClientSecretFile)
	return problems
}
