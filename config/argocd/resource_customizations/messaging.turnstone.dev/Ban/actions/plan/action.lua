-- The operator lists its planned changes in status.plan, and applies none.
if obj.metadata.annotations == nil then
  obj.metadata.annotations = {}
end
obj.metadata.annotations["messaging.turnstone.dev/plan"] = "true"
return obj
