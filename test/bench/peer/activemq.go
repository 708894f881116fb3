package peer

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/turnstone-mq/turnstone/test/kit/activemq"
)

// STOMPPeers returns the brokers beside Turnstone that speak STOMP or OpenWire; tools is as for Peers. They are left out of the idle works:
// ActiveMQ has a thread for each connection.
func STOMPPeers(tools map[string]string) []Peer {
	rabbit, lacks := rabbitMQ(tools["rabbitmq"]), []string{"stomp-idle"}
	return []Peer{
		{Name: "activemq", Protocols: []string{"openwire", "stomp"}, lacks: lacks, command: func(dir string, ports map[string]int) *exec.Cmd {
			return activemq.Command(dir, local(ports["openwire"]), local(ports["stomp"]), "-Xms64M", "-Xmx1G") // the heap of its start script
		}},
		{Name: "rabbitmq", Protocols: []string{"stomp"}, lacks: lacks, before: rabbit.epmd, command: func(dir string, ports map[string]int) *exec.Cmd {
			cmd, config := rabbit.server(dir, ports), filepath.Join(dir, "rabbitmq.conf")
			cmd.Env = append(cmd.Env, "RABBITMQ_CONFIG_FILE="+config) // the last value of a name counts
			cmd.Err = errors.Join(cmd.Err, os.WriteFile(filepath.Join(dir, "plugins"), []byte("[rabbitmq_stomp].\n"), 0o600),
				os.WriteFile(config, []byte("stomp.listeners.tcp.1 = "+local(ports["stomp"])+"\n"), 0o600))
			return cmd
		}},
	}
}

// TurnstoneSTOMP returns a build of the broker with listeners for STOMP and OpenWire, and with further flags.
func TurnstoneSTOMP(name, program string, flags ...string) Peer {
	return Peer{Name: name, Protocols: []string{"openwire", "stomp"}, command: func(dir string, ports map[string]int) *exec.Cmd {
		cmd := Turnstone(name, program).command(dir, ports)
		cmd.Args = append(cmd.Args, "--listen", "openwire://"+local(ports["openwire"]), "--listen", "stomp://"+local(ports["stomp"]))
		cmd.Args = append(cmd.Args, flags...)
		return cmd
	}}
}

func local(port int) string { return fmt.Sprint("127.0.0.1:", port) }
