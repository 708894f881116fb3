package plugin

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"

	"github.com/turnstone-mq/turnstone/internal/console"
	"github.com/turnstone-mq/turnstone/internal/manage"
	"github.com/turnstone-mq/turnstone/plugin/cluster"
	"github.com/turnstone-mq/turnstone/plugin/logline"
)

// logs has the options of the command logs.
type logs struct {
	*plugin
	follow, previous, raw bool
	since                 time.Duration
	tail                  int64
	grep, level, pod      string

	pattern *regexp.Regexp
	minimum slog.Level
	several bool // pods, so that each line names its own
}

func (p *plugin) logsCommand() *cobra.Command {
	l := &logs{plugin: p}
	c := &cobra.Command{
		Use:   "logs BROKER [flags]",
		Short: "Print the logs of all pods of a broker, in readable form",
		Long: "Print the logs of all pods of a broker in chronological order, with their JSON fields formatted as text. Exit code 1 if no line matches\n" +
			"--grep or --level.",
		Example: "  kubectl turnstone logs broker -f --level warn\n  kubectl turnstone logs broker --since 1h --grep 'client=sensor-7'",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: first(p.brokers),
		RunE: func(c *cobra.Command, args []string) error { return l.run(c.Context(), args[0]) },
	}
	f := c.Flags()
	f.BoolVarP(&l.follow, "follow", "f", false, "stream new lines")
	f.BoolVarP(&l.previous, "previous", "p", false, "print the logs from before the last container restart")
	f.StringVar(&l.pod, "pod", "", "only this `POD` of the broker")
	f.BoolVar(&l.raw, "raw", false, "print lines unformatted")
	f.DurationVar(&l.since, "since", 0, "only lines newer than this, such as 5m")
	f.Int64Var(&l.tail, "tail", -1, "number of recent lines of each pod; -1 for all")
	f.StringVar(&l.grep, "grep", "", "only lines that match the regular `EXPRESSION`, as they are printed")
	f.StringVar(&l.level, "level", "debug", "only lines of this level or above: debug, info, warn, error")
	complete(c, "level", words("debug", "info", "warn", "error"))
	return c
}

func (l *logs) check() (err error) {
	if l.pattern, err = regexp.Compile(l.grep); err != nil {
		return manage.Usagef("--grep: %w", err)
	}
	if err := l.minimum.UnmarshalText([]byte(l.level)); err != nil {
		return manage.Usagef("--level: want debug, info, warn or error, not %q", l.level)
	}
	if l.follow && l.previous {
		return manage.Usagef("--previous selects terminated containers: they cannot be followed")
	}
	return nil
}

