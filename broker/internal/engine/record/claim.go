package record

import "encoding/binary"

// A ClaimName is the name of a claim; see package claim.
type ClaimName struct{ VirtualHost, Name string }

// A Holder is one acquisition of a claim. The zero value is none.
type Holder struct {
	Member, Lease uint64
	Token         uint64 // counts the acquisitions of the process
	Origin        uint64 // the connection of an MQTT client; zero for other holders
	Serves        bool   // for a client; otherwise for a short task of the broker
}

// Claim gives a claim to a holder, unless another has it or the holder's lease is fenced.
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

func appendClaim(dst []byte, kind byte, r *Claim) []byte {
	dst = appendText(appendText(append(dst, kind), r.VirtualHost), r.Name)
	for _, n := range [...]uint64{r.Member, r.Lease, r.Token, r.Origin} {
		dst = binary.AppendUvarint(dst, n)
	}
	if r.Serves {
		return append(dst, 1)
	}
	return append(dst, 0)
}

func appendRelease(dst []byte, r *Release) []byte {
	return binary.AppendUvarint(appendClaim(dst, kindRelease, &r.Claim), r.EventVersion)
}

func (d *decoder) claim(kind byte) Record {
	r := &Claim{ClaimName{d.text(), d.text()}, Holder{d.number(), d.number(), d.number(), d.number(), d.atMost(1) == 1}}
	if kind == kindRelease {
		return &Release{*r, d.number()}
	}
	return r
}
