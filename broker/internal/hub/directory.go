package hub

import (
	"slices"
	"sync"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A Filing returns the folder of a durable exchange or queue.
type Filing func(kind object.Kind, name string) (folder string)

// A directory has the names of a virtual host's durable exchanges and queues, sorted, in folders. It is built at its first use, so
// that it costs other virtual hosts nothing.
type directory struct {
	mu      sync.Mutex
	filing  Filing              // guarded by mu; nil until the first use
	folders map[string][]string // guarded by mu
}

// Folder returns at most n of the sorted names in a folder after the skipped ones, and how many the folder has. All calls pass the same
// filing. In a cluster the caller has awaited the lease.
func (v *VirtualHost) Folder(filing Filing, folder string, skip, n int) (names []string, total int) {
	d := &v.directory
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.filing == nil {
		d.filing, d.folders = filing, make(map[string][]string)
		for _, o := range slices.Concat(v.hub.metadata.In(v.Name(), object.KindExchange), v.hub.metadata.In(v.Name(), object.KindQueue)) {
			f := filing(o.Kind, o.Name)
			d.folders[f] = append(d.folders[f], o.Name)
		}
		for _, names := range d.folders {
			slices.Sort(names)
		}
	}
	all := d.folders[folder]
	rest := all[min(skip, len(all)):]
	return slices.Clone(rest[:min(n, len(rest))]), len(all)
}

// follow applies a change of an exchange or a queue. The catalogue is ahead of its installation, so the directory may have it already.
func (d *directory) follow(c catalog.Change) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.filing == nil || c.Lifetime != nil {
		return
	}
	o := c.Object()
	folder := d.filing(o.Kind, o.Name)
	names := d.folders[folder]
	switch at, has := slices.BinarySearch(names, o.Name); {
	case !has && c.After != nil:
		d.folders[folder] = slices.Insert(names, at, o.Name)
	case has && c.After == nil && len(names) == 1:
		delete(d.folders, folder)
	case has && c.After == nil:
		d.folders[folder] = slices.Delete(names, at, at+1)
	}
}
