import assert from "node:assert/strict";
import { call } from "./broker.js";
import { eventually, scenario } from "./tab.js";

const numbers = '{"far":1e999,"gain":0.10000000000000000001,"serial":18446744073709551617}';

/** textOf returns an answer without parsing it, which would round its numbers. */
async function textOf(path, query) {
  const headers = { Authorization: `Basic ${btoa("admin:secret")}` };
  return (await fetch(`${process.env.BROKER}v1/${path}?${new URLSearchParams(query)}`, { headers })).text();
}

scenario("devices: pages and the search", async (tab) => {
  await Promise.all(Array.from({ length: 60 }, (_, i) => call("device", { name: `meter-${100 + i}` }, {})));
  await tab.go("devices");
  await tab.fill({ "Beginning of a name": "meter" });
  await tab.page.waitForURL(/search=meter/);
  await tab.row("meter-149").getByText("disconnected").waitFor();
  await tab.button("Next page").click();
  await tab.row("meter-159").waitFor();
  assert.equal(await tab.row("meter-").count(), 10);
  await tab.fill({ "Beginning of a name": "meter-10" });
  await tab.row("meter-100").waitFor();
  assert.equal(await tab.row("meter-").count(), 10);
});

scenario("a device: deactivate a credential, and edit a document", async (tab) => {
  const spec = { attributes: { "<i>site": "<b>north\u202e" }, credential: { from: "token" } };
  const { credential } = await call("device", { name: "pump-1" }, spec);
  await tab.go("device", { vhost: "/", name: "pump-1" });
  await tab.see('"<b>north\\u{202E}"');
  await tab.act("Deactivate");
  assert.equal((await call("credential", { credential: credential.id })).status, "inactive");
  await tab.button("Activate").waitFor();

  const main = { device: "pump-1" };
  await tab.act("New document", { Body: `{"body": [[], {}, "<b>,:}\\""], "n": ${numbers}}` });
  await tab.see('"serial": 18446744073709551617');
  await tab.see('"<b>,:}\\""');
  await tab.act("Edit document");
  assert.match(await textOf("document", main), /"version":2,/);
  assert.ok((await textOf("document", main)).includes(numbers));

  await tab.see("Version 2");
  await tab.begin("Edit document", { Body: '{"mine": true}' });
  await call("document", main, { theirs: true });
  for (let attempt = 0; attempt < 2; attempt++) {
    await tab.submit();
    await tab.see("The version is 3, not 2", tab.dialog);
    await tab.see("The document has changed meanwhile", tab.dialog);
  }
  assert.equal(await tab.dialog.getByLabel("Body").inputValue(), '{"mine": true}');
  await tab.dismiss();

  await tab.act("New document", { Name: "limits", Body: '{"max": 7}' });
  await tab.see('"max": 7');
  await tab.fill({ Document: [""] });
  await tab.see('"theirs": true');
});

scenario("a job: create, cancel and delete", async (tab) => {
  for (const name of ["valve-1", "valve-2"]) await call("device", { name }, {});
  await tab.go("jobs");
  await tab.act("New job", { Name: "update", Description: "<b>2.1", Devices: "valve-1 valve-2", Document: numbers });
  await tab.see('"gain": 0.10000000000000000001');
  await tab.see("<b>2.1");
  await tab.row("valve-2").getByText("queued").waitFor();
  assert.ok((await textOf("job", { name: "update" })).includes(numbers));
  await tab.row("valve-2").getByRole("link").click();
  await tab.row("update").getByRole("link").click();
  await tab.act("Cancel job", { Comment: "<i>wrong image" });
  await eventually(async () => (await call("job", { name: "update" })).counts.canceled === 2);
  await tab.see("<i>wrong image");
  await tab.fill({ "Status of executions": ["queued"] });
  await tab.see("No execution has this status.");
  await tab.act("Delete");
  await eventually(async () => (await call("job", { name: "update" })) === undefined);
});

scenario("a series: list, chart and delete", async (tab) => {
  const name = "shed/<b>celsius";
  const hoursAgo = (hours) => new Date(Date.now() - hours * 3_600_000).toISOString();
  const points = [
    { time: hoursAgo(3), value: "4" },
    { time: hoursAgo(2), value: "-7.25" },
    { time: hoursAgo(2), value: "-1.25", attributes: { sensor: "<i>north" } },
    { value: "<b>offline" },
  ];
  await call("series/points", { name }, { points });
  await tab.go("history");
  await tab.row(name).getByText("<b>offline").waitFor();
  await tab.row(name).getByRole("link").click();
  await tab.see("Average -4.25");
  await tab.see("Lowest -7.25");
  await tab.see("<i>north");
  await tab.fill({ Range: ["1"] });
  await tab.see("No value in this range is a number.");
  await tab.act("Delete");
  await eventually(async () => (await call("series", { name })) === undefined);
});
