package raftgroup

// RecentEntries returns how many entries are in memory.
func (g *Group) RecentEntries() int { return len(g.log.recent) }
