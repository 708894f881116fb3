package everything

// A transactor is a client whose sends and acknowledgements take effect at a commit. It always has an open transaction.
type transactor interface {
	client
	commit() error
	rollBack() error
}

// A committing client has a transaction for each send and each acknowledgement.
type committing struct{ transactor }

func (c committing) send(m message) error { return c.commitAfter(c.transactor.send(m)) }

func (c committing) receive() (delivery, error) {
	d, err := c.transactor.receive()
	return delivery{body: d.body, accept: func() error { return c.commitAfter(d.accept()) }}, err
}

func (c committing) commitAfter(err error) error {
	if err != nil {
		return err
	}
	return c.commit()
}
