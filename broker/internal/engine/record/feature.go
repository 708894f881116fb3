package record

import (
	"math"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
)

// levels has the feature level that introduced each kind. A released level gets no further kinds. The kinds above
// feature.Base are written by Append alone, whose caller compares LevelOf with the level of its log.
var levels = map[byte]feature.Level{
	kindEnqueue1:        feature.Base,
	kindSettle:          feature.Base,
	kindSession:         feature.Base,
	kindEndSession:      feature.Base,
	kindRetain1:         feature.Base,
	kindPrepare:         feature.Base,
	kindDecide:          feature.Base,
	kindResolve:         feature.Base,
	kindForget:          feature.Base,
	kindReturn:          feature.Base,
	kindReceive:         feature.Base,
	kindDedupPacket:     feature.Base,
	kindCompletePackets: feature.Base,
	kindDelay:           feature.Base,
	kindDue:             feature.Base,
	kindWill:            feature.Base,
	kindResolveWill:     feature.Base,
	kindChangeSession:   feature.Base,
	kindProducer:        feature.Base,
	kindEndProducer:     feature.Base,
	kindDedupTag:        feature.Base,
	kindCompleteTags:    feature.Base,
	kindDropVirtualHost: feature.Base,
	kindAnnotate:        feature.Base,
	kindDeleteQueue:     feature.Base,
	kindEnqueue:         feature.Base,
	kindRetain:          feature.Base,
	kindOwner:           feature.Base,
	kindDead:            feature.Base,
	kindDedupShare:      feature.Base,

	kindAbort:        feature.Replication,
	kindFeatureLevel: feature.Replication,

	kindWatermark:      feature.Forwarding,
	kindFence:          feature.Forwarding,
	kindInUse:          feature.Forwarding,
	kindMaybeDelivered: feature.Forwarding,

	kindClaim:   feature.Claims,
	kindRelease: feature.Claims,
	kindReject:  feature.Claims,
}

// levelOfKind is levels without a map lookup for each record. A kind that is not listed is above every level.
var levelOfKind = func() (all [math.MaxUint8 + 1]feature.Level) {
	for kind := range all {
		all[kind] = feature.Supported + 1
	}
	for kind, level := range levels {
		all[kind] = level
	}
	return all
}()

// LevelOf returns the feature level of the record at the start of data.
func LevelOf(data []byte) feature.Level { return levelOfKind[data[0]] }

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
