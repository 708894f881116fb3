package e2e_test

import (
	"context"
	"os/exec"
	"strings"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/onsi/gomega/gbytes"

	"github.com/turnstone-mq/turnstone/internal/testkit/digests"
)

// followDigests follows the log of a pod that is about to be replaced; its broker must log at debug level. Once the next
// pod is ready, compare checks the digests of both and returns how many it compared. A broker that is killed has logged
// none for the shards that changed since their last checkpoint.
func (n namespace) followDigests(ctx context.Context, pod string) (compare func() int) {
	GinkgoHelper()
	following, cancel := context.WithCancel(ctx)
	before := gbytes.NewBuffer()
	logs := exec.CommandContext(following, "kubectl", "--namespace", string(n), "logs", "--follow", pod)
	logs.Stdout, logs.Stderr = before, GinkgoWriter
	stop := func() {
		cancel()
		logs.Wait() //nolint:errcheck // the log of a lost node never ends
	}
	DeferCleanup(stop)
	Expect(logs.Start()).To(Succeed())
	Eventually(ctx, before).Should(gbytes.Say(`"msg":`))
	return func() int {
		GinkgoHelper()
		stop()
		after, err := n.kubectl(ctx, "logs", pod)
		Expect(err).NotTo(HaveOccurred())
		Expect(after).To(ContainSubstring("shard digest"))
		var states digests.Directory
		for line := range strings.Lines(string(before.Contents()) + "\n" + after) {
			Expect(states.CheckLine([]byte(line))).To(Succeed())
		}
		GinkgoWriter.Printf("%d digests of %s were compared\n", states.Compared(), pod)
		return states.Compared()
	}
}
