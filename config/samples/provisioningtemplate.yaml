# Registers the devices that ask for it. It needs a broker with "fleets: [{dialect: aws-iot}]", so kustomization.yaml leaves it out.
apiVersion: messaging.turnstone.dev/v1
kind: ProvisioningTemplate
metadata:
  name: factory
spec:
  brokerRef: {name: broker}
  body: |
    {"Parameters": {"Serial": {"Type": "String"}},
     "Resources": {
       "thing": {"Type": "AWS::IoT::Thing", "Properties": {"ThingName": {"Ref": "Serial"}, "ThingGroups": ["gateways"]}},
       "certificate": {"Type": "AWS::IoT::Certificate", "Properties": {"CertificateId": {"Ref": "AWS::IoT::Certificate::Id"}, "Status": "Active"}}}}
