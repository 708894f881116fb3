package cli

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/turnstone-mq/turnstone/broker/server"
	"github.com/turnstone-mq/turnstone/internal/console"
	"github.com/turnstone-mq/turnstone/internal/manage"
)

func forceNewClusterCommand(stdout io.Writer) *cobra.Command {
	var f flags
	var accepted bool
	cmd := &cobra.Command{
		Use: "force-new-cluster --accept-data-loss", Short: "Make a stopped member the only one of a new cluster", Args: cobra.NoArgs,
		Long: "Make the data directory of a stopped member the only member of a new cluster. Use it when a majority of the members is lost\n" +
			"for good. Confirmed messages and changes that had not reached this member are lost, and acknowledged\n" +
			"messages may be delivered again. The other members can return only with --join and an empty data directory.\n\n" +
			"This cannot be undone: copy the directory first. If the command is interrupted, run it again.",
		Example: "  turnstone force-new-cluster --data /var/lib/turnstone --accept-data-loss",
		RunE: func(*cobra.Command, []string) error {
			if !accepted {
				return manage.Usagef("force-new-cluster loses the data that only other members have: start a majority of them if you can, or add --accept-data-loss")
			}
			c, err := f.load()
			if err != nil {
				return manage.Usage(err)
			}
			forced, err := server.ForceNewCluster(c)
			if err != nil {
				return err
			}
			return printForced(stdout, c.DataDir, forced)
		},
	}
	f.defineStopped(cmd)
	cmd.Flags().BoolVar(&accepted, "accept-data-loss", false, "confirm that data which only other members have are lost")
	return cmd
}

func printForced(stdout io.Writer, dir string, f server.Forced) error {
	t := console.NewTable(stdout)
	err := t.Row("GROUP", "NEWEST ENTRY", "TERM", "KNOWN COMMITTED")
	for _, l := range f.Logs {
		err = errors.Join(err, t.Row(fmt.Sprint(l.Group), fmt.Sprint(l.Index), fmt.Sprint(l.Term), fmt.Sprint(l.Committed)))
	}
	if err := errors.Join(err, t.Flush()); err != nil {
		return err
	}
	_, err = fmt.Fprintf(stdout, "%s is the only member of the new cluster %s: start it, and add nodes with empty data directories\n", dir, f.Cluster)
	return err
}

func peerCertsCommand(stdout io.Writer) *cobra.Command {
	return &cobra.Command{
		Use: "peer-certs DIR", Short: "Create the certificates by which the members of a cluster authenticate each other", Args: cobra.ExactArgs(1),
		Long: "Create an authority (ca.crt, ca.key) and a certificate (tls.crt, tls.key) for one cluster. Every node gets ca.crt, tls.crt and\n" +
			"tls.key in the directory of its --peer-certs. These files give access to all data of the cluster: keep them secret.",
		Example: "  turnstone peer-certs certs\n" +
			"  turnstone serve --name a --listen amqp://:5672 --listen http://127.0.0.1:15672 --listen peer://10.0.0.1:25671 --peer-certs certs",
		RunE: func(_ *cobra.Command, args []string) error {
			if err := server.CreatePeerCertificates(args[0]); err != nil {
				return err
			}
			_, err := fmt.Fprintf(stdout, "created certificates in %s: copy ca.crt, tls.crt and tls.key to every node, and keep ca.key elsewhere\n", args[0])
			return err
		},
	}
}
