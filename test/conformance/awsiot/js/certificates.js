// The three ways to get a certificate into the registry, its states, and what it is attached to.
import assert from "node:assert/strict";
import { createPrivateKey, createPublicKey, X509Certificate } from "node:crypto";
import { allow, arn, fingerprint, foreignCertificate, https, iot, newDevice, newPolicy, newThing, openPolicy, ports, signingRequest } from "./lib/backend.js";
import { bothSDKs, connect } from "./lib/devices.js";
import { date, exists, fails, has, invalid, is, missing, paged, refused, scenario, unique } from "./lib/scenario.js";

const describe = async (certificateId) => (await iot.describeCertificate({ certificateId })).certificateDescription;
const identifiers = (pem) => ({ certificateId: fingerprint(pem), certificateArn: arn(`cert/${fingerprint(pem)}`) });

scenario("certificates: the broker makes keys and a certificate for all SDKs", async (t) => {
  const created = await iot.createKeysAndCertificate({ setAsActive: true });
  const { certificatePem: cert, certificateId, keyPair } = created;
  has(created, identifiers(cert));
  const x509 = new X509Certificate(cert);
  assert.ok(x509.checkPrivateKey(createPrivateKey(keyPair.PrivateKey)));
  assert.ok(x509.publicKey.equals(createPublicKey(keyPair.PublicKey)));
  has(await describe(certificateId), {
    ...identifiers(cert), certificatePem: cert, status: "ACTIVE", ownedBy: "000000000000", creationDate: date, lastModifiedDate: date,
    validity: { notBefore: new Date(x509.validFrom), notAfter: new Date(x509.validTo) },
  });

  const device = { cert, key: keyPair.PrivateKey };
  await refused(connect(t, device)); // it has no policy
  await iot.attachPolicy({ policyName: await openPolicy(), target: created.certificateArn });
  for (const connectWith of Object.values(bothSDKs)) await connectWith(t, device);
  await connect(t, device, { ALPNProtocols: ["x-amzn-mqtt-ca"] });
});

scenario("certificates: the broker signs a request", async (t) => {
  const { key, csr } = await signingRequest("/O=Example/CN=pump-7");
  const created = await iot.createCertificateFromCsr({ certificateSigningRequest: csr });
  const { certificatePem: cert, certificateId } = created;
  has(created, identifiers(cert));
  has(new X509Certificate(cert), { subject: "O=Example\nCN=pump-7", ca: false });
  has(await describe(certificateId), { status: "INACTIVE" });
  await iot.attachPolicy({ policyName: await openPolicy(), target: created.certificateArn });
  await refused(connect(t, { cert, key }));
  await iot.updateCertificate({ certificateId, newStatus: "ACTIVE" });
  await connect(t, { cert, key });

  await invalid(iot.createCertificateFromCsr({ certificateSigningRequest: "no request" }));
  const forged = Buffer.from(csr.replace(/-----.*-----/g, ""), "base64").toString("latin1").replace("pump-7", "pump-8");
  const certificateSigningRequest = `-----BEGIN CERTIFICATE REQUEST-----\n${Buffer.from(forged, "latin1").toString("base64")}\n-----END CERTIFICATE REQUEST-----\n`;
  await invalid(iot.createCertificateFromCsr({ certificateSigningRequest }));
});

scenario("certificates: a foreign certificate is admitted by its fingerprint alone", async (t) => {
  const [known, namesake] = [await foreignCertificate(), await foreignCertificate()];
  await refused(connect(t, known));
  const registered = await iot.registerCertificateWithoutCA({ certificatePem: known.cert, status: "ACTIVE" });
  has(registered, identifiers(known.cert));
  await exists(iot.registerCertificateWithoutCA({ certificatePem: known.cert }));
  await fails(iot.registerCertificateWithoutCA({ certificatePem: "no certificate" }), 400);
  await iot.attachPolicy({ policyName: await openPolicy(), target: registered.certificateArn });
  for (const port of ports) await connect(t, known, { port });
  await refused(connect(t, namesake));
  has(await https("POST", "/topics/a", "x", namesake), { status: 403 });

  const listed = await paged((marker) => iot.listCertificates({ pageSize: 20, marker }), "certificates", 20, "nextMarker");
  const found = listed.filter((c) => c.certificateId === registered.certificateId);
  assert.equal(found.length, 1);
  has(found[0], { ...identifiers(known.cert), status: "ACTIVE", creationDate: date });
});

