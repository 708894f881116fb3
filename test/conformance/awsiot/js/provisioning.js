// Fleet provisioning by claim. The sources are "Provisioning templates" and "Device provisioning MQTT API" in AWS's developer guide.
import assert from "node:assert/strict";
import { iotidentity } from "aws-iot-device-sdk-v2";
import { allow, arn, backendPort, fingerprint, iot, newDevice, newGroup, newThing, openPolicy, policyDocument, signingRequest } from "./lib/backend.js";
import * as cbor from "./lib/cbor.js";
import { connect, connect311, rejection, secondSDK, serviceClient, watch } from "./lib/devices.js";
import { containing, date, exists, has, Inbox, invalid, is, missing, paged, refused, scenario, text, unique } from "./lib/scenario.js";

const provisioningRoleArn = "arn:aws:iam::123456789012:role/provisioning";
const certificateParameter = "AWS::IoT::Certificate::Id";
const [createKeys, createFromCsr] = ["$aws/certificates/create/json", "$aws/certificates/create-from-csr/json"];
const provision = (template, format = "json") => `$aws/provisioning-templates/${template}/provision/${format}`;
const statusOf = async (certificateId) => (await iot.describeCertificate({ certificateId })).certificateDescription.status;
const error = (statusCode, errorCode = text) => ({ statusCode, errorCode, errorMessage: text });
const clientError = (status) => status >= 400 && status < 500;

// Returns a template as AWS's console writes it. The parameter Serial names the thing.
async function templateBody({ thing, overrides, policy, ...sections } = {}) {
  return JSON.stringify({
    ...sections,
    Parameters: { Serial: { Type: "String" }, [certificateParameter]: { Type: "String" }, ...sections.Parameters },
    Resources: {
      certificate: { Type: "AWS::IoT::Certificate", Properties: { CertificateId: { Ref: certificateParameter }, Status: "Active" } },
      policy: { Type: "AWS::IoT::Policy", Properties: policy ?? { PolicyName: await openPolicy() } },
      thing: { Type: "AWS::IoT::Thing", Properties: { ThingName: { Ref: "Serial" }, ...thing }, OverrideSettings: overrides },
    },
  });
}

async function newTemplate(parts, enabled = true) {
  const templateName = unique("template");
  await iot.createProvisioningTemplate({ templateName, templateBody: await templateBody(parts), enabled, provisioningRoleArn });
  return templateName;
}

// Returns a claim certificate, which many devices share. Its policy is the guide's.
async function newClaim(template) {
  const topics = ["$aws/certificates/*", `$aws/provisioning-templates/${template}/provision/*`];
  const { cert, key } = await newDevice([
    allow("Connect", "*"),
    allow("Publish Receive", topics.map((topic) => `topic/${topic}`)),
    allow("Subscribe", topics.map((topic) => `topicfilter/${topic}`)),
  ]);
  return { cert, key };
}

// Connects with a claim certificate, and subscribes to all responses.
const connectClaim = async (t, template, options) =>
  (await connect(t, await newClaim(template), options)).subscribe("$aws/certificates/+/+/+", `${provision(template, "+")}/+`);

// Asks for a certificate over a claim's connection.
async function pendingCertificate(c) {
  const { key, csr } = await signingRequest("/CN=new device");
  const { certificatePem: cert, certificateId, certificateOwnershipToken } = await c.accepted(createFromCsr, { certificateSigningRequest: csr });
  return { key, cert, certificateId, certificateOwnershipToken };
}

scenario("provisioning: a template in the control API", async () => {
  const [templateName, body] = [unique("template"), await templateBody()];
  const template = { templateName, templateBody: body, description: "lamps", enabled: true, provisioningRoleArn };
  const templateArn = arn(`provisioningtemplate/${templateName}`);
  has(await iot.createProvisioningTemplate(template), { templateName, templateArn, defaultVersionId: 1 });
  await exists(iot.createProvisioningTemplate(template));
  has(await iot.describeProvisioningTemplate({ templateName }), { ...template, templateArn, defaultVersionId: 1, type: "FLEET_PROVISIONING", creationDate: date });
  has(await iot.listTagsForResource({ resourceArn: templateArn }), { tags: [] });
  await iot.updateProvisioningTemplate({ templateName, enabled: false });
  const listed = await paged((nextToken) => iot.listProvisioningTemplates({ maxResults: 3, nextToken }), "templates", 3);
  has(listed.find((item) => item.templateName === templateName), { templateArn, description: "lamps", enabled: false });
  await iot.deleteProvisioningTemplate({ templateName });
  await missing(iot.describeProvisioningTemplate({ templateName }));

  await invalid(iot.createProvisioningTemplate({ ...template, templateBody: "{" }));
  await invalid(iot.createProvisioningTemplate({ ...template, templateBody: body.replace("AWS::IoT::Thing", "AWS::S3::Bucket") }));
  // A hook decides who may register, so to ignore it would admit too many.
  await invalid(iot.createProvisioningTemplate({ ...template, preProvisioningHook: { targetArn: "arn:aws:lambda:us-east-1:123456789012:function:f" } }));
});

