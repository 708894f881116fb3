package management

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

// The registry does not store who is connected, because a write for each login would slow a fleet that reconnects. So a request asks
// every node for the connections of the devices in its response.

// maxDeviceConnections is how many connections of one device are shown.
const maxDeviceConnections = 20

// A presenceRequest asks a node for the connections of some devices.
type presenceRequest struct {
	VirtualHost string   `json:"vhost"`
	Devices     []string `json:"devices"`
	Limit       int      `json:"limit"` // of each device's connections
}

// A presence is the response to a presenceRequest.
type presence struct {
	ByDevice map[string][]client.DeviceConnection `json:"byDevice"`
}

// add keeps the newest connections of a device, with the newest first.
func (p presence) add(device string, limit int, more ...client.DeviceConnection) {
	all := append(p.ByDevice[device], more...)
	slices.SortFunc(all, func(a, b client.DeviceConnection) int { return b.Since.Compare(a.Since) })
	p.ByDevice[device] = all[:min(len(all), limit)]
}

func (cl *Cluster) presenceHere(r *presenceRequest) presence {
	byUser := make(map[string]string, len(r.Devices))
	for _, device := range r.Devices {
		byUser[auth.DevicePrefix+device] = device
	}
	p := presence{ByDevice: make(map[string][]client.DeviceConnection)}
	for _, conn := range cl.options.Connections() {
		is := conn.Summary()
		if device, wanted := byUser[is.User]; wanted && is.VirtualHost == r.VirtualHost && is.Access.IsDevice() { // a user may have such a name
			p.add(device, r.Limit, client.DeviceConnection{ConnectionState: conn.Describe().ConnectionState, Node: cl.options.Name, Credential: is.Access.Credential()})
		}
	}
	return p
}

// presence returns the connections to all nodes that respond, and whether all have.
func (cl *Cluster) presence(ctx context.Context, r *presenceRequest) (_ presence, complete bool) {
	p := cl.presenceHere(r)
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	request, _ := json.Marshal(peerRequest{Presence: r})
	responses, err := cl.hub.Node().AskPeers(ctx, request)
	complete = err == nil
	for _, response := range responses {
		var there presence
		if json.Unmarshal(response, &there) != nil {
			complete = false
		}
		for device, connections := range there.ByDevice {
			p.add(device, r.Limit, connections...)
		}
	}
	return p, complete
}

// addPresence sets the states of devices, and for a caller who sees the connections of others up to limit connections of each.
func (f *Fleet) addPresence(ctx context.Context, devices []client.Device, limit int) {
	if len(devices) == 0 {
		return
	}
	r := &presenceRequest{VirtualHost: f.fleet.Host.Name(), Limit: limit}
	for i := range devices {
		r.Devices = append(r.Devices, devices[i].Name)
	}
	p, complete := f.service.Cluster.presence(ctx, r)
	for i := range devices {
		d := &devices[i]
		switch connections := p.ByDevice[d.Name]; {
		case len(connections) > 0:
			if d.State, d.Since = client.DeviceConnected, connections[0].Since; f.caller.Has(Monitoring) {
				d.Connections = connections
			}
		case !complete:
			d.State = client.DeviceUnknown
		}
	}
}

// withPresence describes one device with its connections.
func (f *Fleet) withPresence(ctx context.Context, d *registry.Device) client.Device {
	one := make([]client.Device, 1)
	_, one[0] = describeDevice(d)
	f.addPresence(ctx, one, maxDeviceConnections)
	return one[0]
}
