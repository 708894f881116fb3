tests:
- healthStatus:
    message: The operator has not reconciled it yet
    status: Progressing
  inputPath: testdata/new.yaml
- healthStatus:
    message: Synced
    status: Healthy
  inputPath: testdata/ready.yaml
- healthStatus:
    message: The operator has not reconciled the last change yet
    status: Progressing
  inputPath: testdata/changed.yaml
- healthStatus:
    message: 'BrokerUnavailable: no answer'
    status: Progressing
  inputPath: testdata/waiting.yaml
- healthStatus:
    message: 'ResourceConflict: another has it'
    status: Degraded
  inputPath: testdata/stalled.yaml
- healthStatus:
    message: 'Plan only: status.plan says what would be done. Synced'
    status: Suspended
  inputPath: testdata/planned.yaml