scenario("provisioning: devices get the default version of a template", async (t) => {
  const parts = (version) => ({ DeviceConfiguration: { version } });
  const templateName = await newTemplate(parts("1"));
  const c = await connectClaim(t, templateName);
  const defaultIs = async (version) => {
    const { certificateOwnershipToken } = await pendingCertificate(c);
    has(await c.accepted(provision(templateName), { certificateOwnershipToken, parameters: { Serial: unique("thing") } }), { deviceConfiguration: { version } });
  };
  const body = await templateBody(parts("2"));
  has(await iot.createProvisioningTemplateVersion({ templateName, templateBody: body }), { templateName, versionId: 2, isDefaultVersion: false });
  has(await iot.describeProvisioningTemplateVersion({ templateName, versionId: 2 }), { templateBody: body, isDefaultVersion: false, creationDate: date });
  await defaultIs("1");
  await iot.updateProvisioningTemplate({ templateName, defaultVersionId: 2 });
  await defaultIs("2");
  await iot.deleteProvisioningTemplateVersion({ templateName, versionId: 1 });
  has(await iot.listProvisioningTemplateVersions({ templateName }), { versions: [{ versionId: 2, isDefaultVersion: true, creationDate: date }] });
});

scenario("provisioning: a back end registers a thing with a template and a signing request", async (t) => {
  const [{ key, csr }, thingName, policyName] = [await signingRequest("/CN=new device"), unique("thing"), await openPolicy()];
  const template = JSON.parse(await templateBody());
  template.Parameters = { Serial: { Type: "String" }, CSR: { Type: "String" } };
  template.Resources.certificate.Properties = { CertificateSigningRequest: { Ref: "CSR" }, Status: "ACTIVE" };
  const { certificatePem: cert, resourceArns } = await iot.registerThing({ templateBody: JSON.stringify(template), parameters: { Serial: thingName, CSR: csr } });
  is(resourceArns, { thing: arn(`thing/${thingName}`), certificate: arn(`cert/${fingerprint(cert)}`), policy: arn(`policy/${policyName}`) });
  await connect(t, { thingName, cert, key });
});

for (const [sdk, connectSecond] of Object.entries(secondSDK)) {
  for (const method of ["createKeysAndCertificate", "createCertificateFromCsr"]) {
    scenario(`provisioning: ${method} with IotIdentityClientv2 of ${sdk}`, async (t) => {
      const [templateName, thingName] = [await newTemplate({ DeviceConfiguration: { interval: "60" } }), unique("thing")];
      const client = serviceClient(t, iotidentity.IotIdentityClientv2, await connectSecond(t, await newClaim(templateName)));
      const own = method === "createCertificateFromCsr" ? await signingRequest("/CN=new device") : undefined;
      const created = await client[method](own ? { certificateSigningRequest: own.csr } : {});
      const { certificateId, certificatePem: cert, certificateOwnershipToken } = created;
      is(created, { certificateId: fingerprint(cert), certificatePem: text, certificateOwnershipToken: text, ...(own ? {} : { privateKey: containing("PRIVATE KEY") }) });
      const device = { thingName, cert, key: own?.key ?? created.privateKey };
      assert.equal(await statusOf(certificateId), "PENDING_ACTIVATION");
      await refused(connectSecond(t, device));

      const parameters = { Serial: thingName };
      is(await rejection(client.registerThing({ templateName, certificateOwnershipToken: "guessed", parameters })), error(400, "InvalidCertificateOwnershipToken"));
      is(await client.registerThing({ templateName, certificateOwnershipToken, parameters }), { thingName, deviceConfiguration: { interval: "60" } });
      await connectSecond(t, device, { port: backendPort });
      assert.equal(await statusOf(certificateId), "ACTIVE");
      has(await iot.listThingPrincipals({ thingName }), { principals: [arn(`cert/${certificateId}`)] });
    });
  }
}

