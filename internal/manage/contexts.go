package manage

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
)

// A savedContext is a context as it is listed: without its password.
type savedContext struct {
	Name    string `json:"name"`
	Current bool   `json:"current"`
	Context
}

var contextTable = layout[savedContext]{
	columns: "CURRENT NAME URL USER VHOST", key: "NAME",
	row: func(c savedContext) []any { return []any{c.Current, c.Name, c.URL, c.User, c.VirtualHost} },
}

func contexts() *cobra.Command {
	cmd := listContexts()
	cmd.Use, cmd.Short, cmd.Aliases, cmd.Args = "context", "Save brokers and logins under a name", []string{"contexts"}, noVerb
	cmd.Long = cmd.Short + ". Commands use the current context unless --url or --context names another broker.\n" +
		"The file is $TURNSTONE_CONTEXT_FILE, or turnstone/contexts.yaml in the user's configuration directory."
	cmd.AddCommand(listContexts(), setContext(),
		changeContexts("use NAME", "Make a context the current one", func(file *Contexts, args []string) (string, error) {
			c, err := file.Lookup(args[0])
			file.Current = args[0]
			return fmt.Sprintf("the current context is %q: %s", args[0], c.URL), err
		}),
		changeContexts("unset", "Use no context by default", func(file *Contexts, _ []string) (string, error) {
			file.Current = ""
			return "there is no current context", nil
		}),
		changeContexts("delete NAME", "Delete a context", func(file *Contexts, args []string) (string, error) {
			_, err := file.Lookup(args[0])
			if delete(file.ByName, args[0]); file.Current == args[0] {
				file.Current = ""
			}
			return fmt.Sprintf("deleted context %q", args[0]), err
		}))
	return cmd
}

func listContexts() *cobra.Command {
	var f format
	cmd := &cobra.Command{
		Use: "list", Short: "List the contexts", Aliases: []string{"ls"}, Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			file, err := LoadContexts()
			if err != nil {
				return Usage(err)
			}
			var list []savedContext
			for _, name := range file.Names() {
				c := file.ByName[name]
				c.Password = ""
				c.User, _, _ = strings.Cut(c.User, ":")
				list = append(list, savedContext{name, name == file.Current, c})
			}
			return contextTable.show(printerOf(cmd, f), selection{}, eachOf(list), `no contexts: add one with "turnstone context set NAME --url URL --user NAME"`)
		},
	}
	f.addFlag(cmd, formatCSV, formatName)
	return cmd
}

// changeContexts returns a command that changes the file, saves it unless change fails, and prints the result.
func changeContexts(use, short string, change func(*Contexts, []string) (string, error)) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Args: argumentsOf(use), ValidArgsFunction: CompleteContexts,
		RunE: func(cmd *cobra.Command, args []string) error {
			file, err := LoadContexts()
			if err != nil {
				return Usage(err)
			}
			done, err := change(file, args)
			if err != nil {
				return Usage(err)
			}
			if err := file.Save(); err != nil {
				return err
			}
			return printerOf(cmd, formatTable).line("%s", done)
		},
	}
}

func setContext() *cobra.Command {
	var cmd *cobra.Command
	var given Context
	var ask bool
	cmd = changeContexts("set NAME", "Create a context, or change the fields that flags name", func(file *Contexts, args []string) (string, error) {
		name := args[0]
		if name == "" {
			return "", fmt.Errorf("NAME is empty: want %s NAME", cmd.CommandPath())
		}
		c, err := updatedContext(cmd, file.ByName[name], given)
		if err != nil {
			return "", err
		}
		if c.User != "" && c.Password == "" && c.PasswordFile == "" && !ask && CanPrompt(cmd) {
			if c.Password, err = Prompt(cmd, fmt.Sprintf("Password of %q: ", c.User)); err != nil {
				return "", err
			}
		}
		if ask {
			c.Password, c.PasswordFile = "", ""
		}
		if len(file.ByName) == 0 {
			file.Current = name
		}
		file.ByName[name] = c
		if file.Current == name {
			return fmt.Sprintf("saved the current context %q in %s", name, file.path), nil
		}
		return fmt.Sprintf("saved context %q in %s; \"turnstone context use\" makes it the current one", name, file.path), nil
	})
	cmd.Aliases = []string{"add"}
	cmd.Long = cmd.Short + ". The first context becomes the current one. A new URL or user drops the saved password."
	cmd.Example = "  turnstone context set prod --url https://broker.example.com:15671 --user alice --ca ca.pem"
	set := cmd.Flags()
	set.StringVar(&given.URL, "url", DefaultURL, "`URL` of the broker's admin API")
	set.StringVar(&given.User, "user", "", "`NAME[:PASSWORD]`; without a password, a terminal prompts for it")
	set.StringVar(&given.PasswordFile, "password-file", "", "`FILE` from which each command reads the password; - saves the password on standard input")
	set.BoolVar(&ask, "ask-password", false, "save no password, so that each command prompts for it")
	set.StringVar(&given.CA, "ca", "", "`FILE` with the authorities of the broker's certificate")
	set.StringVarP(&given.VirtualHost, "vhost", "p", "", "default virtual host `NAME`")
	return cmd
}

// updatedContext returns c with the fields whose flags are given.
func updatedContext(cmd *cobra.Command, c, given Context) (_ Context, err error) {
	changed := cmd.Flags().Changed
	if c.URL == "" || changed("url") && given.URL != c.URL {
		u, err := ParseURL(given.URL)
		if err != nil {
			return c, err
		}
		if u.User != nil {
			return c, Usagef("--url: give the user with --user, not in the URL")
		}
		c.URL, c.Password, c.PasswordFile = given.URL, "", ""
	}
	if changed("user") {
		c.User, c.Password, _ = strings.Cut(given.User, ":")
		c.PasswordFile = ""
	}
	if changed("vhost") {
		c.VirtualHost = given.VirtualHost
	}
	if changed("ca") {
		if c.CA, err = absolute(given.CA); err != nil {
			return c, err
		}
	}
	switch {
	case !changed("password-file"):
	case c.User == "":
		err = Usagef("--password-file needs --user")
	case given.PasswordFile == "-":
		c.PasswordFile = ""
		c.Password, err = ReadPassword("-", cmd.InOrStdin())
	default:
		c.Password = ""
		c.PasswordFile, err = absolute(given.PasswordFile)
	}
	return c, err
}

// absolute returns a path that is valid in every working directory. The empty path stays empty.
func absolute(path string) (string, error) {
	if path == "" {
		return "", nil
	}
	return filepath.Abs(path)
}
