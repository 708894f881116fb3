package document

import "context"

// A rule can change a document whose notices come back to it. Those notices must count the hops of the rule's message, or nothing would end
// the loop. Any service of any dialect may lie in between, so the count travels in the context.

type trailKey struct{}

// WithTrail returns a context in whose transactions Tx.Notify gives messages some properties of MQTT 5.
func WithTrail(ctx context.Context, properties []byte) context.Context {
	return context.WithValue(ctx, trailKey{}, properties)
}

// Trail returns the properties of WithTrail; nil for none.
func Trail(ctx context.Context) []byte {
	properties, _ := ctx.Value(trailKey{}).([]byte)
	return properties
}
