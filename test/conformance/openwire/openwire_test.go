package openwire

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/test/kit/activemq"
	"github.com/turnstone-mq/turnstone/test/kit/process"
	"github.com/turnstone-mq/turnstone/test/kit/scenario"
)

func TestMain(m *testing.M) { os.Exit(scenario.Main(m)) }

// java compiles the sources that match a pattern, and returns the command that runs one of their classes.
func java(t *testing.T, pattern, class string) []string {
	t.Helper()
	dir := t.TempDir()
	path := dir + ":" + activemq.ClassPath("activemq-openwire-legacy", "commons-logging",
		"spring3-jms", "spring3-core", "spring3-beans", "spring3-context", "spring3-transaction", "spring3-messaging", "spring3-aop")
	javac := exec.CommandContext(t.Context(), "javac", "-proc:none", "-encoding", "UTF-8", "-cp", path, "-d", dir)
	for _, flag := range scenario.JavaFlags {
		javac.Args = append(javac.Args, "-J"+flag)
	}
	javac.Args = append(javac.Args, process.Must(filepath.Glob(pattern))...)
	if out, err := javac.CombinedOutput(); err != nil {
		t.Fatalf("javac: %v\n%s", err, out)
	}
	quiet := []string{"-Dorg.slf4j.simpleLogger.defaultLogLevel=off", "-Dorg.apache.commons.logging.Log=org.apache.commons.logging.impl.NoOpLog"}
	return slices.Concat([]string{"java", "-cp", path}, scenario.JavaFlags, quiet, []string{class})
}

// TestJMS runs all scenarios in one JVM.
func TestJMS(t *testing.T) {
	scenario.Needs(t, activemq.ClientJar)
	scenario.Start(t, scenario.ActiveMQ).Run(t, java(t, "testdata/*.java", "Scenario")...)
}

// TestFailover: clients with failover: URLs go on while the broker is killed.
func TestFailover(t *testing.T) {
	scenario.Needs(t, activemq.ClientJar)
	scenario.StartForFailover(t, scenario.ActiveMQ).Failover(t, java(t, "testdata/failover/*.java", "Workload"))
}
