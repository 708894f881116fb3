package hub

// Alarm returns which resources are short, so that the publishers of the virtual host wait; it is empty while there is enough of each.
func (v *VirtualHost) Alarm() string { return v.hub.store.Pressure().AlarmOf(v.state.Memory()) }
