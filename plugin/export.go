package plugin

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	parts "github.com/turnstone-mq/turnstone/controllers/subscription"
	"github.com/turnstone-mq/turnstone/controllers/topology"
	"github.com/turnstone-mq/turnstone/internal/console"
	"github.com/turnstone-mq/turnstone/internal/manage"
	"github.com/turnstone-mq/turnstone/plugin/cluster"
	"github.com/turnstone-mq/turnstone/plugin/manifest"
	"github.com/turnstone-mq/turnstone/plugin/rabbitmq"
)

func (p *plugin) exportCommand() *cobra.Command {
	var to, vhost string
	var unmanaged, withNamespace bool
	c := &cobra.Command{
		Use:   "export BROKER [flags]",
		Short: "Export a running broker's topology as manifests",
		Long: "Export a running broker's topology as manifests, in a stable order. Passwords are not exported: the operator generates new ones unless a User\n" +
			"has spec.passwordSecretRef. Built-in resources are omitted (the virtual host /, the users admin and default). Resources that cannot\n" +
			"be exported are listed on standard error, with exit code 1.",
		Example: "  kubectl turnstone export broker > topology.yaml\n  kubectl turnstone export old --to new | kubectl apply -f -",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: first(p.brokers),
		RunE: func(c *cobra.Command, args []string) error {
			kube, b, a, err := p.reach(c.Context(), args[0])
			if err != nil {
				return err
			}
			defer a.Close()
			list, err := a.Objects(c.Context(), "", "")
			if err != nil {
				return err
			}
			t := manifest.Target{Broker: cmp.Or(to, b.Name)}
			if withNamespace {
				t.Namespace = b.Namespace
			}
			sources, subscriptions, unread := withDeclarations(c.Context(), kube, p.wanted(list.Objects, vhost, unmanaged))
			made, skipped := manifest.Export(sources, t)
			skipped = append(skipped, unread...)
			var all []client.Object
			for _, o := range made {
				all = append(all, o)
			}
			for _, s := range subscriptions {
				s.Spec.BrokerRef = v1.BrokerReference{Name: t.Broker}
				all = append(all, &v1.Subscription{APIVersion: v1.GroupVersion.String(), Kind: "Subscription", Namespace: t.Namespace, Name: s.Name, Spec: s.Spec})
			}
			if err := manifest.Write(p.Out, all); err != nil {
				return err
			}
			report(p.Err, skipped)
			return answer(len(skipped) == 0, nil)
		},
	}
	c.Flags().StringVar(&to, "to", "", "`BROKER` that the manifests are for, instead of this one")
	c.Flags().StringVar(&vhost, "vhost", "", "export only this virtual host")
	c.Flags().BoolVar(&unmanaged, "unmanaged", false, "export only unmanaged resources")
	c.Flags().BoolVar(&withNamespace, "with-namespace", false, "write the namespace into the manifests")
	p.addAddress(c)
	return c
}

func (p *plugin) wanted(objects []object.Object, vhost string, unmanaged bool) (out []manifest.Source) {
	for _, o := range objects {
		in := o.VirtualHost == vhost || o.Kind == object.KindVirtualHost && o.Name == vhost
		isManaged := o.Owner != "" && o.Owner != object.LinkOwner // manifest.Export leaves out what links have made
		if vhost != "" && !in || unmanaged && isManaged || o.Kind.IsPassing() && o.Owner == "" || o.IsLoginRelease() {
			continue
		}
		out = append(out, manifest.Source{Object: o})
	}
	return out
}

// withDeclarations gives sources their Kubernetes objects, and reports the kinds that cannot be read. It replaces the parts of
// Subscriptions by those.
func withDeclarations(ctx context.Context, c *cluster.Cluster, sources []manifest.Source) (rest []manifest.Source, subscriptions []*v1.Subscription, unread []admin.Skipped) {
	declared, isListed := map[string]v1.Topology{}, map[string]bool{}
	isExported := map[client.ObjectKey]bool{}
	for _, s := range sources {
		ref := topology.ObjectOf(s.Ref)
		namespace, _, isOfObject := strings.Cut(ref, "/")
		if list := fmt.Sprintf("the %s objects of namespace %s", s.Kind, namespace); isOfObject && s.Owner != object.LinkOwner && slices.Contains(object.Kinds, s.Kind) && !isListed[list] {
			isListed[list] = true
			objects, err := c.ListKind(ctx, s.Kind, namespace, "")
			if err != nil {
				unread = append(unread, admin.Skipped{What: list, Why: "their manifests lack policies and references to Secrets: " + cluster.Explain(err).Error()})
			}
			for _, o := range objects {
				declared[string(s.Kind)+" "+namespace+"/"+o.GetName()] = o
			}
		}
		if s.Declared = declared[string(s.Kind)+" "+ref]; s.Declared != nil && s.Declared.GetLabels()[parts.Label] != "" {
			key, whole := client.ObjectKey{Namespace: s.Declared.GetNamespace(), Name: s.Declared.GetLabels()[parts.Label]}, &v1.Subscription{}
			if !isExported[key] && c.Client.Get(ctx, key, whole) == nil {
				isExported[key], subscriptions = true, append(subscriptions, whole)
			}
			if isExported[key] {
				continue
			}
		}
		rest = append(rest, s)
	}
	slices.SortFunc(subscriptions, func(a, b *v1.Subscription) int { return strings.Compare(a.Name, b.Name) })
	return rest, subscriptions, unread
}

