// A first use of "turnstone serve --dialect aws-iot", with the variables of its client.env. The argument is "first", or "restarted" after
// the broker has been killed. AWS_CLI is the program of the AWS CLI.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { describe, test } from "node:test";
import { promisify } from "node:util";
import { allow, arn, authority, backendKey, backendPort, clients, getShadow, iot, policyDocument, updateShadow } from "./lib/backend.js";
import { bothSDKs, connect } from "./lib/devices.js";
import { containing, eventually, has, is, refused } from "./lib/scenario.js";

const env = process.env;
assert.equal(env.AWS_ENDPOINT_URL, `https://localhost:${backendPort}`);
process.chdir(env.HOME);

const read = (file) => readFileSync(file, "utf8");
const firstDevice = { thingName: env.AWS_IOT_THING, cert: read(env.AWS_IOT_CERT_FILE), key: read(env.AWS_IOT_KEY_FILE) };
const generated = { firstDevice, backendKey, authority };
const lamp = () => ({ thingName: "lamp", cert: read("lamp.crt"), key: read("lamp.key") });

// Runs the CLI and returns its output. Debian's version does not know the variable AWS_ENDPOINT_URL.
async function aws(command, ...more) {
  const { stdout } = await promisify(execFile)(env.AWS_CLI, ["--endpoint-url", env.AWS_ENDPOINT_URL, "--output", "json", ...command.split(" "), ...more]);
  return JSON.parse(stdout || "{}");
}

const raw = "--cli-binary-format raw-in-base64-out";

function first() {
  test("client.env describes a device that all SDKs can use", async (t) => {
    assert.equal(env.AWS_DEFAULT_REGION, env.AWS_REGION);
    assert.equal(read(env.AWS_CA_BUNDLE), authority);
    assert.equal(statSync(env.AWS_IOT_KEY_FILE).mode & 0o077, 0);
    has(await iot.describeEndpoint({ endpointType: "iot:Data-ATS" }), { endpointAddress: containing("localhost") });
    has(await iot.listThingPrincipals({ thingName: firstDevice.thingName }), { principals: [containing(":cert/")] });
    const update = `$aws/things/${firstDevice.thingName}/shadow/update`;
    for (const [sdk, connectWith] of Object.entries(bothSDKs)) {
      await t.test(sdk, async (t) => {
        const c = await (await connectWith(t, firstDevice)).subscribe(`${update}/+`);
        await c.accepted(update, { state: { reported: { sdk } } });
        await connectWith(t, backendKey, { port: backendPort });
      });
    }
    writeFileSync("generated.json", JSON.stringify(generated));
  });

  test("the CLI takes a device through a shadow and a job", async (t) => {
    const [{ certificateArn }] = await Promise.all([
      aws("iot create-keys-and-certificate --set-as-active --certificate-pem-outfile lamp.crt --private-key-outfile lamp.key"),
      aws("iot create-thing --thing-name lamp"),
      aws("iot create-policy --policy-name lamps --policy-document", policyDocument(allow("*", "*"))),
    ]);
    await Promise.all([
      aws(`iot attach-policy --policy-name lamps --target ${certificateArn}`),
      aws(`iot attach-thing-principal --thing-name lamp --principal ${certificateArn}`),
    ]);
    const [delta, next, topic] = ["$aws/things/lamp/shadow/update/delta", "$aws/things/lamp/jobs/notify-next", "lamps/a b/ü"];
    const c = await (await connect(t, lamp())).subscribe(delta, next, topic);
    await Promise.all([
      aws(`iot-data update-thing-shadow ${raw} --thing-name lamp --payload {"state":{"desired":{"on":true}}} shadow.json`),
      aws(`iot-data publish ${raw} --qos 1 --retain --payload hello --topic`, topic),
      aws(`iot create-job --job-id reboot --targets ${arn("thing/lamp")} --document {"operation":"reboot"}`),
    ]);
    has(JSON.parse(read("shadow.json")), { version: 1 });
    has(await c.json(delta), { state: { on: true } });
    has(await c.next(topic), { text: "hello" });
    has((await c.json(next)).execution, { jobId: "reboot", jobDocument: { operation: "reboot" } });

    has((await aws("iot-jobs-data start-next-pending-job-execution --thing-name lamp --status-details step=1")).execution, { jobId: "reboot", status: "IN_PROGRESS" });
    const [{ execution }] = await Promise.all([
      aws("iot describe-job-execution --job-id reboot --thing-name lamp"),
      assert.rejects(aws("iot-data get-thing-shadow --thing-name lamp --shadow-name none none.json"), { stderr: /ResourceNotFoundException/ }),
      assert.rejects(aws("iot list-streams"), { stderr: /operation: .*ListStreams/ }),
    ]);
    has(execution, { status: "IN_PROGRESS", statusDetails: { detailsMap: { step: "1" } } });
  });
}

function restarted() {
  test("the keys, the authority and the first device are the same", async (t) => {
    is(generated, JSON.parse(read("generated.json")));
    await connect(t, firstDevice);
    has(await getShadow(firstDevice.thingName), { version: 3 });
  });

  test("the registry, the shadow and the job are still there", async (t) => {
    const c = await connect(t, lamp());
    has(await updateShadow("lamp", { state: { reported: { on: true } }, version: 1 }), { version: 2 });
    has((await c.accepted("$aws/things/lamp/jobs/$next/get", {})).execution, { jobId: "reboot", statusDetails: { step: "1" }, versionNumber: 2 });
    await clients(backendKey).jobs.updateJobExecution({ thingName: "lamp", jobId: "reboot", status: "SUCCEEDED" });
    await eventually(async () => has((await iot.describeJob({ jobId: "reboot" })).job, { status: "COMPLETED" }));

    const { principals } = await iot.listThingPrincipals({ thingName: "lamp" });
    await aws(`iot update-certificate --new-status REVOKED --certificate-id ${principals[0].split("/")[1]}`);
    await c.ended();
    await refused(connect(t, lamp()));
  });
}

describe(`a trial, ${process.argv[2]}`, { concurrency: true }, { first, restarted }[process.argv[2]]);
