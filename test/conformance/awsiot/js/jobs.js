// Jobs: the control API, and the devices' APIs over MQTT and HTTP. The sources are "Jobs notifications" and "Jobs device MQTT API" in
// AWS's developer guide. As on AWS, a job's executions and counts may follow its change with a delay.
import assert from "node:assert/strict";
import { promisify } from "node:util";
import { iotjobs } from "aws-iot-device-sdk-v2";
import { allow, arn, backendKey, clients, devicePort, https, iot, newDevice, newGroup, newThing } from "./lib/backend.js";
import { connect, connect311, firstClient, opened, rejection, secondSDK, serviceClient, watch } from "./lib/devices.js";
import { containing, date, eventually, exists, fails, has, Inbox, invalid, is, missing, paged, scenario, seconds, text, unique } from "./lib/scenario.js";

const { jobs } = clients(backendKey, { port: devicePort });
const jobDocument = { operation: "install", files: [{ name: "a", size: 1 }] };
const document = JSON.stringify(jobDocument);
const stamp = { timestamp: seconds };
const thingArn = (thing) => arn(`thing/${thing}`);
const wrongState = (request) => fails(request, 409, "InvalidStateTransitionException");

const queued = (jobId) => ({ jobId, queuedAt: seconds, lastUpdatedAt: seconds, executionNumber: 1, versionNumber: 1 });
const started = (jobId) => ({ ...queued(jobId), startedAt: seconds, versionNumber: 2 });

const describeJob = async (jobId) => (await iot.describeJob({ jobId })).job;
const describeExecution = async (jobId, thingName) => (await iot.describeJobExecution({ jobId, thingName })).execution;
const executionIs = (jobId, thingName, status) => eventually(async () => has(await describeExecution(jobId, thingName), { status }));

// Waits until a job has a status, and its executions have these counts and no others.
const jobIs = (jobId, status, counts) => eventually(async () => {
  const job = await describeJob(jobId);
  const actual = Object.entries(job.jobProcessDetails).filter(([, count]) => count > 0).map(([key, count]) => [key.replace(/^numberOf|Things$/g, ""), count]);
  assert.deepEqual([job.status, Object.fromEntries(actual)], [status, counts]);
  return job;
});

// Creates a job for some things, and waits for its executions.
async function newJob(things, properties) {
  const { jobId } = await iot.createJob({ jobId: unique("job"), targets: things.map(thingArn), document, ...properties });
  for (const thing of things) await executionIs(jobId, thing, text);
  return jobId;
}

async function withDevice(t) {
  const device = await newDevice();
  return { thing: device.thingName, prefix: `$aws/things/${device.thingName}/jobs`, c: await connect(t, device) };
}

// Each message is the next on its topic, so a notification too many fails a later step.
scenario("jobs: notify and notify-next follow the guide's example", async (t) => {
  const { thing, prefix, c } = await withDevice(t);
  await c.subscribe(`${prefix}/notify`, `${prefix}/notify-next`);
  const listed = async (expected) => is(await c.json(`${prefix}/notify`), { jobs: expected, ...stamp });
  const next = async (summary, status) => {
    const event = await c.json(`${prefix}/notify-next`);
    // The guide's examples have no thingName, and the second SDK's model has one.
    is({ ...event, execution: { thingName: thing, ...event.execution } }, { execution: { ...summary, thingName: thing, status, jobDocument }, ...stamp });
  };
  const update = (jobId, status) => c.accepted(`${prefix}/${jobId}/update`, { status });

  const [one, two, three] = ["z", "m", "a"].map(unique); // the order is by age, not by name
  await newJob([thing], { jobId: one });
  await listed({ QUEUED: [queued(one)] });
  await next(queued(one), "QUEUED");
  await newJob([thing], { jobId: two });
  await listed({ QUEUED: [queued(one), queued(two)] });
  await update(one, "IN_PROGRESS");
  await newJob([thing], { jobId: three });
  await listed({ IN_PROGRESS: [started(one)], QUEUED: [queued(two), queued(three)] });
  await update(one, "SUCCEEDED");
  await listed({ QUEUED: [queued(two), queued(three)] });
  await next(queued(two), "QUEUED");
  await update(three, "IN_PROGRESS");
  await next(started(three), "IN_PROGRESS");
  await update(two, "REJECTED");
  await listed({ IN_PROGRESS: [started(three)] });
  await iot.deleteJob({ jobId: three, force: true });
  await listed({});
  is(await c.json(`${prefix}/notify-next`), stamp);
});

