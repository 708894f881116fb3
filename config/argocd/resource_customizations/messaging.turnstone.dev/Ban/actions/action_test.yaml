actionTests:
- action: plan
  expectedOutputPath: testdata/planned.yaml
  inputPath: testdata/live.yaml
- action: apply
  expectedOutputPath: testdata/live.yaml
  inputPath: testdata/planned.yaml
discoveryTests:
- inputPath: testdata/live.yaml
  result:
  - disabled: true
    name: apply
  - disabled: false
    name: plan
- inputPath: testdata/planned.yaml
  result:
  - disabled: false
    name: apply
  - disabled: true
    name: plan
