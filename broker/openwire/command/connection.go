package command

import "bytes"

// Magic follows the size and the type of the first frame.
const Magic = "ActiveMQ"

// WireFormatInfo is the first command of both peers. It has no command id.
//
//	"ActiveMQ" | version i32 | bytes with a map of options
type WireFormatInfo struct {
	Version Version
	// MaxInactivity is for how many milliseconds a peer may be silent; zero is for ever. The lower of both peers' values counts.
	MaxInactivity int64
	MaxFrameSize  int64 // zero is unknown
	// ProviderName, ProviderVersion and Platform describe the peer's software.
	ProviderName, ProviderVersion, Platform []byte
}

// Decode reads the fields.
func (w *WireFormatInfo) Decode(fields []byte, _ Version) error {
	c := cursor{src: fields}
	if !bytes.Equal(c.take(len(Magic)), []byte(Magic)) {
		c.fail("it does not begin with %q", Magic)
	}
	*w = WireFormatInfo{Version: Version(c.int32())}
	options := NewValues(c.bytes())
	if !options.More() {
		return c.err
	}
	for range options.Count() {
		switch name, v := options.Name(), options.Next(); string(name) {
		case "MaxInactivityDuration":
			w.MaxInactivity = int64(v.Bits)
		case "MaxFrameSize":
			w.MaxFrameSize = int64(v.Bits)
		case "ProviderName":
			w.ProviderName = v.Data
		case "ProviderVersion":
			w.ProviderVersion = v.Data
		case "PlatformDetails":
			w.Platform = v.Data
		}
	}
	return options.Err()
}

// Append writes the command. Its options turn the tight encoding, the cache and stack traces off, and keep the sizes of frames.
func (w *WireFormatInfo) Append(dst []byte) []byte {
	const initialDelay = 10_000 // milliseconds before a client begins to expect heartbeats
	all := [...]struct {
		name string
		Value
	}{
		{"TightEncodingEnabled", Value{Kind: Boolean}},
		{"CacheEnabled", Value{Kind: Boolean}},
		{"StackTraceEnabled", Value{Kind: Boolean}},
		{"SizePrefixDisabled", Value{Kind: Boolean}},
		{"TcpNoDelayEnabled", Value{Kind: Boolean, Bits: 1}},
		{"MaxInactivityDuration", Value{Kind: Long, Bits: uint64(w.MaxInactivity)}},
		{"MaxInactivityDurationInitalDelay", Value{Kind: Long, Bits: initialDelay}}, //nolint:misspell // the protocol spells it so
		{"MaxFrameSize", Value{Kind: Long, Bits: uint64(w.MaxFrameSize)}},
		{"ProviderName", Value{Kind: String, Data: w.ProviderName}},
		{"ProviderVersion", Value{Kind: String, Data: w.ProviderVersion}},
		{"PlatformDetails", Value{Kind: String, Data: w.Platform}},
	}
	options := AppendCount(nil, len(all))
	for _, o := range all {
		options = o.Append(AppendName(options, []byte(o.name)))
	}
	at := len(dst)
	dst = append(append(dst, 0, 0, 0, 0, byte(TypeWireFormatInfo)), Magic...)
	return end(appendBytes(appendInt32(dst, int32(w.Version)), options), at)
}

// AppendBrokerInfo writes the command by which a broker introduces itself, as one that is no part of a network.
func AppendBrokerInfo(dst, id, url, name []byte) []byte {
	dst, at := begin(dst, TypeBrokerInfo)
	dst = (&ID{Type: TypeBrokerID, Connection: id}).append(dst)
	dst = append(appendText(dst, url), 0)              // no peers
	dst = append(appendText(dst, name), 0, 0, 0, 0, 0) // its five roles in a network
	dst = appendInt64(dst, 0)                          // the network's connection
	return end(appendText(appendText(dst, nil), nil), at)
}

// ConnectionInfo logs a client in.
type ConnectionInfo struct {
	Connection               ID
	ClientID, Password, User []byte
	FaultTolerant            bool // the client connects again when its connection is lost, and then repeats its state and its requests
	FailoverReconnect        bool // it does so now
}

// Decode reads the fields.
func (i *ConnectionInfo) Decode(fields []byte, v Version) error {
	c := cursor{src: fields, version: v}
	i.Connection, i.ClientID, i.Password, i.User = c.id(), c.text(), c.text(), c.text()
	c.skipIDs()
	c.take(3) // roles in a network, and whether the client is manageable
	i.FaultTolerant, i.FailoverReconnect = c.bool(), c.bool()
	return c.err
}

// Append writes the command.
func (i *ConnectionInfo) Append(dst []byte, v Version) []byte {
	dst, at := begin(dst, TypeConnectionInfo)
	dst = appendText(appendText(appendText(i.Connection.append(dst), i.ClientID), i.Password), i.User)
	if dst = appendBool(appendBool(append(dst, 0, 0, 0, 0), i.FaultTolerant), i.FailoverReconnect); v >= 8 {
		dst = appendText(dst, nil) // the client's address
	}
	return end(dst, at)
}

// RemoveInfo closes a connection, a session, a consumer or a producer.
type RemoveInfo struct {
	Object ID
	// LastDelivered is the MessageID.BrokerSequence of the last message that the application got. It is negative for none.
	LastDelivered int64
}

// Decode reads the fields.
func (i *RemoveInfo) Decode(fields []byte, v Version) error {
	c := cursor{src: fields, version: v}
	i.Object, i.LastDelivered = c.id(), c.int64()
	return c.err
}

// Append writes the command.
func (i *RemoveInfo) Append(dst []byte, _ Version) []byte {
	dst, at := begin(dst, TypeRemoveInfo)
	return end(appendInt64(i.Object.append(dst), i.LastDelivered), at)
}

// DestinationInfo creates or deletes a destination.
type DestinationInfo struct {
	Connection  ID
	Destination Destination
	Remove      bool
}

// Decode reads the fields.
func (i *DestinationInfo) Decode(fields []byte, v Version) error {
	c := cursor{src: fields, version: v}
	i.Connection, i.Destination, i.Remove = c.id(), c.destination(), c.bool()
	return c.err
}

// Append writes the command.
func (i *DestinationInfo) Append(dst []byte, _ Version) []byte {
	dst, at := begin(dst, TypeDestinationInfo)
	return end(i.appendFields(dst), at)
}

func (i *DestinationInfo) appendFields(dst []byte) []byte {
	dst = appendBool(i.Destination.append(i.Connection.append(dst)), i.Remove)
	return append(appendInt64(dst, 0), 0) // no timeout, and no path through a network
}

// A TransactionStep is what a TransactionInfo asks for.
type TransactionStep uint8

// The steps of local transactions. The others belong to XA.
const (
	Begin    TransactionStep = 0
	Commit   TransactionStep = 2
	Rollback TransactionStep = 4
)

// TransactionInfo begins or ends a transaction.
type TransactionInfo struct {
	Transaction TransactionID
	Step        TransactionStep
}

// Decode reads the fields.
func (i *TransactionInfo) Decode(fields []byte, v Version) error {
	c := cursor{src: fields, version: v}
	c.id()
	i.Transaction, i.Step = c.transactionID(), TransactionStep(c.byte())
	return c.err
}

// Append writes the command.
func (i *TransactionInfo) Append(dst []byte, _ Version) []byte {
	dst, at := begin(dst, TypeTransactionInfo)
	return end(append(i.Transaction.append(appendNested(dst, 0)), byte(i.Step)), at)
}