scenario("jobs: notify lists at most ten executions", async (t) => {
  const { thing, prefix, c } = await withDevice(t);
  const ids = [];
  while (ids.length < 12) ids.push(await newJob([thing]));
  has(await c.accepted(`${prefix}/get`, {}), { queuedJobs: ids.map(queued) });
  await c.subscribe(`${prefix}/notify`);
  await c.accepted(`${prefix}/${ids[0]}/update`, { status: "FAILED" });
  const event = await c.messages.take("the list without the first job", (m) => !m.text.includes(ids[0]));
  has(JSON.parse(event.text), { jobs: { QUEUED: ids.slice(1, 11).map(queued) } });
});

scenario("jobs: a device's requests over MQTT, without a subscription", async (t) => {
  const { thing: thingName, prefix, c } = await withDevice(t);
  is(await c.accepted(`${prefix}/get`, { clientToken: "a" }), { inProgressJobs: [], queuedJobs: [], clientToken: "a", ...stamp });
  is(await c.accepted(`${prefix}/start-next`, {}), stamp);
  is(await c.accepted(`${prefix}/$next/get`, {}), stamp);

  const [jobId, later] = [await newJob([thingName]), await newJob([thingName])];
  is(await c.accepted(`${prefix}/$next/get`, {}), { execution: { ...queued(jobId), thingName, status: "QUEUED", jobDocument }, ...stamp });
  const execution = { ...started(jobId), thingName, status: "IN_PROGRESS", statusDetails: { step: "1" } };
  for (const step of ["1", "ignored"]) {
    is(await c.accepted(`${prefix}/start-next`, { statusDetails: { step }, clientToken: "b" }), { execution: { ...execution, jobDocument }, clientToken: "b", ...stamp });
  }
  is(await c.accepted(`${prefix}/${jobId}/get`, { includeJobDocument: false }), { execution, ...stamp });
  is(await c.accepted(`${prefix}/get`, ""), { inProgressJobs: [started(jobId)], queuedJobs: [queued(later)], ...stamp });

  const update = `${prefix}/${jobId}/update`;
  is(await c.accepted(update, { status: "IN_PROGRESS", statusDetails: { done: "50%" }, expectedVersion: 2, clientToken: "c" }), { clientToken: "c", ...stamp });
  // The guide writes expectedVersion as a string.
  is(await c.accepted(update, { status: "SUCCEEDED", expectedVersion: "3", includeJobExecutionState: true, includeJobDocument: true }), {
    executionState: { status: "SUCCEEDED", statusDetails: { done: "50%" }, versionNumber: 4 }, jobDocument, ...stamp,
  });
  has(await describeExecution(jobId, thingName), {
    jobId, thingArn: thingArn(thingName), status: "SUCCEEDED", statusDetails: { detailsMap: { done: "50%" } },
    queuedAt: date, startedAt: date, lastUpdatedAt: date, executionNumber: 1, versionNumber: 4,
  });
});

scenario("jobs: bad requests over MQTT are rejected", async (t) => {
  const { thing, prefix, c } = await withDevice(t);
  const [jobId, foreign] = [await newJob([thing]), await newJob([await newThing()])];
  const update = `${prefix}/${jobId}/update`;
  await c.accepted(update, { status: "IN_PROGRESS", statusDetails: { step: "1" } });
  const either = (...codes) => (code) => codes.includes(code);
  for (const [code, topic, request] of [
    ["InvalidJson", update, "{"],
    ["InvalidRequest", update, {}],
    ["InvalidRequest", update, { status: "ASLEEP" }],
    [either("InvalidRequest", "InvalidJson"), update, { status: "FAILED", statusDetails: { nested: {} } }],
    ...["QUEUED", "CANCELED", "TIMED_OUT", "REMOVED"].map((status) => [either("InvalidRequest", "InvalidStateTransition"), update, { status }]),
    ["ResourceNotFound", `${prefix}/nowhere/get`, {}],
    ["ResourceNotFound", `${prefix}/${foreign}/get`, {}],
    ["ResourceNotFound", `${prefix}/${foreign}/update`, { status: "FAILED" }],
    ["ResourceNotFound", `${prefix}/${jobId}/get`, { executionNumber: 2 }],
    ["InvalidTopic", `${prefix}/${jobId}/dance`, {}],
  ]) {
    has({ topic, request, ...(await c.rejected(topic, request)) }, { topic, request, code, message: text, ...stamp });
  }
  is(await c.rejected(update, { status: "FAILED", expectedVersion: 1, clientToken: "a" }), {
    code: "VersionMismatch", message: text, clientToken: "a", executionState: { status: "IN_PROGRESS", statusDetails: { step: "1" }, versionNumber: 2 }, ...stamp,
  });
  await c.accepted(update, { status: "FAILED" });
  // The guide's descriptions of both codes fit.
  has(await c.rejected(update, { status: "SUCCEEDED" }), { code: either("TerminalStateReached", "InvalidStateTransition") });
  has(await describeExecution(jobId, thing), { status: "FAILED", versionNumber: 3 });
});

