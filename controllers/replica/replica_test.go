package replica

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

// podsOf returns pods from their descriptions, which are separated by commas. A pod is "ok", a ready voter with a lease, unless
// words of podWords say otherwise. All pods with a view have the same one.
func podsOf(t *testing.T, text string) Pods {
	t.Helper()
	view := &admin.Members{Cluster: "ours"}
	var ps Pods
	for i, words := range strings.Split(text, ",") {
		name := fmt.Sprintf("p%d", i)
		p := Pod{Name: name, Address: name + ":1", Exists: true, Ready: true, View: view}
		m := admin.Member{Name: name, Address: p.Address, Number: uint64(i + 1), State: admin.MemberVoter, Responds: true, Lease: true}
		for word := range strings.FieldsSeq(words) {
			change, known := podWords[word]
			if !known {
				t.Fatalf("unknown word %q", word)
			}
			change(&p, &m)
		}
		if ps = append(ps, p); m.State != "" {
			view.Members = append(view.Members, m)
		}
	}
	view.Settled = !slices.ContainsFunc(view.Members, func(m admin.Member) bool { return m.State != admin.MemberVoter || !m.Responds })
	return ps
}

func down(p *Pod, m *admin.Member) { p.Ready, p.View, m.Responds, m.Lease = false, nil, false, false }

var podWords = map[string]func(*Pod, *admin.Member){
	"ok":          func(*Pod, *admin.Member) {},
	"old":         func(p *Pod, _ *admin.Member) { p.Outdated = true },
	"failing":     func(p *Pod, m *admin.Member) { down(p, m); p.Problems = []string{"no such image"} },
	"deferred":    func(p *Pod, _ *admin.Member) { p.Deferred = true },
	"misplaced":   func(p *Pod, _ *admin.Member) { p.Misplaced = true },
	"starting":    func(p *Pod, m *admin.Member) { down(p, m); p.Starting, m.Obstacle = true, "lookup: no such host" },
	"terminating": func(p *Pod, _ *admin.Member) { p.Terminating = true },
	"unclaimed":   func(p *Pod, _ *admin.Member) { p.LosesVolume = true },
	"unready":     func(p *Pod, _ *admin.Member) { p.Ready = false },
	"ready":       func(p *Pod, _ *admin.Member) { p.Ready = true },
	"unasked":     func(p *Pod, _ *admin.Member) { p.View = nil },
	"leaseless":   func(p *Pod, m *admin.Member) { p.Ready, m.Lease = false, false },
	"cut-off":     func(p *Pod, m *admin.Member) { p.Ready, m.Responds, m.Lease = false, false, false },
	"down":        down,
	"missing":     func(p *Pod, m *admin.Member) { down(p, m); p.Exists = false },
	"empty":       func(p *Pod, m *admin.Member) { down(p, m); p.Waiting = true },
	"stuck": func(p *Pod, m *admin.Member) {
		down(p, m)
		p.Stuck, p.Problems = true, []string{"shard 3 is stuck"}
	},
	"foreign": func(p *Pod, m *admin.Member) {
		p.View, m.Responds, m.Lease = &admin.Members{Cluster: "other", Settled: true, Members: []admin.Member{*m}}, false, false
	},
	"unlisted": func(_ *Pod, m *admin.Member) { m.State = "" },
	"copying":  func(_ *Pod, m *admin.Member) { m.State = admin.MemberCopying },
	"leaving":  func(_ *Pod, m *admin.Member) { m.State = admin.MemberLeaving },
	"behind":   func(_ *Pod, m *admin.Member) { m.LagBytes = maxLagBytes + 1 },
	"full":     func(p *Pod, m *admin.Member) { p.Ready, m.DiskFull = false, true },
}

func TestSpeaker(t *testing.T) {
	for pods, want := range map[string]int{
		"ok, ok, ok":                    0,
		"cut-off, ok, ok":               1,
		"foreign, down, ok":             2,
		"empty, empty, leaseless":       2,
		"down, empty, missing":          -1,
		"empty unlisted, cut-off, down": 1,
	} {
		if got := podsOf(t, pods).Speaker(); got != want {
			t.Errorf("%s: pod %d speaks, want %d", pods, got, want)
		}
	}
}

