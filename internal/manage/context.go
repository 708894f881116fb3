package manage

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"

	"github.com/moby/sys/atomicwriter"
	"github.com/spf13/cobra"
	"sigs.k8s.io/yaml"

	"github.com/turnstone-mq/turnstone/internal/textfile"
)

// A Context is a saved broker with a user.
type Context struct {
	URL          string `json:"url"`
	User         string `json:"user,omitempty"`
	Password     string `json:"password,omitempty"`
	PasswordFile string `json:"passwordFile,omitempty"`
	CA           string `json:"ca,omitempty"`
	VirtualHost  string `json:"vhost,omitempty"`
}

// Contexts is the context file.
type Contexts struct {
	Current string             `json:"current,omitempty"`
	ByName  map[string]Context `json:"contexts,omitempty"`

	path string // empty if the user has no configuration directory
}

// LoadContexts reads $TURNSTONE_CONTEXT_FILE, or turnstone/contexts.yaml in the user's configuration directory. A
// missing file has no contexts.
func LoadContexts() (*Contexts, error) {
	c := &Contexts{ByName: map[string]Context{}, path: os.Getenv("TURNSTONE_CONTEXT_FILE")}
	if dir, err := os.UserConfigDir(); c.path == "" && err == nil {
		c.path = filepath.Join(dir, "turnstone", "contexts.yaml")
	}
	info, err := os.Stat(c.path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.ENOTDIR) { // $HOME of a service can be anything
		return c, nil
	}
	if err == nil {
		err = c.read(info.Mode())
	}
	if err != nil {
		return nil, fmt.Errorf("read contexts from %s: %w", c.path, err)
	}
	return c, nil
}

func (c *Contexts) read(mode fs.FileMode) error {
	text, err := os.ReadFile(c.path)
	if err != nil {
		return err
	}
	if text, err = textfile.Decode(text); err != nil {
		return err
	}
	if err := yaml.UnmarshalStrict(text, c); err != nil {
		return err
	}
	if c.ByName == nil {
		c.ByName = map[string]Context{}
	}
	const groupAndOthers = 0o077
	for _, saved := range c.ByName {
		if saved.Password != "" && mode&groupAndOthers != 0 && runtime.GOOS != "windows" {
			return errors.New("the file has passwords and other users have access to it: run chmod 600 on it")
		}
	}
	return nil
}

// Names returns the names of the contexts in order.
func (c *Contexts) Names() []string { return slices.Sorted(maps.Keys(c.ByName)) }

// Lookup returns the context of a name.
func (c *Contexts) Lookup(name string) (Context, error) {
	saved, ok := c.ByName[name]
	if !ok {
		return saved, fmt.Errorf("no context %q: there are %q; add one with \"turnstone context set\"", name, c.Names())
	}
	return saved, nil
}

// Save replaces the file in one step, with mode 0600.
func (c *Contexts) Save() error {
	if c.path == "" {
		return errors.New("save contexts: there is no configuration directory: set $HOME or $TURNSTONE_CONTEXT_FILE")
	}
	if err := c.write(); err != nil {
		return fmt.Errorf("save contexts in %s: %w", c.path, err)
	}
	return nil
}

func (c *Contexts) write() error {
	text, err := yaml.Marshal(c)
	if err != nil {
		return err
	}
	path := c.path
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	if err := atomicwriter.WriteFile(path, text, 0o600); err != nil || runtime.GOOS == "windows" { // which cannot sync a directory
		return err
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// CompleteContexts completes the name of a context.
func CompleteContexts(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	c, err := LoadContexts()
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return c.Names(), cobra.ShellCompDirectiveNoFileComp
}
