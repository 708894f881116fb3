package watchdog

import (
	"testing"
	"time"
)

var defaults = Thresholds{Stuck: 15 * time.Second, Restart: time.Minute}

var (
	idle     = period{elapsed: time.Second}
	spinning = period{elapsed: time.Second, cpu: 2 * time.Second, busy: true}
)

func TestWhenAComponentIsStuck(t *testing.T) {
	silent := func(int) observation { return observation{} }
	always := func(p period) func(int) period { return func(int) period { return p } }
	for _, c := range []struct {
		name           string
		period         func(check int) period
		observe        func(check int) observation
		stuck, restart int // the first checks with these verdicts; zero for none
	}{
		{"a deadlock", always(idle), silent, 15, 60},
		{"an endless loop", always(spinning), silent, 15, 60},
		{"an endless loop with a tenth of a processor", always(period{elapsed: time.Second, cpu: time.Second / 10, busy: true}), silent, 150, 600},
		{"no processor", always(period{elapsed: time.Second, busy: true}), silent, 0, 0},
		{"stopped again and again", always(period{elapsed: time.Hour, cpu: time.Millisecond}), silent, 0, 0},
		{"a suspension that is charged as processor time", func(i int) period {
			if i == 1 {
				return period{elapsed: time.Hour, cpu: time.Hour}
			}
			return idle
		}, silent, 14, 59},
		{"a disk that hangs", always(period{elapsed: time.Second, diskLags: true}), silent, 0, 0},
		{"a deadlock beside a disk that often lags", func(i int) period { return period{elapsed: time.Second, diskLags: i%2 == 1} }, silent, 30, 120},
		{"slow answers", always(spinning), func(i int) observation { return observation{answered: i%15 == 0} }, 0, 0},
		{"steps without an answer", always(spinning), func(i int) observation { return observation{steps: uint64(i / 15)} }, 0, 0},
		{"no quorum", always(idle), func(int) observation { return observation{excused: true} }, 0, 0},
		{"stuck when the quorum is back", always(idle), func(i int) observation { return observation{excused: i <= 100} }, 115, 160},
	} {
		j, stuck, restart := newJudge(1), 0, 0
		for i := 1; i <= 1000; i++ {
			v, _ := j.decide(defaults, c.period(i), []observation{c.observe(i)})
			if stuck == 0 && v.Stuck > 0 {
				stuck = i
			}
			if restart == 0 && v.Restart {
				restart = i
			}
		}
		if stuck != c.stuck || restart != c.restart {
			t.Errorf("%s: stuck at check %d and restart at %d, want %d and %d", c.name, stuck, restart, c.stuck, c.restart)
		}
	}
}

func TestCause(t *testing.T) {
	const never = 1000
	for _, c := range []struct {
		name  string
		from  [3]int // the first check that each component does not answer
		cause int
	}{
		{"alone", [3]int{never, 1, never}, 1},
		{"all at once", [3]int{1, 1, 1}, 0},
		{"its probe began after those of its waiters", [3]int{never, 3, 1}, 1},
		{"an earlier component stopped much later", [3]int{12, 1, never}, 1},
	} {
		j := newJudge(len(c.from))
		for i := 1; i <= 100; i++ {
			var seen []observation
			for _, from := range c.from {
				seen = append(seen, observation{answered: i < from})
			}
			if v, cause := j.decide(defaults, idle, seen); i >= 15 && (v.Stuck == 0 || cause != c.cause) {
				t.Fatalf("%s: check %d: %+v with cause %d, want %d", c.name, i, v, cause, c.cause)
			}
		}
	}
}

func TestOnlyProgressEndsAVerdict(t *testing.T) {
	j, noRestart := newJudge(1), Thresholds{Stuck: defaults.Stuck}
	for range 100 {
		j.decide(noRestart, idle, []observation{{}})
	}
	if v, _ := j.decide(noRestart, period{diskLags: true}, []observation{{}}); v.Stuck != 1 || v.Restart {
		t.Errorf("while the disk lags: %+v", v)
	}
	if v, _ := j.decide(noRestart, idle, []observation{{answered: true}}); v != (Verdict{}) {
		t.Errorf("after an answer: %+v", v)
	}
}
