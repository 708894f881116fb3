package catalog

import (
	"reflect"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A kindRow has all that the catalogue knows of a kind. Only specCheck and memory are required.
type kindRow struct {
	specCheck
	// memory returns the bytes that an object holds beyond its entry in the catalogue; see StoredSize.
	memory func(*object.Object) int64
	// maxSpec replaces the constant of this name.
	maxSpec int
	// name gives an object the name that follows from its spec.
	name func(object.Change) (object.Change, error)
	// parents appends the objects beside its virtual host with which an object is deleted.
	parents func([]object.Key, *object.Object) []object.Key
	// admit returns why a valid object cannot be stored in a draft.
	admit func(*Draft, *object.Object) error
	// complete adds to a wanted object what the broker sets, and what stays of the present object, which may be nil.
	complete func(d *Draft, before, wanted *object.Object)
	// counter is the field that counts the objects which are lost with their virtual host; see CountData.
	counter func(*object.Data) *int
	// places bounds the objects of all virtual hosts together, as budget.HasPlace describes.
	places int
	// level is the feature level of a kind that the previous release lacks. Fields has the levels of later fields, by their paths.
	level  feature.Level
	fields map[string]feature.Level
}

// A specCheck validates the spec of an object, and gives it the stored form.
type specCheck struct {
	spec  reflect.Type
	check func(*object.Object, Strictness) error
}

var kinds map[object.Kind]kindRow

func init() { // the functions in the rows read the table
	kinds = map[object.Kind]kindRow{
		object.KindVirtualHost:    {specCheck: by(checkVirtualHost), memory: decodedSize},
		object.KindUser:           {specCheck: by(checkUser), memory: decodedSize, maxSpec: maxAccessSpec},
		object.KindPermission:     {specCheck: by(checkPermission), memory: permissionSize, maxSpec: maxAccessSpec, parents: parentsOfPermission},
		object.KindRole:           {specCheck: by(checkRole), memory: roleSize, maxSpec: maxAccessSpec},
		object.KindTopicPolicy:    {specCheck: by(checkTopicPolicy), memory: topicPolicySize, maxSpec: maxAccessSpec},
		object.KindPolicy:         {specCheck: by(func(s *object.PolicySpec) error { return checkPolicy(s, false) }), memory: policySize},
		object.KindOperatorPolicy: {specCheck: by(func(s *object.PolicySpec) error { return checkPolicy(s, true) }), memory: policySize},
		object.KindExchange:       {specCheck: strictlyBy(CheckExchange), memory: fixedSize(ParentBytes)},
		object.KindQueue: {
			specCheck: strictlyBy(CheckQueue), memory: fixedSize(ParentBytes),
			fields: map[string]feature.Level{"typeIsDefault": feature.Fates},
		},
		object.KindBinding: {
			specCheck: by(checkBinding), memory: fixedSize(bindingBytes), name: nameBySpec[object.BindingSpec], parents: parentsOfBinding,
			admit: (*Draft).checkWeight,
		},
		object.KindLink: {
			specCheck: by(checkLink), memory: linkSize, admit: (*Draft).admitLink, places: 2000,
			counter: func(d *object.Data) *int { return &d.Links },
			fields:  map[string]feature.Level{"asClient": feature.Fates, "standbyFor": feature.Fates, "dropWhileAway": feature.Fates, "sealed": feature.Fates, "held": feature.Fates},
		},
		object.KindRule: {
			specCheck: by(checkRule), memory: ruleSize, admit: (*Draft).admitRule, places: 2000,
			counter: func(d *object.Data) *int { return &d.Rules },
			fields: map[string]feature.Level{
				"dropFailed": feature.Fates, "sealed": feature.Fates, "held": feature.Fates,
				"actions.history.retention": feature.Fates, "errorAction.history.retention": feature.Fates,
			},
		},
		object.KindDevicePolicy: {
			specCheck: by(checkedByFleet[object.DevicePolicySpec]), memory: fleetSize, complete: stamp(keepOfDevicePolicy), level: feature.Fates,
			counter: func(d *object.Data) *int { return &d.DevicePolicies },
		},
		object.KindDeviceGroup: {
			specCheck: by(checkDeviceGroup), memory: fleetSize, complete: stamp(keepOfDeviceGroup), level: feature.Fates,
			counter: func(d *object.Data) *int { return &d.DeviceGroups },
		},
		object.KindProvisioningTemplate: {
			specCheck: by(checkedByFleet[object.ProvisioningTemplateSpec]), memory: fleetSize, complete: stamp(keepOfTemplate), level: feature.Fates,
			counter: func(d *object.Data) *int { return &d.Templates },
		},
		object.KindDevice: {
			specCheck: by(checkDevice), memory: fleetSize, complete: stamp(keepOfDevice), level: feature.Fates,
			counter: func(d *object.Data) *int { return &d.Devices },
		},
		object.KindGlobalParameter: {specCheck: namedBy(CheckGlobalParameter), memory: fixedSize(0)},
		object.KindBan:             {specCheck: by(checkBan), memory: decodedSize, name: nameBySpec[object.BanSpec], admit: (*Draft).admitBan},
		object.KindTrace:           {specCheck: by(checkTrace), memory: traceSize, admit: (*Draft).admitTrace, places: object.MaxTraces},
	}
}

// by returns the check by a function that may also bring the spec into its stored form.
func by[S any](check func(*S) error) specCheck {
	return checkOf(func(_ string, s *S, _ Strictness) error { return check(s) })
}

func strictlyBy[S any](check func(S, Strictness) error) specCheck {
	return checkOf(func(_ string, s *S, strict Strictness) error { return check(*s, strict) })
}

func namedBy[S any](check func(name string, spec S) error) specCheck {
	return checkOf(func(name string, s *S, _ Strictness) error { return check(name, *s) })
}

func checkOf[S any](check func(name string, spec *S, strict Strictness) error) specCheck {
	return specCheck{reflect.TypeFor[S](), func(o *object.Object, strict Strictness) error {
		spec, err := object.Decode[S](*o)
		if err != nil {
			return err
		}
		if err := check(o.Name, &spec, strict); err != nil {
			return err
		}
		o.Spec = encode(spec)
		return nil
	}}
}