// report prints the objects and fields that were skipped.
func report(w io.Writer, skipped []admin.Skipped) {
	for _, s := range skipped {
		fmt.Fprintf(w, "%s: %s\n", console.Visible(s.What), console.Visible(s.Why))
	}
}

func (p *plugin) importCommand() *cobra.Command {
	var t manifest.Target
	var vhost, reportTo string
	var recursive bool
	c := &cobra.Command{
		Use:   "import FILE|DIR|-... [flags]",
		Short: "Translate RabbitMQ's definitions and topology resources into manifests",
		Long: "Translate a RabbitMQ topology into manifests: definitions.json from rabbitmqctl export_definitions, or resources of RabbitMQ's messaging\n" +
			"topology operator. Manifests go to standard output, in a stable order. Items that were skipped or need review go to standard error or a\n" +
			"file, with the reason. No cluster is needed.",
		Example: "  kubectl turnstone import definitions.json --broker broker > topology.yaml\n" +
			"  kubectl get queues.rabbitmq.com,exchanges.rabbitmq.com,bindings.rabbitmq.com -o yaml | kubectl turnstone import - --broker broker",
		Args: cobra.MinimumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			out, skipped, err := p.translate(args, recursive, vhost, t)
			if err != nil {
				return manage.Usage(err)
			}
			if err := manifest.Write(p.Out, out); err != nil {
				return err
			}
			fmt.Fprintf(p.Err, "%s written, %s to review\n", plural(len(out), "manifest", "manifests"), plural(len(skipped), "thing", "things"))
			if reportTo == "" {
				report(p.Err, skipped)
				return nil
			}
			f, err := os.Create(reportTo)
			if err != nil {
				return err
			}
			report(f, skipped)
			return f.Close()
		},
	}
	c.Flags().StringVar(&t.Broker, "broker", "", "target `BROKER` of the manifests; for resources, defaults to the name of their RabbitmqCluster")
	c.Flags().StringVar(&vhost, "vhost", "", "target virtual host for definitions exported from a single virtual host")
	c.Flags().StringVar(&reportTo, "report", "", "`FILE` for the report of untranslated items")
	c.Flags().BoolVarP(&recursive, "recursive", "R", false, "read directories recursively")
	complete(c, "broker", p.brokers)
	return c
}

// translate reads definitions and resources.
func (p *plugin) translate(paths []string, recursive bool, vhost string, t manifest.Target) (out []v1.Topology, skipped []admin.Skipped, err error) {
	if f := p.flags.Namespace; f != nil {
		t.Namespace = *f
	}
	var resources []manifest.Document // of all files, since a User and its Secret may be in different ones
	for _, path := range paths {
		docs, definitions, err := p.readImport(path, recursive)
		if err != nil {
			return nil, nil, err
		}
		if resources = append(resources, docs...); definitions == nil {
			continue
		}
		if t.Broker == "" {
			return nil, nil, fmt.Errorf("%s: definitions do not name a broker: choose one with --broker", path)
		}
		r, err := rabbitmq.Definitions(definitions, vhost, t)
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", path, err)
		}
		out, skipped = append(out, r.Objects...), append(skipped, r.Skipped...)
	}
	r := rabbitmq.Resources(resources, t)
	return append(out, r.Objects...), append(skipped, r.Skipped...), nil
}

// readImport returns the documents of a file or a directory, or else the file's definitions.
func (p *plugin) readImport(path string, recursive bool) (docs []manifest.Document, definitions []byte, err error) {
	if info, err := os.Stat(path); path != "-" && err == nil && info.IsDir() {
		docs, err = manifest.Read([]string{path}, recursive, p.In)
		return docs, nil, err
	}
	file, err := manifest.ReadBytes(path, p.In)
	if err != nil || rabbitmq.IsDefinitions(file) {
		return nil, file, err
	}
	docs, err = manifest.ReadStream(path, file)
	return docs, nil, err
}