scenario("jobs: responses go only to the requester, and only once", async (t) => {
  const { prefix, c } = await withDevice(t);
  await c.subscribe(`${prefix}/get/+`);
  const other = await watch(t, `${prefix}/get/+`);
  for (const clientToken of ["first", "second"]) has(await c.accepted(`${prefix}/get`, { clientToken }), { clientToken });
  has(await other.accepted(`${prefix}/get`, { clientToken: "marker" }), { clientToken: "marker" });
});

scenario("jobs: a device's requests over HTTP", async (t) => {
  const thingName = await newThing();
  has(await jobs.getPendingJobExecutions({ thingName }), { inProgressJobs: [], queuedJobs: [] });
  has(await jobs.startNextPendingJobExecution({ thingName }), { execution: undefined });
  const watcher = await watch(t, `$aws/things/${thingName}/jobs/notify-next`);
  const jobId = await newJob([thingName]);
  has((await watcher.json()).execution, { jobId });
  has(await jobs.getPendingJobExecutions({ thingName }), { inProgressJobs: [], queuedJobs: [queued(jobId)] });
  has((await jobs.describeJobExecution({ thingName, jobId: "$next", includeJobDocument: true })).execution, { ...queued(jobId), status: "QUEUED", jobDocument: document });
  const execution = { ...started(jobId), thingName, status: "IN_PROGRESS", statusDetails: { step: "1" } };
  has(await jobs.startNextPendingJobExecution({ thingName, statusDetails: { step: "1" } }), { execution: { ...execution, jobDocument: document } });
  has(await jobs.describeJobExecution({ thingName, jobId, includeJobDocument: false }), { execution });

  await missing(jobs.describeJobExecution({ thingName, jobId: "nowhere" }));
  await invalid(jobs.updateJobExecution({ thingName, jobId, status: "ASLEEP" }));
  await fails(jobs.updateJobExecution({ thingName, jobId, status: "FAILED", expectedVersion: 1 }), 409);
  has(await jobs.updateJobExecution({ thingName, jobId, status: "SUCCEEDED", expectedVersion: 2, includeJobExecutionState: true, includeJobDocument: true }), {
    executionState: { status: "SUCCEEDED", statusDetails: { step: "1" }, versionNumber: 3 }, jobDocument: document,
  });
  is(await watcher.json(), stamp);
  await wrongState(jobs.updateJobExecution({ thingName, jobId, status: "FAILED" }));
});

scenario("jobs: a device's requests over HTTP with its certificate", async () => {
  const [own, other] = [await newThing(), await newThing()];
  const jobId = await newJob([own, other]);
  const Action = ["GetPendingJobExecutions", "DescribeJobExecution", "UpdateJobExecution"].map((action) => `iotjobsdata:${action}`);
  const { cert, key } = await newDevice([{ ...allow("*", `thing/${own}`), Action }]);
  const send = (method, path, body) => https(method, path, JSON.stringify(body), { cert, key });
  has(JSON.parse((await send("GET", `/things/${own}/jobs`)).body), { queuedJobs: [queued(jobId)] });
  has(await send("GET", `/things/${own}/jobs/${jobId}`), { status: 200, body: containing('"thingName"') });
  has(await send("PUT", `/things/${own}/jobs/$next`, {}), { status: 403 });
  has(await send("POST", `/things/${other}/jobs/${jobId}`, { status: "SUCCEEDED" }), { status: 403 });
  has(await send("POST", `/things/${own}/jobs/${jobId}`, { status: "SUCCEEDED" }), { status: 200 });
  await jobIs(jobId, "IN_PROGRESS", { Succeeded: 1, Queued: 1 });
});

