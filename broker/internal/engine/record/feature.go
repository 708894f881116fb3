package record

import (
	"math"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
)

// kinds describes each kind of record. A released level gets no further kinds. The kinds above feature.Base are written by
// Append alone, whose caller compares LevelOf with the level of its log.
// A new record needs a type, a number in record.go, a line here, and a case in a file of package shard/state.
var kinds = [math.MaxUint8 + 1]*struct {
	level feature.Level // that introduced the kind
	// empty returns an empty record at an offset of its entry. It is nil for a kind that has a case in Reader.read.
	empty func(at uint32) coded
}{
	kindEnqueue1:        {feature.Base, nil},
	kindSettle:          {feature.Base, nil},
	kindSession:         {feature.Base, empty[Session]},
	kindEndSession:      {feature.Base, empty[EndSession]},
	kindRetain1:         {feature.Base, func(at uint32) coded { return &Retain{Offset: at, Undecided: true} }},
	kindPrepare:         {feature.Base, nil},
	kindDecide:          {feature.Base, empty[Decide]},
	kindResolve:         {feature.Base, empty[Resolve]},
	kindForget:          {feature.Base, empty[Forget]},
	kindReturn:          {feature.Base, nil},
	kindReceive:         {feature.Base, nil},
	kindDedupPacket:     {feature.Base, nil},
	kindCompletePackets: {feature.Base, nil},
	kindDelay:           {feature.Base, nil},
	kindDue:             {feature.Base, nil},
	kindWill:            {feature.Base, func(at uint32) coded { return &KeepWill{Offset: at} }},
	kindResolveWill:     {feature.Base, empty[ResolveWill]},
	kindChangeSession:   {feature.Base, empty[ChangeSession]},
	kindProducer:        {feature.Base, empty[Producer]},
	kindEndProducer:     {feature.Base, empty[EndProducer]},
	kindDedupTag:        {feature.Base, nil},
	kindCompleteTags:    {feature.Base, nil},
	kindDropVirtualHost: {feature.Base, empty[DropVirtualHost]},
	kindAnnotate:        {feature.Base, nil},
	kindDeleteQueue:     {feature.Base, nil},
	kindEnqueue:         {feature.Base, nil},
	kindRetain:          {feature.Base, func(at uint32) coded { return &Retain{Offset: at} }},
	kindOwner:           {feature.Base, empty[Owner]},
	kindDead:            {feature.Base, nil},
	kindDedupShare:      {feature.Base, empty[DedupShare]},

	kindAbort:        {feature.Replication, empty[Abort]},
	kindFeatureLevel: {feature.Replication, empty[FeatureLevel]},

	kindWatermark:      {feature.Forwarding, nil},
	kindFence:          {feature.Forwarding, nil},
	kindInUse:          {feature.Forwarding, empty[InUse]},
	kindMaybeDelivered: {feature.Forwarding, nil},

	kindClaim:   {feature.Claims, empty[Claim]},
	kindRelease: {feature.Claims, empty[Release]},
	kindReject:  {feature.Claims, nil},

	// A node without peers writes these at any level, since it stays at feature.Base. Older versions refuse them as unknown.
	kindSchedule:   {feature.Locks, nil},
	kindSetAside:   {feature.Locks, empty[SetAside]},
	kindBury:       {feature.Locks, nil},
	kindGroupState: {feature.Locks, empty[GroupState]},
	kindSeen:       {feature.Locks, empty[Seen]},
	kindForgetSeen: {feature.Locks, empty[ForgetSeen]},

	kindDocument: {feature.Documents, func(at uint32) coded { return &Document{Offset: at} }},
}

func empty[T any, P interface {
	*T
	coded
}](uint32) coded {
	return P(new(T))
}

// LevelOf returns the feature level of the record at the start of data. A kind that is not listed is above every level.
func LevelOf(data []byte) feature.Level {
	if k := kinds[data[0]]; k != nil {
		return k.level
	}
	return feature.Supported + 1
}

// FeatureLevel raises the feature level of a shard.
type FeatureLevel struct{ Level feature.Level }

func (r *FeatureLevel) code(c *codec.Codec) {
	if !c.Reads() {
		codec.Number(c, &r.Level)
		return
	}
	var err error
	r.Level, err = feature.Parse(c.In.Uvarint())
	c.In.Fail(err)
}