func TestScaling(t *testing.T) {
	for _, c := range []struct {
		pods           string
		replicas, wish int // the number of members to send
		settled        bool
	}{
		{"ok, ok, ok", 3, 0, true},
		{"ok", 3, 0, false},
		{"ok, empty unlisted, missing unlisted", 3, 3, false},
		{"leaseless, empty unlisted, empty unlisted", 3, 0, false},
		{"ok, copying, copying", 3, 0, false},
		{"ok, copying, copying", 1, 1, false},
		{"ok, ok, ok, ok, down", 3, 3, false},
		{"ok, leaving, leaving", 1, 0, false},
		{"ok, leaving, leaving", 3, 3, false},
		{"ok, empty unlisted, down unlisted", 1, 0, true},
		{"ok, ok, unasked, empty unlisted, empty unlisted", 3, 0, false},
		{"ok, ok, leaseless, empty unlisted, empty unlisted", 3, 0, false},
		{"ok, foreign unlisted, down unlisted", 1, 0, false},
		// No sound member is given up while a pod that should stay is missing.
		{"down, ok, ok, ok, ok", 3, 0, false},
		{"copying, ok, ok, ok, ok", 3, 0, false},
		{"ok, ok, empty, ok, down", 3, 3, false},
		{"ok, ok, down, copying, copying", 3, 3, false},
		// The survivor of a lost majority hands over its data before it leaves.
		{"empty unlisted, empty unlisted, ok", 1, 3, false},
		{"copying, copying, ok", 1, 0, false},
		// The last pod gets its new volume first.
		{"unclaimed, ok, ok", 1, 0, false},
		{"unclaimed, leaving, leaving", 1, 3, false},
		{"unclaimed, empty unlisted, empty unlisted", 1, 3, false},
		{"ok, unclaimed, ok", 1, 1, false},
	} {
		ps := podsOf(t, c.pods)
		if got := ps.Wish(c.replicas); !slices.Equal(got, ps.voterSlots(c.wish)) {
			t.Errorf("%s to %d: the wish is %v, want %d members", c.pods, c.replicas, got, c.wish)
		}
		if got := ps.SettledAt(c.replicas); got != c.settled {
			t.Errorf("%s to %d: settled is %t", c.pods, c.replicas, got)
		}
	}
}

func TestNextRestart(t *testing.T) {
	for pods, want := range map[string]string{
		"ok, ok, ok":        "",
		"old":               "delete 0",
		"old deferred":      "",
		"old down deferred": "delete 0",
		"old unclaimed":     "",
		"old deferred, old deferred, old deferred":       "",
		"old deferred, unclaimed deferred, old deferred": "evict 1",
		"old, old, old":                   "evict 2",
		"old, old, ok":                    "evict 1",
		"old, old, old behind":            "evict 2",
		"old, old, old terminating":       "",
		"old, old, missing":               "",
		"old, old, unready":               "",
		"old, old, unasked":               "",
		"old, old, behind":                "",
		"old, old, copying":               "",
		"old, old, foreign":               "",
		"old, old, old, leaving, leaving": "",
		"old, old, old, old, down":        "",
		"old, old unready, old":           "evict 1",

		"unclaimed, ok, ok":            "evict 0",
		"unclaimed old down, ok, ok":   "evict 0",
		"unclaimed old down, ok, down": "",
		"unclaimed, copying, ok":       "",

		"old down, old, old":                    "delete 0",
		"ok, ok, old down":                      "delete 2",
		"ok, old empty, old empty":              "delete 2",
		"old down, old down, old down":          "delete 2",
		"old down, old down, leaseless":         "delete 1",
		"old down, old down, empty":             "delete 1",
		"leaseless, old cut-off, old cut-off":   "delete 2",
		"old unasked, old unasked, old unasked": "",
		// A pod that may return is not exchanged for a template that has worked nowhere.
		"old leaseless, old down, down":            "",
		"old leaseless, old down, cut-off":         "",
		"old leaseless, old down, missing":         "",
		"old down, old down, old down terminating": "",
		"old leaseless, old down, old terminating": "",
		"old, old, old, old down, down":            "",
		"old, old down, old, ok, down":             "delete 1",
		// A pod that is being removed restarts only if the cluster does not serve without it.
		"old unready, unready leaving, old down leaving":    "delete 2",
		"old, old down leaving, leaving":                    "",
		"old, old down unlisted, leaving":                   "",
		"old leaseless, old down leaving, old down leaving": "delete 2",
	} {
		got := ""
		if next, due := podsOf(t, pods).NextRestart(); due {
			got = fmt.Sprint(map[bool]string{true: "delete ", false: "evict "}[next.Direct], next.Ordinal)
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", pods, got, want)
		}
	}
}

