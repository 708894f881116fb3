apiVersion: messaging.turnstone.dev/v1
kind: ProvisioningTemplate
metadata:
  generation: 1
  name: example
  namespace: default
spec:
  body: |
    {"Parameters": {"Serial": {"Type": "String"}},
     "Resources": {
       "thing": {"Type": "AWS::IoT::Thing", "Properties": {"ThingName": {"Ref": "Serial"}, "ThingGroups": ["gateways"]}},
       "certificate": {"Type": "AWS::IoT::Certificate", "Properties": {"CertificateId": {"Ref": "AWS::IoT::Certificate::Id"}, "Status": "Active"}}}}
  brokerRef:
    name: broker
