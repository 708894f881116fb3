package commit

// Suspend has the pipeline run a long job on the state as soon as the group's present call has returned, before any operation or entry.
// The job calls ServeGroup now and then, so that peers do not take the replica for lost. The state must follow another leader.
func (p *Pipeline[S]) Suspend(job func()) {
	p.group.HoldEntries()
	p.job = job
}

// ServeGroup handles the ticks, messages and finished writes that wait for the group. Only a job of Suspend may call it.
func (p *Pipeline[S]) ServeGroup() {
	for _, o := range p.inbox.takeAll(isForGroup[S]) {
		o.Run(p.state, p.now())
	}
	p.group.Advance()
}

func isForGroup[S State](o Op[S]) bool {
	switch o.(type) {
	case *groupOp[S], *writtenOp[S]:
		return true
	}
	return false
}

// advanceGroup is Advance of the group, with the job of a Suspend during it.
func (p *Pipeline[S]) advanceGroup() {
	for p.group.Advance(); p.job != nil; p.group.Advance() {
		job := p.job
		p.job = nil
		job()
		p.group.ReleaseEntries()
	}
}