func (l *logs) run(ctx context.Context, name string) error {
	if err := l.check(); err != nil {
		return err
	}
	c, b, err := l.find(ctx, name)
	if err != nil {
		return err
	}
	pods, err := c.Pods(ctx, b)
	if err != nil {
		return err
	}
	if len(pods) == 0 {
		return fmt.Errorf("MessageBroker %q has no pods: kubectl turnstone status %s says why", b.Name, b.Name)
	}
	if l.pod != "" {
		pod, err := cluster.Named(b, pods, l.pod)
		if err != nil {
			return err
		}
		pods = []corev1.Pod{pod}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the streams
	sources, err := l.openAll(ctx, c, pods)
	if err != nil {
		return err
	}
	printed, err := l.print(ctx, sources)
	return answer(printed > 0 || l.follow || l.grep == "" && l.minimum <= slog.LevelDebug, err)
}

// openAll opens the logs of some pods, until ctx ends. It fails only if it can open none.
func (l *logs) openAll(ctx context.Context, c *cluster.Cluster, pods []corev1.Pod) ([]*source, error) {
	const timeout = 15 * time.Second // a pod's node may be lost
	const bufferBytes = 64 << 10
	sources, errs := make([]*source, len(pods)), make([]error, len(pods))
	var opening sync.WaitGroup
	for i, pod := range pods {
		opening.Go(func() { // ends with the timeout
			ctx, cancel := context.WithCancelCause(ctx)
			defer time.AfterFunc(timeout, func() { cancel(fmt.Errorf("no answer within %s", timeout)) }).Stop()
			var stream io.ReadCloser
			if stream, errs[i] = l.open(ctx, c, pod); errs[i] == nil {
				context.AfterFunc(ctx, func() { stream.Close() })
				sources[i] = &source{pod: pod.Name, lines: bufio.NewReaderSize(stream, bufferBytes)}
			}
		})
	}
	opening.Wait()
	if sources = slices.DeleteFunc(sources, func(s *source) bool { return s == nil }); len(sources) == 0 {
		return nil, errors.Join(errs...)
	}
	for _, err := range errs {
		if err != nil {
			fmt.Fprintf(l.Err, "note: skipped the %s\n", console.Visible(err.Error()))
		}
	}
	l.several = len(pods) > 1
	return sources, nil
}

func (l *logs) open(ctx context.Context, c *cluster.Cluster, pod corev1.Pod) (io.ReadCloser, error) {
	o := &corev1.PodLogOptions{Container: brokerContainer, Follow: l.follow, Previous: l.previous}
	if l.tail >= 0 {
		o.TailLines = &l.tail
	}
	stream, err := c.Logs(ctx, pod, o, l.since)
	if err != nil {
		return nil, fmt.Errorf("logs of pod %s: %w", pod.Name, err)
	}
	return stream, nil
}

// brokerContainer is the container of the broker in its pod.
const brokerContainer = "broker"

// source is the log of one pod.
type source struct {
	pod   string
	lines *bufio.Reader
	head  logline.Line // the next line
	time  time.Time    // of the head, or of the previous line that had one
}

// next reads a line; it returns false at the end.
func (s *source) next() (bool, error) {
	text, err := s.lines.ReadString('\n')
	if errors.Is(err, io.EOF) {
		err = nil // the last line needs no end
	}
	if text == "" || err != nil {
		return false, err
	}
	s.head = logline.Parse([]byte(strings.TrimRight(text, "\r\n")))
	if !s.head.Time.IsZero() {
		s.time = s.head.Time
	}
	return true, nil
}

// print prints the lines of all pods, and returns how many it printed.
func (l *logs) print(ctx context.Context, sources []*source) (int, error) {
	if l.follow {
		return l.printAsTheyCome(ctx, sources)
	}
	return l.printInOrder(sources)
}

// printInOrder merges by time. A line without a time stays behind the line before it.
func (l *logs) printInOrder(sources []*source) (printed int, err error) {
	var left []*source
	for _, s := range sources {
		ok, err := s.next()
		if err != nil {
			return printed, err
		}
		if ok {
			left = append(left, s)
		}
	}
	for len(left) > 0 {
		s := slices.MinFunc(left, func(a, b *source) int { return a.time.Compare(b.time) })
		n, err := l.line(s)
		if err != nil {
			return printed, err
		}
		printed += n
		ok, err := s.next()
		if err != nil {
			return printed, err
		}
		if !ok {
			left = slices.DeleteFunc(left, func(o *source) bool { return o == s })
		}
	}
	return printed, nil
}

func (l *logs) printAsTheyCome(ctx context.Context, sources []*source) (printed int, err error) {
	var mu sync.Mutex
	var all sync.WaitGroup
	var errs []error
	for _, s := range sources {
		all.Go(func() { // ends with the stream, which ends with ctx or the pod
			for {
				ok, err := s.next()
				mu.Lock()
				if ok && err == nil {
					var n int
					n, err = l.line(s)
					printed += n
				}
				if err != nil && ctx.Err() == nil {
					errs = append(errs, err)
				}
				if !ok && l.several && ctx.Err() == nil {
					fmt.Fprintf(l.Err, "note: the log of pod %s has ended; run the command again to follow its successor\n", s.pod)
				}
				mu.Unlock()
				if !ok || err != nil {
					return
				}
			}
		})
	}
	all.Wait()
	return printed, errors.Join(errs...)
}

// line prints a source's next line unless the options filter it out.
func (l *logs) line(s *source) (int, error) {
	line := s.head
	text := line.String()
	if l.raw {
		text = line.Raw
	}
	if line.Level < l.minimum || !l.pattern.MatchString(text) {
		return 0, nil
	}
	if !l.raw {
		text = console.Visible(text)
	}
	if l.several {
		text = s.pod + " " + text
	}
	_, err := fmt.Fprintln(l.Out, text)
	return 1, err
}
