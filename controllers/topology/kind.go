package topology

import (
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
)

// +kubebuilder:rbac:groups=messaging.turnstone.dev,resources=virtualhosts;exchanges;queues;bindings;topicpolicies;policies;operatorpolicies;users;permissions;roles;links;rules;devicepolicies;devicegroups;provisioningtemplates;devices;bans,verbs=get;list;watch;patch
// +kubebuilder:rbac:groups=messaging.turnstone.dev,resources=virtualhosts/status;exchanges/status;queues/status;bindings/status;topicpolicies/status;policies/status;operatorpolicies/status;users/status;permissions/status;roles/status;links/status;rules/status;devicepolicies/status;devicegroups/status;provisioningtemplates/status;devices/status;bans/status,verbs=patch

// kind is the part of the common reconciler that differs between Kubernetes kinds.
type kind struct {
	name   object.Kind
	plural string // in URLs of the API
	sample v1.Topology
	list   client.ObjectList // of a watch
	// translate returns the wanted object in the broker.
	translate func(o v1.Topology, s *scope) (object.Object, error)
}

// kinds are all kinds of objects in a broker, in the order of their dependencies. Those that decide about logins come first, so
// that a reconcile handles them before thousands of queues.
var kinds = []kind{
	{object.KindVirtualHost, "virtualhosts", &v1.VirtualHost{}, &v1.VirtualHostList{}, virtualHost},
	{object.KindUser, "users", &v1.User{}, &v1.UserList{}, user},
	{object.KindPermission, "permissions", &v1.Permission{}, &v1.PermissionList{}, permission},
	{object.KindRole, "roles", &v1.Role{}, &v1.RoleList{}, role},
	{object.KindDevicePolicy, "devicepolicies", &v1.DevicePolicy{}, &v1.DevicePolicyList{}, devicePolicy},
	{object.KindDeviceGroup, "devicegroups", &v1.DeviceGroup{}, &v1.DeviceGroupList{}, deviceGroup},
	{object.KindProvisioningTemplate, "provisioningtemplates", &v1.ProvisioningTemplate{}, &v1.ProvisioningTemplateList{}, provisioningTemplate},
	{object.KindDevice, "devices", &v1.Device{}, &v1.DeviceList{}, device},
	{object.KindBan, "bans", &v1.Ban{}, &v1.BanList{}, ban},
	{object.KindTopicPolicy, "topicpolicies", &v1.TopicPolicy{}, &v1.TopicPolicyList{}, topicPolicy},
	{object.KindPolicy, "policies", &v1.Policy{}, &v1.PolicyList{}, policy},
	{object.KindOperatorPolicy, "operatorpolicies", &v1.OperatorPolicy{}, &v1.OperatorPolicyList{}, operatorPolicy},
	{object.KindExchange, "exchanges", &v1.Exchange{}, &v1.ExchangeList{}, exchange},
	{object.KindQueue, "queues", &v1.Queue{}, &v1.QueueList{}, queue},
	{object.KindBinding, "bindings", &v1.Binding{}, &v1.BindingList{}, binding},
	{object.KindLink, "links", &v1.Link{}, &v1.LinkList{}, link},
	{object.KindRule, "rules", &v1.Rule{}, &v1.RuleList{}, rule},
}

// laterKinds are the kinds that older versions of the broker lack.
var laterKinds = []object.Kind{
	object.KindLink, object.KindRule, object.KindBan, object.KindDevicePolicy, object.KindDeviceGroup, object.KindProvisioningTemplate, object.KindDevice,
}

// kindIndex returns the index of a kind in kinds; -1 if Kubernetes has no objects of it.
func kindIndex(name object.Kind) int {
	return slices.IndexFunc(kinds, func(k kind) bool { return k.name == name })
}

// awaitSupport keeps objects from a broker that does not know their kind, which might refuse their whole batch. It also keeps
// a deletion from a broker that cannot check its condition.
func (s *scope) awaitSupport() {
	for _, e := range s.entries {
		if !e.decided && s.brokerState.lacks[e.kind.name] {
			e.released = e.deleting
			e.decide(condition.Waiting(condition.BrokerUnavailable, "this version of the broker has no "+e.kind.plural+": upgrade it"))
		}
		if !e.decided && e.deleting && s.brokerState.mightLoseData(e.kind.name, deletions[e.object.Deletion()]) {
			e.decide(condition.Waiting(condition.DeletionBlocked, "this version of the broker cannot tell whether a virtual host has devices, sessions or "+
				"retained messages: upgrade it, or set spec.deletionPolicy to Delete to lose them or to Retain to leave all in the broker"))
		}
	}
}

// mightLoseData reports whether the broker's version would take a virtual host without messages for empty, whatever else it has.
func (m *brokerState) mightLoseData(kind object.Kind, how object.Deletion) bool {
	return kind == object.KindVirtualHost && how == object.DeleteIfEmpty && m.lacks[object.KindDevice]
}
