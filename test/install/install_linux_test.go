// Package install_test runs the commands of the README and of docs/start/install.md as they stand there, with their builds. Each test has
// a network namespace with only loopback, so the libraries come from Go's module cache. "hack/test install" prepares and runs the tests.
package install_test

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/must"
	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
	"github.com/turnstone-mq/turnstone/internal/version"
	"github.com/turnstone-mq/turnstone/test/kit/process"
	"github.com/turnstone-mq/turnstone/test/kit/terminal"
)

var debian = flag.String("install.debian", "", "the root directory of a minimal Debian with systemd")

const (
	module = "github.com/turnstone-mq/turnstone"
	root   = "../.."

	binary    = "Install the binary"
	service   = "Install a systemd service on Debian or Ubuntu"
	container = "Run a container with Docker"
)

func commandsOf(t *testing.T, page string) []terminal.Command {
	return terminal.Commands(string(testfile.Read(t, filepath.Join(root, page))))
}

// section returns the commands below a heading of the page Install.
func section(t *testing.T, heading string) []terminal.Command {
	_, text, _ := strings.Cut(string(testfile.Read(t, root+"/docs/start/install.md")), "\n## "+heading+"\n")
	text, _, _ = strings.Cut(text, "\n## ")
	return terminal.Commands(text)
}

func TestEverySectionHasATest(t *testing.T) {
	tested := slices.Concat(section(t, binary), section(t, service), section(t, container))
	if all := commandsOf(t, "docs/start/install.md"); !slices.Equal(tested, all) {
		t.Errorf("the page has the commands\n%q\nand the tests run\n%q", all, tested)
	}
}

// lines makes commands that the page does not have.
func lines(text ...string) []terminal.Command {
	return terminal.Commands("```sh\n" + strings.Join(text, "\n") + "```")
}

var printsVersion = lines(`turnstone version # prints "turnstone ` + version.Number + `+"`)

// inClone returns a user in a repository with the files of this checkout, also those that are not committed.
func inClone(t *testing.T) terminal.User {
	if *debian == "" {
		t.Skip("needs -install.debian; run hack/test install")
	}
	terminal.IsolateNetwork(t)
	user := terminal.User{Dir: t.TempDir(), Env: append(os.Environ(), "GOFLAGS=", "CHECKOUT="+must.Get(filepath.Abs(root)))}
	user.Run(t, lines(
		`(cd "$CHECKOUT" && git ls-files -z -co --exclude-standard | tar -c --null --ignore-failed-read -T -) | tar -x`,
		"git init --quiet --initial-branch=main",
		"git remote add origin https://"+module,
		"git add --all --force",
		"git -c user.name=Test -c user.email=test@example.com commit --quiet --message Copy",
	))
	return user
}

func goEnv(t *testing.T, name string) string {
	return strings.TrimSpace(string(must.Get(exec.CommandContext(t.Context(), "go", "env", name).Output())))
}

func TestGoInstall(t *testing.T) {
	clone, home := inClone(t), t.TempDir()
	user := terminal.User{Dir: home, Env: []string{
		"HOME=" + home,
		"PATH=" + home + "/go/bin:" + goEnv(t, "GOROOT") + "/bin:/usr/bin:/bin",
		"GIT_CONFIG_COUNT=1",
		"GIT_CONFIG_KEY_0=url.file://" + clone.Dir + ".insteadOf",
		"GIT_CONFIG_VALUE_0=https://" + module,
		"GONOPROXY=" + module,
		"GOSUMDB=off",
		"GOPROXY=file://" + goEnv(t, "GOMODCACHE") + "/cache/download",
		// With the flags of a release, the three tests share their compiled packages.
		"GOCACHE=" + goEnv(t, "GOCACHE"),
		"GOFLAGS=-trimpath -modcacherw",
		"CGO_ENABLED=0",
	}}
	user.Run(t, slices.Concat(section(t, binary), printsVersion, commandsOf(t, "README.md")))
}

