// Package activemq runs ActiveMQ Classic from Debian's package libactivemq-java, as a peer for conformance tests and benchmarks.
package activemq

import (
	"context"
	_ "embed"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
)

// ClientJar exists if the package is installed.
const ClientJar = "/usr/share/java/activemq-client.jar"

//go:embed Peer.java
var source []byte

//go:embed Load.java
var loadSource []byte

// ClassPath returns the class path of ActiveMQ's client, followed by further jars of Debian.
func ClassPath(jars ...string) string {
	path := []string{ClientJar}
	for _, name := range append([]string{"geronimo-jms_1.1_spec", "geronimo-j2ee-management-1.1-spec", "hawtbuf", "slf4j-api", "slf4j-simple"}, jars...) {
		path = append(path, filepath.Join(filepath.Dir(ClientJar), name+".jar"))
	}
	return strings.Join(path, ":")
}

// Command returns the command of a broker that keeps its data in dir, and listens for OpenWire and STOMP at two addresses. The broker
// has KahaDB, a scheduler, and the user guest with the password guest. It is ready when both addresses accept connections.
func Command(dir, openWire, stomp string, javaFlags ...string) *exec.Cmd {
	file := filepath.Join(dir, "Peer.java")
	jars := ClassPath("activemq-broker", "activemq-kahadb-store", "activemq-protobuf", "activemq-openwire-legacy", "activemq-stomp",
		"activemq-jaas", "jackson-core", "jackson-databind", "jackson-annotations")
	cmd := exec.Command("java", javaFlags...)
	cmd.Args = append(cmd.Args, "-cp", jars, file, dir, openWire, stomp)
	if err := os.WriteFile(file, source, 0o600); err != nil {
		cmd.Err = err
	}
	return cmd
}

// LoadCommand returns the command of the benchmark's Java clients, whose source it writes to dir. Load.java explains the arguments.
func LoadCommand(ctx context.Context, dir, address, queue string, producers, consumers, size, window, transaction int) *exec.Cmd {
	file := filepath.Join(dir, "Load.java")
	cmd := exec.CommandContext(ctx, "java", "-cp", ClassPath(), file, address, queue)
	for _, n := range []int{producers, consumers, size, window, transaction} {
		cmd.Args = append(cmd.Args, strconv.Itoa(n))
	}
	if err := os.WriteFile(file, loadSource, 0o600); err != nil {
		cmd.Err = err
	}
	return cmd
}