scenario("provisioning: IotIdentityClient of the second SDK", async (t) => {
  const [templateName, thingName] = [await newTemplate(), unique("thing")];
  const client = new iotidentity.IotIdentityClient((await connect311(t, await newClaim(templateName))).client);
  const responses = new Inbox();
  const put = (failure, response) => responses.put(failure ?? response);
  await client.subscribeToCreateKeysAndCertificateAccepted({}, 1, put);
  await client.subscribeToRegisterThingAccepted({ templateName }, 1, put);
  await client.publishCreateKeysAndCertificate({}, 1);
  const { certificateOwnershipToken } = await responses.take();
  await client.publishRegisterThing({ templateName, certificateOwnershipToken, parameters: { Serial: thingName } }, 1);
  is(await responses.take(), { thingName, deviceConfiguration: {} });
});

scenario("provisioning: a template's parameters, functions and policy document", async (t) => {
  const [thingTypeName, group, serial] = [unique("type"), await newGroup(), unique("serial")];
  await iot.createThingType({ thingTypeName });
  const template = await newTemplate({
    Parameters: { Place: { Type: "String" }, Model: { Type: "String", Default: "basic" } },
    Mappings: { Sites: { north: { Url: "https://north.example" } } },
    DeviceConfiguration: { url: { "Fn::FindInMap": ["Sites", { "Fn::Select": [0, { "Fn::Split": [",", { Ref: "Place" }] }] }, "Url"] } },
    thing: {
      ThingName: { "Fn::Join": ["_", ["lamp", { Ref: "Serial" }]] },
      ThingTypeName: thingTypeName,
      ThingGroups: [group],
      AttributePayload: { model: { Ref: "Model" }, room: { "Fn::Select": ["1", { "Fn::Split": [",", { Ref: "Place" }] }] }, label: { "Fn::Sub": "${Model}-${Serial}" } },
    },
    policy: { PolicyDocument: policyDocument(allow("Connect", "client/${iot:Connection.Thing.ThingName}")) },
  });
  const c = await connectClaim(t, template);
  const { certificateOwnershipToken, ...device } = await pendingCertificate(c);
  const thingName = `lamp_${serial}`;
  is(await c.accepted(provision(template), { certificateOwnershipToken, parameters: { Serial: serial, Place: "north,hall" } }), {
    thingName, deviceConfiguration: { url: "https://north.example" },
  });
  has(await iot.describeThing({ thingName }), { thingTypeName, attributes: { model: "basic", room: "hall", label: `basic-${serial}` } });
  has(await iot.listThingsInThingGroup({ thingGroupName: group }), { things: [thingName] });
  await connect(t, device, { clientId: thingName });
  await refused(connect(t, device));
});

scenario("provisioning: OverrideSettings decide about a thing that exists", async (t) => {
  const [before, added] = [{ old: "1", both: "old" }, { both: "new" }];
  const c = await watch(t, "$aws/certificates/+/+/+");
  for (const [setting, attributes] of Object.entries({ MERGE: { ...before, ...added }, REPLACE: added, DO_NOTHING: before, FAIL: before })) {
    const thingName = await newThing({ attributePayload: { attributes: before } });
    const template = await newTemplate({ thing: { AttributePayload: added }, overrides: { AttributePayload: setting } });
    await c.subscribe(`${provision(template)}/+`);
    const { certificateOwnershipToken, certificateId } = await pendingCertificate(c);
    await c.request(provision(template), { certificateOwnershipToken, parameters: { Serial: thingName } }, setting === "FAIL" ? "rejected" : "accepted");
    has(await iot.describeThing({ thingName }), { attributes });
    assert.equal(await statusOf(certificateId), setting === "FAIL" ? "PENDING_ACTIVATION" : "ACTIVE");
  }
});

