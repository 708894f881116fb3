package record

import (
	"math"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
)

// kinds describes each kind of record. A released level gets no further kinds. The kinds above feature.Oldest are written by
// Append alone, whose caller compares LevelOf with the level of its log.
// A new record needs a type, a number in record.go, a line here, and a case in a file of package shard/state.
var kinds = [math.MaxUint8 + 1]*struct {
	level feature.Level // from which the kind may be written
	// empty returns an empty record at an offset of its entry. It is nil for a kind that has a case in Reader.read.
	empty func(at uint32) coded
}{
	kindEnqueue1:        {feature.Oldest, nil},
	kindSettle:          {feature.Oldest, nil},
	kindSession:         {feature.Oldest, empty[Session]},
	kindEndSession:      {feature.Oldest, empty[EndSession]},
	kindRetain1:         {feature.Oldest, func(at uint32) coded { return &Retain{Offset: at, Undecided: true} }},
	kindPrepare:         {feature.Oldest, nil},
	kindDecide:          {feature.Oldest, empty[Decide]},
	kindResolve:         {feature.Oldest, empty[Resolve]},
	kindForget:          {feature.Oldest, empty[Forget]},
	kindReturn:          {feature.Oldest, nil},
	kindReceive:         {feature.Oldest, nil},
	kindDedupPacket:     {feature.Oldest, nil},
	kindCompletePackets: {feature.Oldest, nil},
	kindDelay:           {feature.Oldest, nil},
	kindDue:             {feature.Oldest, nil},
	kindWill:            {feature.Oldest, func(at uint32) coded { return &KeepWill{Offset: at} }},
	kindResolveWill:     {feature.Oldest, empty[ResolveWill]},
	kindChangeSession:   {feature.Oldest, empty[ChangeSession]},
	kindProducer:        {feature.Oldest, empty[Producer]},
	kindEndProducer:     {feature.Oldest, empty[EndProducer]},
	kindDedupTag:        {feature.Oldest, nil},
	kindCompleteTags:    {feature.Oldest, nil},
	kindDropVirtualHost: {feature.Oldest, empty[DropVirtualHost]},
	kindAnnotate:        {feature.Oldest, nil},
	kindDeleteQueue:     {feature.Oldest, nil},
	kindEnqueue:         {feature.Oldest, nil},
	kindRetain:          {feature.Oldest, func(at uint32) coded { return &Retain{Offset: at} }},
	kindOwner:           {feature.Oldest, empty[Owner]},
	kindDead:            {feature.Oldest, nil},
	kindDedupShare:      {feature.Oldest, empty[DedupShare]},

	kindAbort:        {feature.Oldest, empty[Abort]},
	kindFeatureLevel: {feature.Oldest, empty[FeatureLevel]},

	kindWatermark:      {feature.Oldest, nil},
	kindFence:          {feature.Oldest, nil},
	kindInUse:          {feature.Oldest, empty[InUse]},
	kindMaybeDelivered: {feature.Oldest, nil},

	kindClaim:   {feature.Oldest, empty[Claim]},
	kindRelease: {feature.Oldest, empty[Release]},
	kindReject:  {feature.Oldest, nil},

	kindSchedule:   {feature.Oldest, nil},
	kindSetAside:   {feature.Oldest, empty[SetAside]},
	kindBury:       {feature.Oldest, nil},
	kindGroupState: {feature.Oldest, empty[GroupState]},
	kindSeen:       {feature.Oldest, empty[Seen]},
	kindForgetSeen: {feature.Oldest, empty[ForgetSeen]},

	kindDocument: {feature.Oldest, func(at uint32) coded { return &Document{Offset: at} }},

	kindCount:      {feature.Fates, nil},
	kindSuspension: {feature.Fates, empty[Suspension]},
	kindResumption: {feature.Fates, empty[Resumption]},
	kindSeizure:    {feature.Fates, empty[Seizure]},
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
