package httpapi

import "context"

type localKey struct{}

// WithLocalPeer returns the context of a connection whose requests need no login and are an administrator's. It is only for a
// socket that no one can open but the user as whom the broker runs.
func WithLocalPeer(ctx context.Context) context.Context {
	return context.WithValue(ctx, localKey{}, true)
}

func hasLocalPeer(ctx context.Context) bool { return ctx.Value(localKey{}) != nil }
