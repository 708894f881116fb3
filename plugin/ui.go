package plugin

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"net"
	"net/url"
	"os/exec"
	"runtime"
	"strings"

	"github.com/spf13/cobra"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/resource"
	"github.com/turnstone-mq/turnstone/internal/manage"
	"github.com/turnstone-mq/turnstone/plugin/loopback"
)

// ui has the options of the command ui.
type ui struct {
	*plugin
	port      uint16
	noBrowser bool
}

func (p *plugin) uiCommand() *cobra.Command {
	u := &ui{plugin: p}
	c := &cobra.Command{
		Use:   "ui BROKER [flags]",
		Short: "Open a broker's web page in the browser",
		Long: "Serve the broker's web page on a loopback port of this machine and open it in the browser, until Ctrl-C. The browser uses\n" +
			"plain HTTP; the plugin connects to the broker over TLS and verifies its certificate. You log in on the page.",
		Example: "  kubectl turnstone ui broker\n  kubectl turnstone ui broker --port 8080 --no-browser",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: first(p.brokers),
		RunE: func(c *cobra.Command, args []string) error { return u.run(c.Context(), args[0]) },
	}
	c.Flags().Uint16Var(&u.port, "port", 0, "local `PORT` (default: any free one)")
	c.Flags().BoolVar(&u.noBrowser, "no-browser", false, "only print the address")
	p.addAddress(c)
	return c
}

func (u *ui) run(ctx context.Context, name string) error {
	address, err := hostPort(u.address)
	if err != nil {
		return err
	}
	c, b, err := u.find(ctx, name)
	if err != nil {
		return err
	}
	dialer := c.AdminDialer(b, address)
	defer dialer.Close()
	probe, err := dialer.Dial(ctx) // fails here instead of in the browser
	if err != nil {
		return err
	}
	probe.Close() //nolint:errcheck // nothing was written
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", fmt.Sprintf("127.0.0.1:%d", u.port))
	if err != nil {
		return fmt.Errorf("%w: choose another --port", err)
	}
	page, warnings := "http://"+l.Addr().String()+"/", log.New(u.Err, "warning: ", 0)
	u.announce(b, page)
	if !u.noBrowser {
		go func() { // ends with the opener, which may run as long as the browser, or with the process
			if err := browser(page).Run(); err != nil && ctx.Err() == nil {
				warnings.Printf("cannot open a browser: %v: open %s yourself", err, page)
			}
		}()
	}
	return loopback.Proxy{Dial: dialer.Dial, Log: warnings}.Serve(ctx, l)
}

// hostPort returns the HOST:PORT of --address; empty without the flag.
func hostPort(address string) (string, error) {
	if address == "" {
		return "", nil
	}
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "https" || u.Hostname() == "" || strings.Trim(u.Path, "/") != "" {
		return "", manage.Usagef("--address %q: want https://HOST:PORT", address)
	}
	return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "443")), nil
}

// announce prints the address of the page, and the command that shows the administrator's password.
func (u *ui) announce(b *v1.MessageBroker, page string) {
	secret, kubectl := resource.AdminSecret(b.Name), "kubectl"
	if file := *u.flags.KubeConfig; file != "" {
		kubectl += " --kubeconfig " + shellWord(file)
	}
	if name := *u.flags.Context; name != "" {
		kubectl += " --context " + shellWord(name)
	}
	fmt.Fprintf(u.Out, "MessageBroker %s/%s: %s\n", b.Namespace, b.Name, page)
	fmt.Fprintf(u.Out, "Log in as %s, with the password in the Secret %s:\n", resource.AdminUser, secret)
	fmt.Fprintf(u.Out, "  %s -n %s get secret %s -o jsonpath='{.data.%s}' | base64 -d\n", kubectl, b.Namespace, secret, resource.KeyPassword)
	fmt.Fprintln(u.Out, "Press Ctrl-C to stop.")
}

func shellWord(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }

// browser returns the command that opens a URL in the user's browser.
func browser(page string) *exec.Cmd {
	args := []string{"xdg-open", page}
	switch runtime.GOOS {
	case "darwin":
		args = []string{"open", page}
	case "windows":
		args = []string{"rundll32", "url.dll,FileProtocolHandler", page}
	}
	return exec.Command(args[0], args[1:]...) //nolint:gosec,noctx // a fixed program, and the browser outlives the plugin
}