scenario("jobs: a snapshot job for things and a group completes", async () => {
  const [thingGroupName, jobId] = [await newGroup(), unique("job")];
  const [a, b, c, late] = [await newThing(), await newThing(), await newThing(), await newThing()];
  for (const thingName of [b, c]) await iot.addThingToThingGroup({ thingGroupName, thingName });
  const targets = [thingArn(a), thingArn(b), arn(`thinggroup/${thingGroupName}`)];
  const identity = { jobId, jobArn: arn(`job/${jobId}`), description: "firmware 2" };
  has(await iot.createJob({ jobId, targets, document, description: "firmware 2" }), identity);
  await exists(iot.createJob({ jobId, targets, document: "{}" }));
  has(await jobIs(jobId, "IN_PROGRESS", { Queued: 3 }), { ...identity, targets, targetSelection: "SNAPSHOT", createdAt: date, lastUpdatedAt: date, completedAt: undefined });
  has(await iot.getJobDocument({ jobId }), { document });
  await iot.addThingToThingGroup({ thingGroupName, thingName: late });

  const finish = (thingName, status) => jobs.updateJobExecution({ jobId, thingName, status });
  const executions = async (status) => (await paged((nextToken) => iot.listJobExecutionsForJob({ jobId, status, maxResults: 2, nextToken }), "executionSummaries", 2))
    .map((e) => [e.thingArn, e.jobExecutionSummary.status]).sort();
  const isListed = async (status) => (await paged((nextToken) => iot.listJobs({ status, maxResults: 10, nextToken }), "jobs", 10)).some((job) => job.jobId === jobId);
  await finish(a, "SUCCEEDED");
  await finish(b, "IN_PROGRESS");
  await jobIs(jobId, "IN_PROGRESS", { Succeeded: 1, InProgress: 1, Queued: 1 });
  assert.deepEqual(await executions(), [[thingArn(a), "SUCCEEDED"], [thingArn(b), "IN_PROGRESS"], [thingArn(c), "QUEUED"]]);
  assert.deepEqual(await executions("QUEUED"), [[thingArn(c), "QUEUED"]]);
  assert.deepEqual([await isListed("IN_PROGRESS"), await isListed("COMPLETED")], [true, false]);
  await wrongState(iot.deleteJob({ jobId }));

  await finish(b, "FAILED");
  await finish(c, "REJECTED");
  has(await jobIs(jobId, "COMPLETED", { Succeeded: 1, Failed: 1, Rejected: 1 }), { completedAt: date });
  assert.deepEqual([await isListed("IN_PROGRESS"), await isListed("COMPLETED")], [false, true]);
  await missing(describeExecution(jobId, late));
  const { executionSummaries } = await iot.listJobExecutionsForThing({ thingName: b });
  is(executionSummaries.map((e) => e.jobId), [jobId]);
  has(executionSummaries[0].jobExecutionSummary, { status: "FAILED", queuedAt: date, startedAt: date, lastUpdatedAt: date, executionNumber: 1 });

  await iot.deleteJob({ jobId });
  await eventually(() => missing(describeJob(jobId)));
  await missing(describeExecution(jobId, a));
  await newJob([a], { jobId });
  await jobIs(jobId, "IN_PROGRESS", { Queued: 1 });
});

scenario("jobs: a continuous job follows its group", async (t) => {
  const [thingGroupName, jobId, early] = [await newGroup(), unique("job"), await newThing()];
  await iot.addThingToThingGroup({ thingGroupName, thingName: early });
  await iot.createJob({ jobId, targets: [arn(`thinggroup/${thingGroupName}`)], document, targetSelection: "CONTINUOUS" });
  await executionIs(jobId, early, "QUEUED");
  await jobs.updateJobExecution({ jobId, thingName: early, status: "SUCCEEDED" });
  has(await jobIs(jobId, "IN_PROGRESS", { Succeeded: 1 }), { targetSelection: "CONTINUOUS" });

  const { thing: thingName, prefix, c } = await withDevice(t);
  await c.subscribe(`${prefix}/notify-next`);
  await iot.addThingToThingGroup({ thingGroupName, thingName });
  has((await c.json()).execution, { jobId, status: "QUEUED" });
  await iot.removeThingFromThingGroup({ thingGroupName, thingName });
  is(await c.json(), stamp);
  await jobIs(jobId, "IN_PROGRESS", { Succeeded: 1, Removed: 1 });
  await iot.addThingToThingGroup({ thingGroupName, thingName });
  has((await c.json()).execution, { jobId, status: "QUEUED", executionNumber: 2 });
});

