package catalog

import (
	"github.com/turnstone-mq/turnstone/broker/internal/model/ruleplan"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/pattern"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// The memory of the parts of objects, in bytes. The hub's TestObjectsCountAsMuchAsTheyHold compares them with the heap.
const (
	ObjectBytes  = 512             // in the catalogue and its indexes
	ParentBytes  = 512             // of an exchange or queue: the index of its bindings
	bindingBytes = ObjectBytes / 2 // it has two more parents
	// A rule that runs has goroutines, and the compiled form of its statement and templates.
	ruleBytes      = 48 << 10
	compiledFactor = 16
	// A link that runs has goroutines, and the buffers of its target. The connection to its source counts as budget.Links.
	linkBytes = 96 << 10
)

// StoredSize returns the memory of a valid object, without its authors and without its running queue, exchange or binding.
func StoredSize(o *object.Object) int64 {
	return int64(ObjectBytes+len(o.VirtualHost)+len(o.Name)+len(o.Owner)+len(o.Ref)+len(o.Spec)) + kinds[o.Kind].memory(o)
}

func fixedSize(bytes int64) func(*object.Object) int64 {
	return func(*object.Object) int64 { return bytes }
}

// decodedSize is for a spec that is also kept decoded.
func decodedSize(o *object.Object) int64 { return 2 * int64(len(o.Spec)) }

func programSize(expressions ...string) (size int64) {
	for _, e := range expressions {
		if e != "" && e != ".*" { // they need no program in a permission
			size += pattern.SizeOf(e)
		}
	}
	return size
}

func permissionSize(o *object.Object) int64 {
	s := Stored[object.PermissionSpec](o)
	size := decodedSize(o) + programSize(s.Configure, s.Write, s.Read)
	for _, t := range s.TopicPermissions {
		size += programSize(t.Write, t.Read)
	}
	return size
}

func roleSize(o *object.Object) int64 {
	s := Stored[object.RoleSpec](o)
	return decodedSize(o) + programSize(s.Configure, s.Write, s.Read)
}

func topicPolicySize(o *object.Object) int64 {
	s := Stored[object.TopicPolicySpec](o)
	return decodedSize(o) + s.QueueArguments.Size() + programSize(s.QueuePattern)
}

func policySize(o *object.Object) int64 {
	s := Stored[object.PolicySpec](o)
	return decodedSize(o) + s.Definition.Size() + programSize(s.Pattern)
}

func linkSize(o *object.Object) int64 { return decodedSize(o) + linkBytes }

func ruleSize(o *object.Object) int64 {
	size := decodedSize(o) + ruleBytes + compiledFactor*int64(len(o.Spec))
	if plan, err := ruleplan.Compile(o.Name, new(Stored[object.RuleSpec](o))); err == nil { // the catalogue refuses any other
		size += int64(plan.PatternBytes)
	}
	return size
}

func traceSize(o *object.Object) int64 { return decodedSize(o) + object.MaxTraceBytes }