scenario("provisioning: CBOR", async (t) => {
  const [template, thingName] = [await newTemplate({ DeviceConfiguration: { interval: "60" } }), unique("thing")];
  const c = await connectClaim(t, template);
  const ask = async (topic, payload, outcome = "accepted") => cbor.decode((await c.request(topic, payload, outcome)).bytes);
  is(await ask("$aws/certificates/create/cbor", ""), { certificateId: text, certificatePem: text, privateKey: text, certificateOwnershipToken: text });
  const { key, csr } = await signingRequest("/CN=new device");
  const { certificatePem: cert, certificateOwnershipToken } = await ask("$aws/certificates/create-from-csr/cbor", cbor.encode({ certificateSigningRequest: csr }));
  const request = cbor.encode({ certificateOwnershipToken, parameters: { Serial: thingName } }, { open: true });
  const [truncated, huge, deep] = [request.subarray(0, 30), Buffer.from("bb7fffffffffffffff", "hex"), Buffer.from("a16161".repeat(20_000), "hex")];
  for (const payload of [truncated, huge, deep]) is(await ask(provision(template, "cbor"), payload, "rejected"), error(400));
  is(await ask(provision(template, "cbor"), request), { thingName, deviceConfiguration: { interval: "60" } });
  await connect(t, { thingName, cert, key });
});

scenario("provisioning: no other client gets a device's responses", async (t) => {
  const [template, thingName] = [await newTemplate(), unique("thing")];
  const claim = await newClaim(template);
  const filters = [`${createKeys}/accepted`, `${provision(template)}/accepted`];
  const marker = provision(template);
  const c = await (await connect(t, claim)).subscribe(...filters);
  const others = [await connect(t, claim), await connect(t, claim, { port: backendPort }), await watch(t)];
  for (const other of others) await other.subscribe(...filters, `${marker}/rejected`);
  await others[2].trySubscribe(`$share/${template}/${filters[0]}`);

  const { certificateOwnershipToken } = await c.accepted(createKeys, {});
  await c.accepted(provision(template), { certificateOwnershipToken, parameters: { Serial: thingName } });
  for (const other of others) {
    await other.rejected(marker, "{");
    assert.deepEqual(other.messages.items, []);
  }
});

scenario("provisioning: bad requests register nothing", async (t) => {
  const [template, disabled, thingName] = [await newTemplate(), await newTemplate({}, false), unique("thing")];
  const c = await watch(t, "$aws/certificates/+/+/+", ...[template, disabled, "nowhere"].map((name) => `${provision(name)}/+`));
  is(await c.rejected(createFromCsr, { certificateSigningRequest: "no request" }), error(400));
  const { certificateOwnershipToken, certificateId } = await pendingCertificate(c);
  const request = { certificateOwnershipToken, parameters: { Serial: thingName } };
  is(await c.rejected(provision(template), "{"), error(400));
  is(await c.rejected(provision(template), { ...request, certificateOwnershipToken: undefined }), error(400, "InvalidCertificateOwnershipToken"));
  is(await c.rejected(provision(template), { ...request, certificateOwnershipToken: certificateId }), error(400, "InvalidCertificateOwnershipToken"));
  is(await c.rejected(provision(template), { ...request, parameters: {} }), error(400));
  is(await c.rejected(provision(template), { ...request, parameters: { Serial: "a/+" } }), error(400));
  is(await c.rejected(provision("nowhere"), request), error(404));
  is(await c.rejected(provision(disabled), request), error(clientError));
  await missing(iot.describeThing({ thingName }));
  assert.equal(await statusOf(certificateId), "PENDING_ACTIVATION");

  await (await connectClaim(t, disabled)).cannotPublish(provision(template));
});

scenario("provisioning: a token activates neither another certificate nor a revoked one", async (t) => {
  const template = await newTemplate();
  const c = await connectClaim(t, template);
  const [own, foreign, revoked] = [await pendingCertificate(c), await pendingCertificate(c), await pendingCertificate(c)];
  const request = ({ certificateOwnershipToken }, more) => ({ certificateOwnershipToken, parameters: { Serial: unique("thing"), ...more } });

  await c.publish(provision(template), request(own, { [certificateParameter]: foreign.certificateId }));
  await c.next(); // the broker may reject the parameter, or ignore it
  assert.equal(await statusOf(foreign.certificateId), "PENDING_ACTIVATION");

  await c.accepted(provision(template), request(revoked));
  await iot.updateCertificate({ certificateId: revoked.certificateId, newStatus: "REVOKED" });
  is(await c.rejected(provision(template), request(revoked)), error(clientError));
  assert.equal(await statusOf(revoked.certificateId), "REVOKED");
});