scenario("jobs: a continuous job gets another target, description and timeout", async () => {
  const [a, b] = [await newThing(), await newThing()];
  const jobId = await newJob([a], { targetSelection: "CONTINUOUS" });
  has(await iot.associateTargetsWithJob({ jobId, targets: [thingArn(b)] }), { jobId, jobArn: arn(`job/${jobId}`) });
  const change = { description: "for both", timeoutConfig: { inProgressTimeoutInMinutes: 5 } };
  await iot.updateJob({ jobId, ...change });
  has(await jobIs(jobId, "IN_PROGRESS", { Queued: 2 }), { ...change, targets: [a, b].map(thingArn) });
  await invalid(iot.associateTargetsWithJob({ jobId: await newJob([a]), targets: [thingArn(b)] }));
});

scenario("jobs: a job reaches all things of a group and its children, whose results arrive at once", async () => {
  const [parentGroupName, jobId] = [await newGroup(), unique("job")];
  const groups = [parentGroupName, await newGroup({ parentGroupName })];
  const things = await Promise.all(Array.from({ length: 30 }, () => newThing()));
  await Promise.all(things.map((thingName, i) => iot.addThingToThingGroup({ thingGroupName: groups[i % 2], thingName })));
  await iot.createJob({ jobId, targets: [arn(`thinggroup/${parentGroupName}`)], document });
  await jobIs(jobId, "IN_PROGRESS", { Queued: 30 });
  await Promise.all(things.map((thingName) => jobs.updateJobExecution({ jobId, thingName, status: "SUCCEEDED" })));
  await jobIs(jobId, "COMPLETED", { Succeeded: 30 });
});

scenario("jobs: a document keeps its numbers exactly", async (t) => {
  const { thing, prefix, c } = await withDevice(t);
  await c.subscribe(`${prefix}/notify-next`);
  await newJob([thing], { document: '{"checksum":18446744073709551617}' });
  for (const message of [await c.next(), await c.request(`${prefix}/start-next`, {}, "accepted")]) is(message.text, containing(":18446744073709551617}"));
});

scenario("jobs: a cancellation spares running executions unless it is forced", async (t) => {
  const { thing: waiting, prefix, c } = await withDevice(t);
  const running = await newThing();
  await c.subscribe(`${prefix}/notify-next`);
  for (const force of [false, true]) {
    const jobId = await newJob([waiting, running]);
    has((await c.json()).execution, { jobId });
    await jobs.updateJobExecution({ jobId, thingName: running, status: "IN_PROGRESS" });
    has(await iot.cancelJob({ jobId, force, reasonCode: "BAD_BUILD", comment: "wrong file" }), { jobId, jobArn: arn(`job/${jobId}`) });
    is(await c.json(), stamp);
    const job = await jobIs(jobId, "CANCELED", force ? { Canceled: 2 } : { Canceled: 1, InProgress: 1 });
    has(job, { reasonCode: "BAD_BUILD", comment: "wrong file", forceCanceled: (forced) => Boolean(forced) === force });
    const finishing = jobs.updateJobExecution({ jobId, thingName: running, status: "SUCCEEDED" });
    await (force ? wrongState(finishing) : finishing);
  }
});

scenario("jobs: one execution is cancelled and deleted", async () => {
  const [thingName, other] = [await newThing(), await newThing()];
  const jobId = await newJob([thingName, other]);
  await jobs.startNextPendingJobExecution({ thingName });
  await wrongState(iot.cancelJobExecution({ jobId, thingName }));
  await wrongState(iot.deleteJobExecution({ jobId, thingName, executionNumber: 1 }));
  await fails(iot.cancelJobExecution({ jobId, thingName, force: true, expectedVersion: 1 }), 409, "VersionConflictException");
  await iot.cancelJobExecution({ jobId, thingName, force: true, expectedVersion: 2, statusDetails: { by: "operator" } });
  has(await describeExecution(jobId, thingName), { status: "CANCELED", forceCanceled: true, statusDetails: { detailsMap: { by: "operator" } } });
  await iot.deleteJobExecution({ jobId, thingName, executionNumber: 1 });
  await missing(describeExecution(jobId, thingName));
  has(await describeExecution(jobId, other), { status: "QUEUED" });
});

// The shortest timeout is a minute, so no scenario waits for one.
scenario("jobs: timeouts are accepted and counted down", async () => {
  const thingName = await newThing();
  const timeoutConfig = { inProgressTimeoutInMinutes: 60 };
  const jobId = await newJob([thingName], { timeoutConfig });
  has(await describeJob(jobId), { timeoutConfig });
  const minutesLeft = async () => Math.ceil((await jobs.describeJobExecution({ jobId, thingName })).execution.approximateSecondsBeforeTimedOut / 60);
  await jobs.startNextPendingJobExecution({ thingName });
  assert.equal(await minutesLeft(), 60);
  await jobs.updateJobExecution({ jobId, thingName, status: "IN_PROGRESS", stepTimeoutInMinutes: 5 });
  assert.equal(await minutesLeft(), 5);
});

