// The broker's addresses, and what a back end does over HTTP. In a cluster the back end and the devices use different nodes.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createHash, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { request } from "node:https";
import { buffer } from "node:stream/consumers";
import { promisify } from "node:util";
import { IoT } from "@aws-sdk/client-iot";
import { IoTDataPlane } from "@aws-sdk/client-iot-data-plane";
import { IoTJobsDataPlane } from "@aws-sdk/client-iot-jobs-data-plane";
import { unique } from "./scenario.js";

const env = process.env;
assert.equal(env.AWS_IOT_ENDPOINT, "localhost");
assert.equal(env.AWS_EC2_METADATA_DISABLED, "true");
assert.ok(env.AWS_ACCESS_KEY_ID && env.AWS_SECRET_ACCESS_KEY && env.AWS_REGION);

export const host = env.AWS_IOT_ENDPOINT;
export const region = env.AWS_REGION;
export const authority = readFileSync(env.NODE_EXTRA_CA_CERTS, "utf8");

export const ports = env.NODE_PORTS?.split(" ").map(Number) ?? [Number(env.AWS_IOT_HTTPS_PORT), Number(env.AWS_IOT_MQTT_PORT)];
export const [backendPort, devicePort = backendPort, thirdPort = backendPort] = ports;

export const backendKey = { accessKeyId: env.AWS_ACCESS_KEY_ID, secretAccessKey: env.AWS_SECRET_ACCESS_KEY };

// Returns the access key of a user of fleet_test.go.
export const keyOf = (user) => ({ accessKeyId: user, secretAccessKey: env[`SECRET_OF_${user.toUpperCase()}`] });

// Returns the clients of the control API, the data API and the jobs' data API.
export function clients(key, { port = backendPort, ...more } = {}) {
  const options = () => ({ endpoint: `https://${host}:${port}`, region, credentials: { ...key }, maxAttempts: 1, ...more });
  return { iot: new IoT(options()), data: new IoTDataPlane(options()), jobs: new IoTJobsDataPlane(options()) };
}

export const { iot, data } = clients(backendKey);

export const arn = (resource) => `arn:aws:iot:${region}:000000000000:${resource}`;

const parsed = ({ payload }) => JSON.parse(payload.transformToString());
export const getShadow = async (thingName, shadowName) => parsed(await data.getThingShadow({ thingName, shadowName }));
export const deleteShadow = async (thingName, shadowName) => parsed(await data.deleteThingShadow({ thingName, shadowName }));
export const updateShadow = async (thingName, document, shadowName) =>
  parsed(await data.updateThingShadow({ thingName, shadowName, payload: JSON.stringify(document) }));

// Sends a request without a signature, as curl does. The options may have the cert and key of a device.
export function https(method, path, body, options) {
  return new Promise((resolve, reject) => {
    const onResponse = (r) => buffer(r).then((all) => resolve({ status: r.statusCode, headers: r.headers, body: all.toString() }), reject);
    request({ host, port: devicePort, agent: false, method, path, ...options }, onResponse).on("error", reject).end(body);
  });
}

async function openssl(subject, ...args) {
  const curve = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"];
  const { stdout } = await promisify(execFile)("openssl", ["req", "-new", ...curve, "-nodes", "-keyout", "-", "-subj", subject, ...args]);
  return stdout.match(/-----BEGIN[^]*?-----END.*\n/g);
}

// Returns a key and a certificate whose issuer the broker does not know, like those that AWS has issued.
export async function foreignCertificate(subject = "/CN=AWS IoT Certificate") {
  const [key, cert] = await openssl(subject, "-x509");
  return { key, cert };
}

export async function signingRequest(subject) {
  const [key, csr] = await openssl(subject);
  return { key, csr };
}

export const fingerprint = (pem) => createHash("sha256").update(new X509Certificate(pem).raw).digest("hex");

// The statements of a policy have another region and account than the fleet, as they do after a migration.
const statement = (Effect) => (actions, resources, Condition) => ({
  Effect,
  Action: actions.split(" ").map((action) => `iot:${action}`),
  Resource: [resources].flat().map((resource) => (resource === "*" ? "*" : arn(resource))),
  Condition,
});
export const allow = statement("Allow");
export const deny = statement("Deny");
export const policyDocument = (...Statement) => JSON.stringify({ Version: "2012-10-17", Statement });

export async function newPolicy(...statements) {
  return (await iot.createPolicy({ policyName: unique("policy"), policyDocument: policyDocument(...statements) })).policyName;
}

export async function newThing(properties) {
  return (await iot.createThing({ thingName: unique("thing"), ...properties })).thingName;
}

export async function newGroup(properties) {
  return (await iot.createThingGroup({ thingGroupName: unique("group"), ...properties })).thingGroupName;
}

let allowsAll;

// Returns the name of a policy that allows everything.
export const openPolicy = () => (allowsAll ??= newPolicy({ Effect: "Allow", Action: "iot:*", Resource: "*" }));

// Registers a thing with an active certificate. Its policy has the statements; without any it allows everything.
export async function newDevice(statements, { subject, ...properties } = {}) {
  const [thingName, identity, policyName] = await Promise.all([
    newThing(properties),
    foreignCertificate(subject),
    statements ? newPolicy(...statements) : openPolicy(),
  ]);
  const { certificateId, certificateArn } = await iot.registerCertificateWithoutCA({ certificatePem: identity.cert, status: "ACTIVE" });
  await iot.attachThingPrincipal({ thingName, principal: certificateArn });
  await iot.attachPolicy({ policyName, target: certificateArn });
  return { ...identity, thingName, certificateId, certificateArn, policyName };
}
