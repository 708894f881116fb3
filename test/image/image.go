// Package image reads the archive of a container image and builds the bundle that runc needs to run a container, as Docker does.
package image

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Config is an image's configuration of its containers.
type Config struct {
	User       string
	Env        []string
	Entrypoint []string
	Cmd        []string
	Volumes    map[string]struct{}
	// Writable lets containers change the root file system.
	Writable bool `json:"-"`
}

// Unpack unpacks the only image of an OCI archive into a root file system.
func Unpack(archive, root string) (Config, error) {
	layout, err := os.MkdirTemp(filepath.Dir(root), "layout-")
	if err != nil {
		return Config{}, err
	}
	defer os.RemoveAll(layout) //nolint:errcheck // a temporary directory
	if err := untar(archive, layout); err != nil {
		return Config{}, err
	}
	var index struct{ Manifests []descriptor }
	if err := read(filepath.Join(layout, "index.json"), &index); err != nil {
		return Config{}, err
	}
	if len(index.Manifests) != 1 {
		return Config{}, fmt.Errorf("%s has %d images, wanted one", archive, len(index.Manifests))
	}
	var manifest struct {
		Config descriptor
		Layers []descriptor
	}
	if err := read(index.Manifests[0].in(layout), &manifest); err != nil {
		return Config{}, err
	}
	for _, l := range manifest.Layers {
		if err := untar(l.in(layout), root); err != nil {
			return Config{}, err
		}
	}
	var of struct{ Config Config }
	return of.Config, read(manifest.Config.in(layout), &of)
}

type descriptor struct{ Digest string }

func (d descriptor) in(layout string) string {
	return filepath.Join(layout, "blobs", strings.Replace(d.Digest, ":", "/", 1))
}

func read(file string, into any) error {
	b, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	return json.Unmarshal(b, into)
}

func untar(archive, dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if out, err := exec.Command("tar", "--numeric-owner", "--same-owner", "--same-permissions", "-C", dir, "-xf", archive).CombinedOutput(); err != nil {
		return fmt.Errorf("unpack %s: %w: %s", archive, err, out)
	}
	return nil
}

// Bundle writes the config.json of a container of the image into a directory beside its root file system. Its volumes are
// directories or files of the host, with :ro behind those that it cannot write; it has the network of the process that runs runc.
func (c Config) Bundle(dir, root string, volumes map[string]string, env ...string) error {
	var uid, gid int
	if _, err := fmt.Sscanf(cmp.Or(c.User, "0:0"), "%d:%d", &uid, &gid); err != nil {
		return fmt.Errorf("user %q of the image: %w", c.User, err)
	}
	type object = map[string]any
	mounts := []object{{"destination": "/proc", "type": "proc", "source": "proc"}, {"destination": "/dev", "type": "tmpfs", "source": "tmpfs", "options": []string{"mode=755"}},
		{"destination": "/dev/shm", "type": "tmpfs", "source": "shm", "options": []string{"mode=1777"}}}
	for _, path := range slices.Sorted(maps.Keys(volumes)) {
		source, readOnly := strings.CutSuffix(volumes[path], ":ro")
		mounts = append(mounts, object{"destination": path, "type": "bind", "source": source, "options": []string{"bind", map[bool]string{true: "ro", false: "rw"}[readOnly]}})
	}
	var capabilities []string // some that Docker gives to root
	if uid == 0 {
		capabilities = []string{"CAP_CHOWN", "CAP_DAC_OVERRIDE", "CAP_FOWNER", "CAP_KILL", "CAP_SETGID", "CAP_SETUID"}
	}
	spec := object{
		"ociVersion": "1.0.2",
		"process": object{
			"user": object{"uid": uid, "gid": gid}, "args": append(append([]string{}, c.Entrypoint...), c.Cmd...),
			"env": append(append([]string{}, c.Env...), env...), "cwd": "/", "noNewPrivileges": true,
			"capabilities": object{"bounding": capabilities, "effective": capabilities, "permitted": capabilities},
		},
		"root":   object{"path": root, "readonly": !c.Writable},
		"mounts": mounts,
		"linux":  object{"namespaces": []object{{"type": "pid"}, {"type": "ipc"}, {"type": "uts"}, {"type": "mount"}}},
	}
	b, err := json.Marshal(spec)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "config.json"), b, 0o600)
}
