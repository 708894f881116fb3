package object

import (
	"reflect"
	"slices"
)

// Kind names one kind of object, spelled as in the JSON of the admin API and as the Kubernetes kind.
type Kind string

// The kinds, in the order in which they can be applied: an object depends only on kinds before its own.
const (
	KindVirtualHost    Kind = "VirtualHost"
	KindUser           Kind = "User"
	KindPermission     Kind = "Permission"
	KindRole           Kind = "Role"
	KindTopicPolicy    Kind = "TopicPolicy"
	KindPolicy         Kind = "Policy"
	KindOperatorPolicy Kind = "OperatorPolicy"
	KindExchange       Kind = "Exchange"
	KindQueue          Kind = "Queue"
	KindBinding        Kind = "Binding"
	KindLink           Kind = "Link"
	KindRule           Kind = "Rule"

	KindDevicePolicy         Kind = "DevicePolicy"
	KindDeviceGroup          Kind = "DeviceGroup"
	KindProvisioningTemplate Kind = "ProvisioningTemplate"
	KindDevice               Kind = "Device"

	KindGlobalParameter Kind = "GlobalParameter"
	KindBan             Kind = "Ban"
	KindTrace           Kind = "Trace"
)

// A kindRow has all that this package knows of a kind.
type kindRow struct {
	kind Kind
	spec
	traits    trait
	deletions []Deletion // beside DeleteAlways
}

// A spec is the type of a kind's specs, with the function for their canonical form.
type spec struct {
	typ       reflect.Type
	canonical func(Object) ([]byte, error)
}

func specOf[T any]() spec { return spec{reflect.TypeFor[T](), canonical[T]} }

// SpecType returns the type of the kind's specs, such as QueueSpec; nil for an unknown kind.
func (k Kind) SpecType() reflect.Type { return k.row().typ }

type trait uint8

const (
	global     trait = 1 << iota // its objects belong to no virtual host
	secret                       // see Kind.HasSecrets
	passing                      // see Kind.IsPassing
	ofFleet                      // see Kind.IsOfFleet
	brokerOnly                   // Kubernetes does not have it
)

// kindRows is in dependency order.
var kindRows = []kindRow{
	{KindVirtualHost, specOf[VirtualHostSpec](), global, []Deletion{DeleteIfEmpty, DeleteIfUnused}},
	{KindUser, specOf[UserSpec](), global, []Deletion{DeleteIfUnused}},
	{KindPermission, specOf[PermissionSpec](), 0, nil},
	{KindRole, specOf[RoleSpec](), 0, nil},
	{KindTopicPolicy, specOf[TopicPolicySpec](), 0, nil},
	{KindPolicy, specOf[PolicySpec](), 0, []Deletion{DeleteIfUnused}},
	{KindOperatorPolicy, specOf[PolicySpec](), 0, []Deletion{DeleteIfUnused}},
	{KindExchange, specOf[ExchangeSpec](), 0, []Deletion{DeleteIfUnused}},
	{KindQueue, specOf[QueueSpec](), 0, []Deletion{DeleteIfEmpty, DeleteIfUnused}},
	{KindBinding, specOf[BindingSpec](), 0, nil},
	{KindLink, specOf[LinkSpec](), secret, nil},
	{KindRule, specOf[RuleSpec](), secret, nil},
	{KindDevicePolicy, specOf[DevicePolicySpec](), ofFleet, []Deletion{DeleteIfUnused}},
	{KindDeviceGroup, specOf[DeviceGroupSpec](), ofFleet, []Deletion{DeleteIfUnused}},
	{KindProvisioningTemplate, specOf[ProvisioningTemplateSpec](), ofFleet, nil},
	{KindDevice, specOf[DeviceSpec](), ofFleet, []Deletion{DeleteIfEmpty}},
	{KindGlobalParameter, specOf[GlobalParameterSpec](), global | brokerOnly, nil},
	{KindBan, specOf[BanSpec](), global | passing, []Deletion{DeleteIfExpired}},
	{KindTrace, specOf[TraceSpec](), passing | brokerOnly, nil},
}

// Kinds lists the kinds that Kubernetes has too, in dependency order.
var Kinds = kindsWithout(brokerOnly)

// AllKinds lists every kind in dependency order.
var AllKinds = kindsWithout(0)

func kindsWithout(t trait) (kinds []Kind) {
	for _, r := range kindRows {
		if r.traits&t == 0 {
			kinds = append(kinds, r.kind)
		}
	}
	return slices.Clip(kinds)
}

// row returns the zero row for a kind that does not exist.
func (k Kind) row() kindRow {
	if i := k.Rank(); i < len(kindRows) {
		return kindRows[i]
	}
	return kindRow{}
}

// InVirtualHost reports whether the objects of a kind belong to a virtual host.
func (k Kind) InVirtualHost() bool { return k.row().traits&global == 0 }

// HasSecrets reports whether the specs of a kind have secrets that HiddenSecret stands for.
func (k Kind) HasSecrets() bool { return k.row().traits&secret != 0 }

// IsPassing reports whether the objects of a kind concern the running broker for a while, and are no part of its declared state.
func (k Kind) IsPassing() bool { return k.row().traits&passing != 0 }

// IsOfFleet reports whether the objects of a kind appear in the registry of devices.
func (k Kind) IsOfFleet() bool { return k.row().traits&ofFleet != 0 }

// Rank returns the place of a kind in dependency order; kinds that do not exist rank last.
func (k Kind) Rank() int {
	if i := slices.Index(AllKinds, k); i >= 0 {
		return i
	}
	return len(AllKinds)
}
