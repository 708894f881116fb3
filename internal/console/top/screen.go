package top

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gdamore/tcell/v2"
	"github.com/rivo/tview"

	"github.com/turnstone-mq/turnstone/internal/console"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// Screen shows pictures on a terminal until its user quits.
type Screen struct {
	app    *tview.Application
	title  string
	head   *tview.TextView
	table  *tview.Table
	foot   *tview.TextView
	view   View
	before Sample
	now    Sample
	failed error
	people bool // the table is that of the connections
}

// NewScreen returns a screen; device is nil except in tests.
func NewScreen(title string, v View, device tcell.Screen) *Screen {
	s := &Screen{app: tview.NewApplication(), title: title, view: v, head: tview.NewTextView(), table: tview.NewTable(), foot: tview.NewTextView()}
	if device != nil {
		s.app.SetScreen(device)
	}
	s.table.SetFixed(1, 0).SetSelectable(true, false)
	s.table.SetSelectedStyle(tcell.StyleDefault.Reverse(true))
	layout := tview.NewFlex().SetDirection(tview.FlexRow).AddItem(s.head, 2, 0, false).AddItem(s.table, 0, 1, true).AddItem(s.foot, 1, 0, false)
	s.app.SetRoot(layout, true).SetInputCapture(s.key)
	s.draw()
	return s
}

// Run takes a sample at each interval, and shows it, until q, Escape, Ctrl-C or the end of ctx.
func (s *Screen) Run(ctx context.Context, every time.Duration, look func(context.Context) (Sample, error)) error {
	running, cancel := context.WithCancel(ctx)
	var follower crash.Group
	follower.Go(func() { // ends with running
		s.follow(running, every, look)
		if ctx.Err() != nil {
			s.app.Stop()
		}
	})
	err := s.app.Run()
	cancel()
	follower.Wait()
	return err
}

func (s *Screen) follow(ctx context.Context, every time.Duration, look func(context.Context) (Sample, error)) {
	for {
		sample, err := look(ctx)
		if ctx.Err() != nil {
			return
		}
		// QueueUpdate waits for the application, which may have ended: a goroutine of its own may wait for ever.
		drawn := make(chan struct{})
		crash.Go(func() { // ends when the application draws; when it has ended, with the process
			s.app.QueueUpdateDraw(func() { s.take(sample, err) })
			close(drawn)
		})
		select {
		case <-drawn:
		case <-ctx.Done():
			return
		}
		select {
		case <-time.After(every):
		case <-ctx.Done():
			return
		}
	}
}

// take handles a sample. The application's goroutine calls it, and the following methods.
func (s *Screen) take(sample Sample, err error) {
	if s.failed = err; err == nil {
		s.before, s.now = s.now, sample
	}
	s.draw()
}

func (s *Screen) key(e *tcell.EventKey) *tcell.EventKey {
	switch {
	case e.Rune() == 'q', e.Key() == tcell.KeyEscape, e.Key() == tcell.KeyCtrlC:
		s.app.Stop()
	case e.Key() == tcell.KeyTab:
		s.people = !s.people
		s.table.Select(1, 0).ScrollToBeginning()
		s.draw()
	case e.Rune() == 'o':
		at := slices.Index(Orders, s.view.Order)
		s.view.Order = Orders[(at+1)%len(Orders)]
		s.draw()
	default:
		return e // the table scrolls
	}
	return nil
}

func (s *Screen) draw() {
	p := s.view.Between(s.before, s.now)
	first := s.title + "  " + s.now.At.Format("15:04:05")
	switch {
	case s.failed != nil:
		first = fmt.Sprintf("%s  no answer: %v", s.title, s.failed)
	case s.now.At.IsZero():
		first = s.title + "  …"
	}
	s.head.SetText(tview.Escape(console.Visible(first)) + "\n" + p.Summary())
	header, rows := p.QueueTable()
	if s.people {
		header, rows = p.ConnectionTable()
	}
	s.table.Clear()
	for column, text := range header {
		s.table.SetCell(0, column, tview.NewTableCell(text).SetSelectable(false).SetAttributes(tcell.AttrBold).SetAlign(align(header[column])))
	}
	for row, cells := range rows {
		for column, text := range cells {
			s.table.SetCell(row+1, column, tview.NewTableCell(tview.Escape(text)).SetAlign(align(header[column])).SetExpansion(expansion(header[column])))
		}
	}
	current, other := "queues by "+string(s.view.Order), "connections"
	if s.people {
		current, other = "connections", "queues"
	}
	s.foot.SetText(fmt.Sprintf("%s | Tab %s | o order | ↑↓ scroll | q quit", current, other))
}

func align(title string) int {
	if slices.Contains([]string{"READY", "UNACKED", "BYTES", "CONSUMERS", "IN/S", "OUT/S", "ACK/S", "CHANNELS"}, title) {
		return tview.AlignRight
	}
	return tview.AlignLeft
}

func expansion(title string) int {
	if strings.HasPrefix(title, "QUEUE") || strings.HasPrefix(title, "CLIENT") {
		return 1
	}
	return 0
}
