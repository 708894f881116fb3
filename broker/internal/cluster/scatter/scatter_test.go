package scatter

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestAsk(t *testing.T) {
	for name, test := range map[string]struct {
		thirdServes bool
		thirdLasts  time.Duration // as a peer
		want        string
	}{
		"all respond":   {true, time.Hour, `["hi!" "hi!"] [] 0s`},
		"one is silent": {false, time.Hour, `["hi!"] [2] 5s`},
		"one is lost":   {false, time.Second, `["hi!"] [] 1s`},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var nodes [3]*Node
				began := time.Now()
				peers := func() []uint64 {
					if time.Since(began) >= test.thirdLasts {
						return []uint64{1}
					}
					return []uint64{1, 2}
				}
				for i := range nodes {
					nodes[i] = New(Options{Peers: peers, Send: func(to uint64, data []byte) { nodes[to].Handle(uint64(i), data) }})
					if i < 2 || test.thirdServes {
						go nodes[i].Serve(t.Context(), func(request []byte) []byte { return append(request, '!') }) // ends with the test
					}
				}
				responses, silent := nodes[0].Ask(t.Context(), []byte("hi"))
				if got := fmt.Sprintf("%q %v %v", responses, silent, time.Since(began)); got != test.want {
					t.Errorf("got %s, want %s", got, test.want)
				}
			})
		})
	}
}

func FuzzHandle(f *testing.F) {
	f.Add([]byte("\x01numbered{}"))
	f.Add([]byte("\x02numbered"))
	n := New(Options{})
	f.Fuzz(func(_ *testing.T, data []byte) { n.Handle(1, data) })
}
