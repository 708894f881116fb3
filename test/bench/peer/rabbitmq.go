package peer

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
)

// rabbitMQ is the folder with the programs of RabbitMQ and Erlang, as hack/rabbitmq prints it.
type rabbitMQ string

func (r rabbitMQ) server(dir string, ports map[string]int) *exec.Cmd {
	cmd := exec.Command(filepath.Join(string(r), "rabbitmq-server"))
	cmd.Env = append(os.Environ(),
		"PATH="+string(r)+":"+os.Getenv("PATH"),
		"HOME="+dir, "RABBITMQ_BASE="+dir, "RABBITMQ_MNESIA_BASE="+filepath.Join(dir, "mnesia"), "RABBITMQ_LOG_BASE="+filepath.Join(dir, "log"),
		"RABBITMQ_ENABLED_PLUGINS_FILE="+filepath.Join(dir, "plugins"), "RABBITMQ_CONFIG_FILE="+filepath.Join(dir, "none"),
		"RABBITMQ_NODENAME=bench"+strconv.Itoa(os.Getpid())+"@localhost", "RABBITMQ_NODE_IP_ADDRESS=127.0.0.1",
		"RABBITMQ_NODE_PORT="+strconv.Itoa(ports["amqp"]), "RABBITMQ_DIST_PORT="+strconv.Itoa(ports["dist"]),
		"RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS=-kernel inet_dist_use_interface {127,0,0,1}", "ERL_EPMD_ADDRESS=127.0.0.1", "ERL_EPMD_PORT="+strconv.Itoa(ports["epmd"]),
	)
	return cmd
}

// defineRabbitMQ also enables shovels, which definitions may have.
func defineRabbitMQ(cmd *exec.Cmd, dir, file string) error {
	config := filepath.Join(dir, "rabbitmq.conf")
	cmd.Env = append(cmd.Env, "RABBITMQ_CONFIG_FILE="+config) // the last value of a name counts
	return errors.Join(os.WriteFile(filepath.Join(dir, "plugins"), []byte("[rabbitmq_shovel].\n"), 0o600),
		os.WriteFile(config, []byte("definitions.import_backend = local_filesystem\ndefinitions.local.path = "+file+"\n"), 0o600))
}

// epmd is Erlang's port mapper. RabbitMQ starts one as a daemon if there is none, which would outlive it.
func (r rabbitMQ) epmd(ports map[string]int) *exec.Cmd {
	return exec.Command(filepath.Join(string(r), "epmd"), "-address", "127.0.0.1", "-port", strconv.Itoa(ports["epmd"]))
}

// startRabbitMQ starts one node with the port mapper, and then the others, which join it.
func (c *Cluster) startRabbitMQ(ctx context.Context, r rabbitMQ) error {
	name := func(i int) string { return fmt.Sprintf("bench%d-%d@localhost", os.Getpid(), i) }
	var first *Broker
	for i := range ClusterSize {
		var config strings.Builder
		p := Peer{Name: "rabbitmq", Protocols: []string{"amqp"}, before: r.epmd}
		if i > 0 {
			p.before = nil
			config.WriteString("cluster_formation.peer_discovery_backend = classic_config\n")
			for n := range i + 1 {
				fmt.Fprintf(&config, "cluster_formation.classic_config.nodes.%d = %s\n", n+1, name(n))
			}
		}
		p.command = func(dir string, ports map[string]int) *exec.Cmd {
			if first != nil {
				ports["epmd"] = first.ports["epmd"]
			}
			return r.member(dir, ports, name(i), config.String())
		}
		b, err := c.add(ctx, p)
		if err != nil {
			return err
		}
		if i == 0 {
			first = b
		}
	}
	return nil
}

// cookie is the secret that the nodes of RabbitMQ share.
var cookie = rand.Text()

func (r rabbitMQ) member(dir string, ports map[string]int, name, config string) *exec.Cmd {
	file := filepath.Join(dir, "rabbitmq.conf")
	if errors.Join(os.WriteFile(file, []byte(config), 0o600), os.WriteFile(filepath.Join(dir, ".erlang.cookie"), []byte(cookie), 0o400)) != nil {
		return exec.Command("false")
	}
	cmd := r.server(dir, ports)
	cmd.Env = append(cmd.Env, "RABBITMQ_NODENAME="+name, "RABBITMQ_CONFIG_FILE="+file) // the last value of a name counts
	return cmd
}