scenario("certificates: RegisterCertificate, and the older operations for policies", async (t) => {
  const [device, policyName] = [await foreignCertificate(), await newPolicy(allow("Connect", "*"))];
  const registered = await iot.registerCertificate({ certificatePem: device.cert, status: "ACTIVE" });
  has(registered, identifiers(device.cert));
  const principal = registered.certificateArn;
  await iot.attachPrincipalPolicy({ policyName, principal });
  has(await iot.listPrincipalPolicies({ principal }), { policies: [{ policyName, policyArn: arn(`policy/${policyName}`) }] });
  has(await iot.listPolicyPrincipals({ policyName }), { principals: [principal] });
  await connect(t, device);
  await iot.detachPrincipalPolicy({ policyName, principal });
  await refused(connect(t, device));
});

for (const newStatus of ["INACTIVE", "REVOKED"]) {
  scenario(`certificates: every node ends and refuses the connections of a certificate that is ${newStatus}`, async (t) => {
    const [device, bystander, topic] = [await newDevice(), await newDevice(), unique("topic")];
    const { certificateId, cert, key } = device;
    const onEveryNode = (act) => Promise.all(ports.map((port) => act({ port, clientId: unique("client") })));
    const connections = await onEveryNode((options) => connect(t, device, options));
    const other = await (await connect(t, bystander)).subscribe(topic);

    await iot.updateCertificate({ certificateId, newStatus });
    has(await describe(certificateId), { status: newStatus });
    await onEveryNode((options) => refused(connect(t, device, options)));
    await onEveryNode(async ({ port }) => has(await https("POST", `/topics/${topic}?qos=1`, "x", { cert, key, port }), { status: 403 }));
    for (const c of connections) await c.ended();
    await other.publish(topic, "marker");
    has(await other.next(), { text: "marker" });

    if (newStatus === "REVOKED") return;
    await iot.updateCertificate({ certificateId, newStatus: "ACTIVE" });
    await onEveryNode((options) => connect(t, device, options));
  });
}

// Terraform reads each attachment back, and removes the objects in this order.
scenario("certificates: attachments are read back, and must go before the certificate", async (t) => {
  const device = await newDevice();
  const { thingName, certificateId, certificateArn: principal, policyName } = device;
  const second = await newThing();
  await iot.attachThingPrincipal({ thingName: second, principal });
  await iot.attachThingPrincipal({ thingName: second, principal });
  await missing(iot.attachThingPrincipal({ thingName: "nowhere", principal }));
  await missing(iot.attachThingPrincipal({ thingName, principal: arn(`cert/${"0".repeat(64)}`) }));
  has(await iot.listThingPrincipals({ thingName: second }), { principals: [principal] });
  has(await iot.listThingPrincipalsV2({ thingName }), { thingPrincipalObjects: [{ principal, thingPrincipalType: "NON_EXCLUSIVE_THING" }] });
  assert.deepEqual((await iot.listPrincipalThings({ principal })).things.sort(), [thingName, second]);
  const { principalThingObjects } = await iot.listPrincipalThingsV2({ principal });
  assert.deepEqual(principalThingObjects.map((item) => item.thingName).sort(), [thingName, second]);
  is((await iot.listAttachedPolicies({ target: principal })).policies, [{ policyName, policyArn: arn(`policy/${policyName}`) }]);

  await invalid(iot.deleteThing({ thingName }));
  await invalid(iot.updateCertificate({ certificateId, newStatus: "ASLEEP" }));
  await fails(iot.deleteCertificate({ certificateId }), 406, "CertificateStateException");
  await iot.updateCertificate({ certificateId, newStatus: "INACTIVE" });
  await fails(iot.deleteCertificate({ certificateId }), 409, "DeleteConflictException");
  await iot.detachPolicy({ policyName, target: principal });
  await fails(iot.deleteCertificate({ certificateId }), 409, "DeleteConflictException");
  for (const name of [thingName, second]) await iot.detachThingPrincipal({ thingName: name, principal });
  has(await iot.listThingPrincipals({ thingName }), { principals: [] });
  has(await iot.listAttachedPolicies({ target: principal }), { policies: [] });
  await iot.deleteCertificate({ certificateId });
  await iot.deleteThing({ thingName });
  await missing(describe(certificateId));
  await missing(iot.updateCertificate({ certificateId, newStatus: "ACTIVE" }));
  await refused(connect(t, device));
});
