package replicas_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/turnstone-mq/turnstone/broker/cli"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// A container that ends, such as that of a restore or a backup, is a process of this program, since it needs variables of its own.

// variableService makes this program the broker's. It has the name and the address of the broker's Service, with a space between them.
const variableService = "TEST_SERVICE"

func runAsContainer() {
	name, address, isContainer := strings.Cut(os.Getenv(variableService), " ")
	if !isContainer {
		return
	}
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: dialDNS}
	records.Store(name, netip.MustParseAddr(address))
	cli.Main(cli.Build{Version: "test", Commit: "unknown"})
}

// runContainer runs a container of a pod to its end.
func (k *kubelet) runContainer(ctx context.Context, p *corev1.Pod, c corev1.Container, claim *corev1.PersistentVolumeClaim) (corev1.ContainerStatus, error) {
	root := k.root(p)
	message := filepath.Join(root, c.TerminationMessagePath)
	variables, err := variablesOf(ctx, p, c)
	if err := errors.Join(err, k.mount(ctx, p, c, claim), replaceFile(message, nil)); err != nil {
		return corev1.ContainerStatus{}, err
	}
	process := exec.CommandContext(ctx, os.Args[0]) //nolint:gosec // this program
	for _, arg := range c.Args {
		if filepath.IsAbs(arg) {
			arg = filepath.Join(root, arg)
		}
		process.Args = append(process.Args, arg)
	}
	process.Env = append(variables, fmt.Sprintf("%s=%s. %s", variableService, resource.Host(k.key), k.address(0)), "TURNSTONE_CONTEXT_FILE="+os.DevNull)
	said, _ := process.CombinedOutput() // the exit code tells
	fmt.Fprintf(k.logOf(p.Name), "%s\n", strings.TrimSpace(string(said)))
	result, err := os.ReadFile(message)
	end := &corev1.ContainerStateTerminated{ExitCode: int32(process.ProcessState.ExitCode()), Message: string(result), FinishedAt: metav1.Now()}
	return corev1.ContainerStatus{Name: c.Name, State: corev1.ContainerState{Terminated: end}}, err
}

// initialize runs the init container of a pod. The next round repeats one that fails.
func (k *kubelet) initialize(ctx context.Context, p *corev1.Pod, claim *corev1.PersistentVolumeClaim) error {
	status, err := k.runContainer(ctx, p, p.Spec.InitContainers[0], claim)
	if err != nil || status.State.Terminated.ExitCode != 0 {
		return err
	}
	p.Status.InitContainerStatuses = []corev1.ContainerStatus{status}
	return api.Status().Update(ctx, p)
}

func variablesOf(ctx context.Context, p *corev1.Pod, c corev1.Container) (variables []string, _ error) {
	var earlier []string
	for _, v := range c.Env {
		var value string
		switch from := v.ValueFrom; {
		case from == nil:
			value = strings.NewReplacer(earlier...).Replace(v.Value)
		case from.FieldRef != nil:
			value = p.Name
		case from.SecretKeyRef != nil:
			s := &corev1.Secret{}
			if err := api.Get(ctx, client.ObjectKey{Namespace: p.Namespace, Name: from.SecretKeyRef.Name}, s); err != nil {
				return nil, err
			}
			value = string(s.Data[from.SecretKeyRef.Key])
		default:
			m := &corev1.ConfigMap{}
			if err := api.Get(ctx, client.ObjectKey{Namespace: p.Namespace, Name: from.ConfigMapKeyRef.Name}, m); err != nil {
				return nil, err
			}
			value = m.Data[from.ConfigMapKeyRef.Key]
		}
		earlier = append(earlier, "$("+v.Name+")", value)
		variables = append(variables, v.Name+"="+value)
	}
	return variables, nil
}
