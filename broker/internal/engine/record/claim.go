package record

import "github.com/turnstone-mq/turnstone/broker/internal/platform/codec"

// A ClaimName is the name of a claim; see package claim.
type ClaimName struct{ VirtualHost, Name string }

// A Holder is one acquisition of a claim. The zero value is none.
type Holder struct {
	Member, Lease uint64 // Lease is the number of the tenure, which its first lease has too
	Token         uint64 // counts the acquisitions of the process
	Origin        uint64 // the connection of an MQTT client; zero for other holders
	Serves        bool   // for a client; otherwise for a short task of the broker
}

// Claim gives a claim to a holder, unless another has it or the holder's tenure has ended.
type Claim struct {
	ClaimName
	Holder
}

// Release frees a claim, if the holder still has it.
type Release struct {
	Claim
	// EventVersion is the highest version of the holder's client events. Those of the next holder get higher ones.
	EventVersion uint64
}

// Seizure frees a claim, if the holder still has it and is away.
type Seizure struct{ Claim }

func (r *Claim) code(c *codec.Codec) {
	c.Text(&r.VirtualHost)
	c.Text(&r.Name)
	codec.Numbers(c, &r.Member, &r.Lease, &r.Token, &r.Origin)
	c.Bool(&r.Serves)
}

func (r *Release) code(c *codec.Codec) {
	r.Claim.code(c)
	codec.Number(c, &r.EventVersion)
}
