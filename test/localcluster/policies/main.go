// Command policies enforces the NetworkPolicies of one node's pods: kube-router's controller of policies alone, without its routes, its
// proxy and their dependencies. It runs in the node's network namespace and writes iptables and ipsets there.
//
//	policies -kubeconfig FILE -node NAME -services CIDR
package main

import (
	"flag"
	"log"
	"sync"
	"time"

	"github.com/cloudnativelabs/kube-router/v2/pkg/controllers/netpol"
	"github.com/cloudnativelabs/kube-router/v2/pkg/healthcheck"
	"github.com/cloudnativelabs/kube-router/v2/pkg/options"
	"github.com/cloudnativelabs/kube-router/v2/pkg/svcip"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
)

func main() {
	o := options.NewKubeRouterConfig()
	o.EnableIPv4, o.IPTablesSyncPeriod = true, 30*time.Second
	kubeconfig := flag.String("kubeconfig", "", "file with the address of the API server")
	flag.StringVar(&o.HostnameOverride, "node", "", "name of the node")
	services := flag.String("services", "", "network of the cluster's Services")
	flag.Parse()
	o.ClusterIPCIDRs = []string{*services}
	if err := run(*kubeconfig, o); err != nil {
		log.Fatalln("policies:", err)
	}
}

// run ends when it fails, or with the process.
func run(kubeconfig string, o *options.KubeRouterConfig) error {
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return err
	}
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}
	iptables, ipsets, err := netpol.NewIPTablesHandlers(o)
	if err != nil {
		return err
	}
	ranges, err := svcip.NewValidator(svcip.Config{ClusterIPCIDRs: o.ClusterIPCIDRs, EnableIPv4: true})
	if err != nil {
		return err
	}
	all := informers.NewSharedInformerFactory(client, 0)
	c, err := netpol.NewNetworkPolicyController(client, o, watched{all}, &sync.Mutex{}, nil, iptables, ipsets, ranges, nil)
	if err != nil {
		return err
	}
	forever := make(chan struct{})
	all.Start(forever)
	all.WaitForCacheSync(forever)
	heartbeats := make(chan *healthcheck.ControllerHeartbeat)
	go func() { // ends with the process
		for range heartbeats {
		}
	}()
	var running sync.WaitGroup
	running.Add(1)
	c.Run(heartbeats, forever, &running)
	return nil
}

// watched implements netpol.Informers.
type watched struct {
	informers.SharedInformerFactory
}

func (w watched) Pods() cache.SharedIndexInformer { return w.Core().V1().Pods().Informer() }

func (w watched) Namespaces() cache.SharedIndexInformer { return w.Core().V1().Namespaces().Informer() }

func (w watched) NetworkPolicies() cache.SharedIndexInformer {
	return w.Networking().V1().NetworkPolicies().Informer()
}
