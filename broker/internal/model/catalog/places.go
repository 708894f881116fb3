package catalog

import (
	"fmt"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// placesOf returns the key under which an object counts with the others of its kind and its virtual host.
func placesOf(k object.Key) object.Key { return object.Key{Kind: k.Kind, VirtualHost: k.VirtualHost} }

// countPlace adds to the count of an object's places, if its kind has a limit.
func countPlace(counts *map[object.Key]int, k object.Key, n int) {
	if kinds[k.Kind].places == 0 {
		return
	}
	if *counts == nil {
		*counts = make(map[object.Key]int)
	}
	k = placesOf(k)
	(*counts)[k] += n
	if (*counts)[k] == 0 {
		delete(*counts, k)
	}
}

// checkPlace returns an error if an object is new, and its virtual host may have no more of its kind.
func (d *Draft) checkPlace(k object.Key) error {
	limit, taken, held := kinds[k.Kind].places, d.count(k.Kind), d.places[placesOf(k)]+d.newPlaces[placesOf(k)]
	if limit == 0 || d.get(k) != nil || budget.HasPlace(limit, taken, held) {
		return nil
	}
	return fmt.Errorf("vhost %q has %d %ss, which is the maximum while the broker has %d or more: delete one",
		k.VirtualHost, held, strings.ToLower(string(k.Kind)), limit)
}
