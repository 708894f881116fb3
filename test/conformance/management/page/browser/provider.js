import assert from "node:assert/strict";
import { scenario, Tab } from "./tab.js";

scenario("a login at an identity provider returns to its view", async () => {
  const tab = await Tab.open(process.env.PROXY, "?code=foreign&state=foreign");
  await tab.see("This tab has not begun that login");
  await tab.page.goto(`${process.env.PROXY}#/login-sources`);
  await tab.button("Log in with company").click();
  await tab.see("token", tab.row("company"));
  assert.equal(tab.page.url(), `${process.env.PROXY}#/login-sources`);
  await tab.page.close();
});