// boot starts a copy of the minimal Debian, and returns its user root, who works in a read-only view of dir.
func boot(t *testing.T, dir string) terminal.User {
	copied := filepath.Join(t.TempDir(), "debian")
	process.Check(t, exec.CommandContext(t.Context(), "cp", "-a", *debian, copied).Run())
	machine := exec.Command("systemd-nspawn", "--quiet", "--boot", "--directory", copied, "--bind-ro", dir+":/source",
		"--register=no", "--keep-unit", "--console=passive")
	machine.Stderr = t.Output()
	process.Check(t, machine.Start())
	t.Cleanup(func() {
		process.Check(t, machine.Process.Signal(syscall.SIGTERM)) // an orderly shutdown
		process.Check(t, machine.Wait())
	})
	var enter []string
	process.Patience.Succeeds(t, func() error {
		children := testfile.Read(t, fmt.Sprintf("/proc/%d/task/%[1]d/children", machine.Process.Pid))
		enter = []string{"nsenter", "--all", "--target", strings.TrimSpace(string(children)), "env", "--chdir=/source"}
		return exec.CommandContext(t.Context(), enter[0], append(enter[1:], "systemctl", "is-system-running")...).Run()
	})
	return terminal.User{Enter: enter, Env: []string{"PATH=/usr/sbin:/usr/bin", "HOME=/root"}}
}

// cutAt returns the commands before the first one with a prefix, and the others.
func cutAt(t *testing.T, commands []terminal.Command, prefix string) (before, rest []terminal.Command) {
	i := slices.IndexFunc(commands, func(c terminal.Command) bool { return strings.HasPrefix(c.Text, prefix) })
	if i < 0 {
		t.Fatalf("no command begins with %q: %q", prefix, commands)
	}
	return commands[:i], commands[i:]
}

func TestDebianPackage(t *testing.T) {
	clone := inClone(t)
	build, rest := cutAt(t, section(t, service), "apt install")
	install, restart := cutAt(t, rest, "systemctl restart")
	_, firstExample := cutAt(t, commandsOf(t, "README.md"), "turnstone sub")
	clone.Run(t, build)
	boot(t, clone.Dir).Run(t, slices.Concat(
		install,
		printsVersion,
		firstExample,
		lines(`sed -i '/^# listeners/,$s/^# //' /etc/turnstone/turnstone.yaml`), // the reader's editor
		restart,
		lines(
			`systemctl is-enabled turnstone # prints "enabled"`,
			"systemctl reload turnstone",
			`journalctl -u turnstone # prints "msg=ready"`,
			"dpkg --purge turnstone",
			"test -d /var/lib/turnstone/data",
		),
	))
}

// docker stands in for Docker with Podman, in the test's network and with low resource limits. A build gets this machine's Go and its
// caches, and the argument that the Dockerfile asks of buildah.
const docker = `#!/bin/sh
verb=$1
shift
case $verb in
  build) set -- --network=host --build-arg BINARIES=source -v "$(go env GOROOT):/usr/local/go:ro" \
    -v "$(go env GOMODCACHE):/root/go/pkg/mod" -v "$(go env GOCACHE):/root/.cache/go-build" "$@" ;;
  run) set -- --network=host --ulimit=nofile=4096 --ulimit=nproc=4096 "$@" ;;
esac
exec podman --root "$STORE/root" --runroot "$STORE/run" --tmpdir "$STORE/tmp" --cgroup-manager cgroupfs --events-backend none "$verb" "$@"
`

func TestContainer(t *testing.T) {
	user, programs := inClone(t), t.TempDir()
	process.Check(t, os.WriteFile(filepath.Join(programs, "docker"), []byte(docker), 0o755)) //nolint:gosec // a program
	user.Env = append(user.Env, "PATH="+programs+":"+os.Getenv("PATH"), "STORE="+t.TempDir(), "DEBIAN="+*debian)
	defer user.Run(t, lines("docker rm --all --force", "docker rmi --all --force"))
	start, rest := cutAt(t, section(t, container), "docker exec")
	user.Run(t, slices.Concat(
		lines(`tar -c -C "$DEBIAN" . | docker import --change 'ENV PATH=/usr/local/go/bin:/usr/bin' - $(grep -om1 'golang:[0-9.]*' Dockerfile)`),
		start,
		lines("curl --fail --silent --retry 30 --retry-delay 1 --retry-all-errors http://127.0.0.1:15672/readyz"), // the reader's pause
		rest,
		lines(`curl --fail --silent -u "admin:$(docker exec broker /turnstone initial-password)" http://127.0.0.1:15672/v1/status`),
	))
}