func TestFallback(t *testing.T) {
	for pods, want := range map[string]bool{
		"old leaseless, failing, failing":                     true,
		"old leaseless, failing starting, failing":            false,
		"old leaseless, old failing, failing":                 false,
		"old, failing unlisted, failing unlisted":             false,
		"old, old, old, failing, failing":                     false,
		"old down, failing, failing":                          false,
		"old leaseless, leaseless, failing, failing, failing": false,
	} {
		if ordinal, got := podsOf(t, pods).Fallback(); got != want || got && ordinal != 0 {
			t.Errorf("%s: got %d, %t", pods, ordinal, got)
		}
	}
}

func TestNextMove(t *testing.T) {
	const none = -1
	for pods, want := range map[string]int{
		"ok, ok, ok":                                  none,
		"misplaced, misplaced, misplaced":             2,
		"misplaced, misplaced, ok":                    1,
		"misplaced, misplaced, behind":                none,
		"misplaced, misplaced, copying":               none,
		"misplaced, misplaced, misplaced down":        2,
		"misplaced, misplaced, misplaced unclaimed":   none,
		"misplaced, misplaced, misplaced terminating": none,
		"misplaced old, misplaced, misplaced":         none,
		"misplaced down, misplaced, misplaced":        0,
		"misplaced down, misplaced, misplaced down":   none,
		"misplaced deferred, ok, ok":                  none,
	} {
		if got, due := podsOf(t, pods).NextMove(); due != (want != none) || due && got != want {
			t.Errorf("%s: got %d, %t, want %d", pods, got, due, want)
		}
	}
}

