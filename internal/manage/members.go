package manage

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
)

var memberTable = layout[client.Member]{
	columns: "NAME ADDRESS STATE RESPONDS LEASE LEADS LAG CLIENTS VERSION OBSTACLE", key: "NAME",
	row: func(m client.Member) []any {
		return []any{m.Name, m.Address, m.State, m.Responds, m.Lease, len(m.Leads), size(m.LagBytes), m.Clients, m.Version, m.Obstacle}
	},
}

const (
	memberTimeout      = time.Hour // a new member copies all data
	memberPollInterval = 250 * time.Millisecond
)

var errRemoved = errors.New("this node was removed from its cluster: name a member with --url or --context")

func members() verb {
	return subject("members", "List, add, remove and replace the members of a cluster", listMembers(), addMembers(), removeMembers(), replaceMember())
}

func (c *call) members(ctx context.Context) (client.Members, error) {
	m, err := c.Client.Members(ctx)
	if errors.Is(err, client.ErrGone) {
		err = errRemoved
	}
	return m, err
}

func memberNames(ctx context.Context, c *call, _ client.Query) ([]string, error) {
	m, err := c.members(ctx)
	return namesOf(m.Wanted()), err
}

func listMembers() verb {
	var s selection
	return verb{
		short: "List the members", formats: []format{formatCSV, formatName},
		flags: func(set *pflag.FlagSet) { memberTable.addSelectionFlags(set, &s) },
		run: func(ctx context.Context, c *call, _ []string) error {
			m, err := c.members(ctx)
			if err != nil {
				return err
			}
			if c.format == formatJSON {
				return c.json(m)
			}
			_, err = memberTable.print(c.printer, s, eachOf(m.Members))
			return err
		},
	}
}

func addMembers() verb {
	return changeMembers(verb{
		use: "add NAME=ADDRESS...", short: "Add nodes that were started with --join, or change the address of a member",
		long:    "A cluster has 1, 3 or 5 members, so nodes are added two or four at a time. ADDRESS is the HOST:PORT of the peer listener.",
		example: "  turnstone members add b=10.0.0.2:25671 c=10.0.0.3:25671",
	}, withMembers)
}

func removeMembers() verb {
	return changeMembers(verb{
		use: "remove NAME...", short: "Remove members, or nodes that are being added", aliases: []string{"rm"}, complete: []completer{memberNames},
		long:    "A cluster has 1, 3 or 5 members, so members are removed two or four at a time. A removed node keeps its files and serves no clients.",
		example: "  turnstone members remove d e",
	}, withoutMembers)
}

func replaceMember() verb {
	return changeMembers(verb{
		use: "replace OLD NEW=ADDRESS", short: "Replace a member by a node that was started with --join", complete: []completer{memberNames},
		example: "  turnstone members replace c d=10.0.0.4:25671",
	}, func(wanted []client.WantedMember, args []string) ([]client.WantedMember, error) {
		wanted, err := withoutMembers(wanted, args[:1])
		if err != nil {
			return nil, err
		}
		return withMembers(wanted, args[1:])
	})
}

// withMembers returns the wanted members with those of arguments NAME=ADDRESS.
func withMembers(wanted []client.WantedMember, args []string) ([]client.WantedMember, error) {
	for _, arg := range args {
		name, address, _ := strings.Cut(arg, "=")
		if name == "" || address == "" {
			return nil, Usagef("%q: want NAME=HOST:PORT", arg)
		}
		if i := indexOfMember(wanted, name); i >= 0 {
			wanted[i].Address = address
		} else {
			wanted = append(wanted, client.WantedMember{Name: name, Address: address})
		}
	}
	return wanted, nil
}

func withoutMembers(wanted []client.WantedMember, names []string) ([]client.WantedMember, error) {
	for _, name := range names {
		i := indexOfMember(wanted, name)
		if i < 0 {
			return nil, fmt.Errorf("%q is not a member, or is leaving already: see \"turnstone members\"", name)
		}
		wanted = slices.Delete(wanted, i, i+1)
	}
	return wanted, nil
}

func indexOfMember(wanted []client.WantedMember, name string) int {
	return slices.IndexFunc(wanted, func(m client.WantedMember) bool { return m.Name == name })
}