scenario("jobs: bad jobs are refused", async () => {
  const job = { jobId: unique("job"), targets: [thingArn(await newThing())], document };
  await missing(iot.createJob({ ...job, targets: [thingArn("nowhere")] }));
  await missing(iot.createJob({ ...job, targets: [arn("thinggroup/nowhere")] }));
  for (const change of [{ targets: [] }, { targets: ["no ARN"] }, { document: undefined }, { document: "{" }, { jobId: "$next" }, { jobId: "a/b" }, { targetSelection: "SOME" }]) {
    await invalid(iot.createJob({ ...job, ...change }));
  }
  await missing(describeJob(job.jobId));
  await missing(iot.cancelJob({ jobId: job.jobId }));
});

scenario("jobs: the jobs client of the first SDK", async (t) => {
  const device = await newDevice();
  const thing = device.thingName;
  const ids = [await newJob([thing]), await newJob([thing])];
  const client = await firstClient(t, "jobs", device);
  const received = new Inbox();
  client.subscribeToJobs(thing, "install", (error, job) => received.put(error ?? job));
  client.startJobNotifications(thing);
  for (const [id, outcome] of [[ids[0], "succeeded"], [ids[1], "failed"]]) {
    const job = await received.take("a job", (j) => j.id === id);
    has(job, { operation: "install", document: jobDocument });
    await promisify(job.inProgress)({ step: "download" });
    await promisify(job[outcome])({ step: "done" });
  }
  await jobIs(ids[0], "COMPLETED", { Succeeded: 1 });
  await jobIs(ids[1], "COMPLETED", { Failed: 1 });
  has(await describeExecution(ids[1], thing), { statusDetails: { detailsMap: { step: "done" } }, versionNumber: 3 });
});

for (const [sdk, connectSecond] of Object.entries(secondSDK)) {
  scenario(`jobs: IotJobsClientv2 of ${sdk}`, async (t) => {
    const device = await newDevice();
    const { thingName } = device;
    const client = serviceClient(t, iotjobs.IotJobsClientv2, await connectSecond(t, device));
    const lists = await opened(t, client.createJobExecutionsChangedStream({ thingName }));
    const nexts = await opened(t, client.createNextJobExecutionChangedStream({ thingName }));
    has(await client.getPendingJobExecutions({ thingName }), { inProgressJobs: [], queuedJobs: [] });
    const jobId = await newJob([thingName]);
    has(await lists.take(), { jobs: { QUEUED: [queued(jobId)] } });
    has((await nexts.take()).execution, { jobId, status: "QUEUED", jobDocument });
    has((await client.startNextPendingJobExecution({ thingName, stepTimeoutInMinutes: 5 })).execution, { jobId, status: "IN_PROGRESS", jobDocument });
    has((await client.describeJobExecution({ thingName, jobId })).execution, { ...started(jobId), status: "IN_PROGRESS" });
    has(await rejection(client.updateJobExecution({ thingName, jobId, status: "SUCCEEDED", expectedVersion: 1 })), { code: "VersionMismatch" });
    await client.updateJobExecution({ thingName, jobId, status: "SUCCEEDED", expectedVersion: 2 });
    has(await lists.take(), { jobs: {} });
    is(await nexts.take(), stamp);
  });
}

// This client also puts thingName and jobId into its requests.
scenario("jobs: IotJobsClient of the second SDK", async (t) => {
  const device = await newDevice();
  const { thingName } = device;
  const jobId = await newJob([thingName]);
  const client = new iotjobs.IotJobsClient((await connect311(t, device)).client);
  const responses = new Inbox();
  const put = (error, response) => responses.put(error ?? response);
  await client.subscribeToStartNextPendingJobExecutionAccepted({ thingName }, 1, put);
  await client.subscribeToUpdateJobExecutionAccepted({ thingName, jobId: "+" }, 1, put);
  await client.publishStartNextPendingJobExecution({ thingName }, 1);
  has((await responses.take()).execution, { jobId, jobDocument });
  await client.publishUpdateJobExecution({ thingName, jobId, status: "SUCCEEDED", includeJobExecutionState: true }, 1);
  has((await responses.take()).executionState, { status: "SUCCEEDED", versionNumber: 3 });
});