func TestState(t *testing.T) {
	for _, c := range []struct {
		pods            string
		replicas        int
		reason, message string
	}{
		{"ok, ok, ok", 3, condition.Available, ""},
		{"old deferred, misplaced deferred, ok", 3, condition.Available, ""},
		{"misplaced, misplaced, ok", 3, condition.Rolling, "2 of 3 pods still have a volume of another storage class"},
		{"ok, ok, ok, starting unlisted, down unlisted", 3, condition.Scaling, "pod p3: it is not a member"},
		{"ok, ok, starting", 3, condition.Degraded, "pod p2: it is starting"},
		{"empty unlisted, leaseless, down", 3, condition.NoQuorum, "pod p0: it has no data"},
		{"ok", 3, condition.Scaling, "changes to 3 members"},
		{"ok, empty unlisted, missing unlisted", 3, condition.Scaling, "pod p1: it is not a member; pod p2: it does not exist yet"},
		{"ok, leaving, leaving", 1, condition.Scaling, "pod p1: it is being removed"},
		{"old, old, unready", 3, condition.Rolling, "1 of 3 pods have the current template"},
		{"ok, down, ok", 3, condition.Degraded, "2 of 3 pods serve clients; pod p1: it is not ready"},
		{"ok, empty, ok", 3, condition.Degraded, "pod p1"},
		{"ok, full, ok", 3, condition.Degraded, "raise storage.size"},
		{"foreign, ok, ok", 3, condition.Degraded, "pod p0: it has the data of another cluster"},
		{"down, empty, empty", 3, condition.Pending, "no pod answers"},
		{"ok, stuck, ok", 3, condition.Degraded, "pod p1: shard 3 is stuck"},
		{"stuck, stuck, leaseless", 3, condition.BrokerUnavailable, "until the stuck pods restart; pod p0: shard 3 is stuck"},
		{"stuck, stuck, stuck", 3, condition.BrokerUnavailable, "pod p2: shard 3 is stuck"},
		{"old leaseless, old leaseless, leaseless", 3, condition.NoQuorum, "delete the pods that do not have it yet"},
		{"leaseless, down, empty", 3, condition.NoQuorum, "until 2 pods reach each other"},
		{"leaseless, down, down, empty, empty", 5, condition.NoQuorum, "until 3 pods reach each other"},
		{"empty, empty, leaseless", 3, condition.QuorumLost, "force p2"},
		{"leaseless, copying leaseless, empty", 3, condition.QuorumLost, "force p0"},
		{"empty, leaseless, empty, leaseless, empty", 5, condition.QuorumLost, "only p1 or p3"},
		{"empty, empty, empty, leaseless, down", 5, condition.QuorumLost, "pod p4 has not answered"},
		{"empty, empty, empty, leaseless, unasked leaseless ready", 5, condition.NoQuorum, "until 3 pods reach each other"},
		{"terminating, terminating, terminating", 3, condition.Pending, "no pod serves clients"},
		{"unready, foreign unready unlisted, foreign unready unlisted", 3, condition.Pending, "no pod serves clients"},
		{"empty, empty, empty", 3, condition.QuorumLost, "no pod has usable data"},
	} {
		got := podsOf(t, c.pods).State(c.replicas, "force")
		if got.Reason != c.reason || !strings.Contains(got.Message, c.message) || got.Stalled != (c.reason == condition.QuorumLost) {
			t.Errorf("%s for %d: got %+v, want %s with %q", c.pods, c.replicas, got, c.reason, c.message)
		}
	}
}

func TestUnsettledClusterIsNotReady(t *testing.T) {
	ps := podsOf(t, "ok, ok, ok")
	ps.View().Settled = false
	if got := ps.State(3, ""); got.Reason != condition.Degraded || ps.SettledAt(3) {
		t.Errorf("got %+v", got)
	}
}

func TestPodWithANewVolumeIsNoScaling(t *testing.T) {
	ps := podsOf(t, "ok, ok, copying")
	ps.View().Members = append(ps.View().Members, admin.Member{Name: "p2", Address: ps[2].Address, Number: 9, State: admin.MemberLeaving})
	if got := ps.State(3, ""); got.Reason != condition.Degraded || ps.Wish(3) != nil {
		t.Errorf("got %+v and the wish %v", got, ps.Wish(3))
	}
	ps.View().Members[2].State = admin.MemberVoter
	if got := ps.Voters(); got != 3 {
		t.Errorf("%d voters, want 3", got)
	}
	for i := range ps.View().Members {
		ps.View().Members[i].Lease = false
	}
	if got := ps.State(3, ""); !strings.Contains(got.Message, "until 2 pods") {
		t.Errorf("got %+v", got)
	}
}

func TestSharedNode(t *testing.T) {
	for nodes, want := range map[string]string{"a,b,c": " []", "a,,": " []", "a,b,a": "a [p0 p2]", "a,a,b,b,b": "b [p2 p3 p4]"} {
		var ps Pods
		for i, node := range strings.Split(nodes, ",") {
			ps = append(ps, Pod{Name: fmt.Sprintf("p%d", i), Node: node})
		}
		if node, pods := ps.SharedNode(); fmt.Sprintf("%s %v", node, pods) != want {
			t.Errorf("%s: got %s %v, want %s", nodes, node, pods, want)
		}
	}
}
