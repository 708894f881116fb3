namespace: default
resources:
- broker.yaml
- virtualhost.yaml
- exchange.yaml
- queue.yaml
- binding.yaml
- role.yaml
- topicpolicy.yaml
- topicpolicy-legacy.yaml
- policy.yaml
- operatorpolicy.yaml
- user.yaml
- permission.yaml
- link.yaml
- rule.yaml
