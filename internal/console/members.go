package console

import "github.com/turnstone-mq/turnstone/broker/admin/client"

// MemberWarnings returns a clause for each member of a cluster that does not respond, is stuck or has a full or slow disk.
func MemberWarnings(members []client.Member) (warnings []string) {
	for _, m := range members {
		switch {
		case m.State == client.MemberWaiting, m.State == client.MemberLeaving:
		case !m.Responds:
			warnings = append(warnings, "member "+Visible(m.Name)+" does not respond")
		case m.Stuck:
			warnings = append(warnings, "member "+Visible(m.Name)+" is stuck")
		case m.DiskFull:
			warnings = append(warnings, "the disk of member "+Visible(m.Name)+" is full")
		case m.SlowDisk:
			warnings = append(warnings, "the disk of member "+Visible(m.Name)+" is slow")
		}
	}
	return warnings
}
