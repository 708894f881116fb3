package publish

import "github.com/turnstone-mq/turnstone/broker/internal/hub/publish/batch"

const (
	// maxCachedRoutes limits a publisher's cache: a client that publishes to ever new keys costs a match each, not memory.
	maxCachedRoutes = 4096
	// maxMisses is how many routes a full cache turns away before it begins again. Caching a route costs about as much as
	// finding it, so a client with more keys than fit must not refill the cache all the time.
	maxMisses = 32 * maxCachedRoutes
	// maxUncountedBytes limits the cache of a publisher without an account, such as a link or the broker's events. Clients choose their keys.
	maxUncountedBytes = 32 << 10
)

// A cache has the routes of one publisher. The zero cache is empty.
type cache struct {
	maxBytes int                // from which it is full; zero leaves that to the account of its publisher
	sources  map[string]*source // by exchange
	last     *source            // of the newest lookup
	size     int                // sources and routes
	bytes    int                // an estimate of their memory
	misses   int                // since it is full
	clears   uint64             // how often it was emptied, together with the targets of the batch
}

// find returns the route of an exchange and key, which may be out of date. Done is nil, or a route that its holder gives up.
func (c *cache) find(b *batch.Batch, done *Route, exchange, key []byte) *Route {
	if c.full() && b.Empty() && (c.misses > maxMisses || c.misses > 0 && b.Targets() > maxCachedRoutes) {
		c.clear(b)
	}
	from := c.source(exchange)
	if r := from.routes[string(key)]; r != nil {
		return r
	}
	r := done
	if r == nil || r.cached {
		r = new(Route)
	}
	*r = Route{Exchange: from.name, source: from, asked: string(key), clears: c.clears, cached: !c.full(), to: r.to[:0]}
	if !r.cached {
		c.misses++
		return r
	}
	if from.routes == nil {
		from.routes = make(map[string]*Route)
	}
	from.routes[r.asked] = r
	c.size++
	c.bytes += routeBytes + len(key) + cap(r.to)*destinationBytes
	return r
}

// clear empties the cache, and the targets of its batch, which must be empty.
func (c *cache) clear(b *batch.Batch) {
	for _, s := range c.sources {
		s.routes = nil // a route that an endpoint still has would keep them all
	}
	*c = cache{maxBytes: c.maxBytes, clears: c.clears + 1}
	b.Forget()
}

func (c *cache) full() bool {
	return c.size >= maxCachedRoutes || c.maxBytes > 0 && c.bytes >= c.maxBytes
}

// source returns the source of an exchange, which may be out of date.
func (c *cache) source(exchange []byte) *source {
	if c.last != nil && c.last.name == string(exchange) {
		return c.last
	}
	if c.last = c.sources[string(exchange)]; c.last != nil {
		return c.last
	}
	c.last = &source{name: string(exchange)}
	if c.sources == nil {
		c.sources = make(map[string]*source)
	}
	if !c.full() {
		c.sources[c.last.name] = c.last
		c.size++
		c.bytes += routeBytes + len(exchange)
	}
	return c.last
}