// changeMembers completes a verb that edits the list of wanted members, and follows the change.
func changeMembers(v verb, edit func(wanted []client.WantedMember, args []string) ([]client.WantedMember, error)) verb {
	var noWait bool
	v.timeout = memberTimeout
	v.flags = func(set *pflag.FlagSet) {
		set.BoolVar(&noWait, "no-wait", false, "return when the change has begun")
	}
	v.run = func(ctx context.Context, c *call, args []string) error {
		m, err := c.members(ctx)
		if err != nil {
			return err
		}
		wanted, err := edit(m.Wanted(), args)
		if err != nil {
			return err
		}
		if m, err = c.Client.SetMembers(ctx, wanted); err != nil {
			return err
		}
		if noWait {
			return c.report(m, "changing the members to %s: \"turnstone members\" shows the progress", strings.Join(namesOf(wanted), ", "))
		}
		if m, err = c.followChange(ctx, m); err != nil {
			return err
		}
		return c.report(m, "the members are %s", strings.Join(namesOf(wanted), ", "))
	}
	return v
}

func namesOf(wanted []client.WantedMember) (names []string) {
	for _, m := range wanted {
		names = append(names, m.Name)
	}
	return names
}

// summaryOf names the members, with the state of each that is not a responding voter.
func summaryOf(members []client.Member) string {
	var parts []string
	for _, m := range members {
		switch {
		case m.State != client.MemberVoter:
			parts = append(parts, m.Name+" ("+m.State+")")
		case !m.Responds:
			parts = append(parts, m.Name+" (does not respond)")
		case m.Stuck:
			parts = append(parts, m.Name+" (stuck)")
		case m.DiskFull:
			parts = append(parts, m.Name+" (disk full)")
		case m.SlowDisk:
			parts = append(parts, m.Name+" (slow disk)")
		default:
			parts = append(parts, m.Name)
		}
	}
	return strings.Join(parts, ", ")
}

// followChange prints the progress of a change until it has ended. It outlasts a restart of the node that it asks.
func (c *call) followChange(ctx context.Context, m client.Members) (client.Members, error) {
	ctx, stop := untilInterrupted(ctx)
	defer stop()
	wanted, shown := m.Wanted(), map[string]string{}
	tick := time.NewTicker(memberPollInterval)
	defer tick.Stop()
	for !m.Settled {
		c.showProgress(m, shown)
		select {
		case <-tick.C:
		case <-ctx.Done():
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				return m, errors.New("the change has not ended within --timeout, and goes on: \"turnstone members\" shows the progress")
			}
			return m, errors.New("interrupted, but the change goes on: \"turnstone members\" shows the progress")
		}
		next, err := c.Client.Members(ctx)
		switch {
		case errors.Is(err, client.ErrGone) && indexOfMember(wanted, m.Node) < 0:
			// A member is removed only when every group has its new voters, and they all know it.
			c.remark("%s was removed: name another member with --url or --context from now on", m.Node)
			return afterRemoval(m), nil
		case errors.Is(err, client.ErrGone):
			return m, errRemoved
		case client.HasStatus(err, http.StatusUnauthorized, http.StatusForbidden):
			return m, err
		case err != nil && ctx.Err() == nil:
			c.showOnce(shown, "", "no progress is known: "+c.explain(err).Error())
		case err != nil:
		case !slices.Equal(next.Wanted(), wanted):
			return m, fmt.Errorf("another change has replaced this one: the wanted members are %s", strings.Join(namesOf(next.Wanted()), ", "))
		default:
			m = next
		}
	}
	return m, nil
}

// afterRemoval returns the members at the end of a change that has removed the node which reported them. Leases and leaders are unknown.
func afterRemoval(m client.Members) client.Members {
	after := client.Members{Cluster: m.Cluster, Node: m.Node, Settled: true}
	for _, member := range m.Members {
		if member.State != client.MemberLeaving {
			after.Members = append(after.Members, client.Member{
				Name: member.Name, Address: member.Address, Number: member.Number, State: client.MemberVoter, Responds: true, Leads: []int{},
			})
		}
	}
	return after
}

func (c *call) showProgress(m client.Members, shown map[string]string) {
	for _, member := range m.Members {
		line := member.Name + ": " + member.State
		if member.Obstacle != "" {
			line += " (" + member.Obstacle + ")"
		} else if member.State == client.MemberVoter {
			continue
		}
		c.showOnce(shown, fmt.Sprint(member.Name, member.State == client.MemberLeaving), line)
	}
}

// showOnce prints a line unless it is the last one that was shown for its subject.
func (c *call) showOnce(shown map[string]string, subject, line string) {
	if shown[subject] != line {
		shown[subject] = line
		c.remark("%s", line)
	}
}
