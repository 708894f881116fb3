import { deleteObject, listObjects, saveObject, type Stored } from "../../api/objects";
import { useApp } from "../../app/context";
import { Action } from "../../components/Action";
import { Card } from "../../components/Card";
import { Owned } from "../../components/Consequences";
import { CheckField, NameField, NumberField } from "../../components/fields";
import { Heading } from "../../components/Heading";
import { List } from "../../components/List";
import { Notice } from "../../components/Notice";
import { None } from "../../components/Text";
import { duration } from "../../lib/format";
import type { Values } from "../../lib/values";

type Ban = Stored<"Ban">;

const minutesOfAYear = 525_600;

export function Bans() {
  const editable = useApp().has("administrator");
  return (
    <>
      <Heading title="Bans" note="A ban keeps clients out of all virtual hosts.">
        {editable && <NewBan />}
      </Heading>
      <Card>
        <List<Ban>
          label="Bans"
          load={(query) => listObjects("Ban", { ...query, vhost: undefined })}
          identify={(ban) => ban.name}
          empty="No client is banned."
          columns={[
            { title: "Target", sort: "name", cell: (ban) => ban.name },
            { title: "Reason", secondary: true, cell: (ban) => ban.spec.reason ?? <None /> },
            { title: "Made", secondary: true, cell: (ban) => (ban.spec.automatic ? "automatically" : "by hand") },
            {
              title: "Ends",
              cell: ({ spec }) =>
                spec.expires ? `in ${duration((Date.parse(spec.expires) - Date.now()) / 1000)}` : "never",
            },
            editable && { title: "Actions", kind: "actions", cell: (ban) => <Lift ban={ban} /> },
          ]}
        />
      </Card>
    </>
  );
}

function NewBan() {
  async function run(values: Values) {
    const minutes = values.number("minutes");
    const { name } = await saveObject(
      { kind: "Ban", name: "" },
      {
        clientID: values.name("clientID"),
        user: values.name("user"),
        network: values.text("network").trim(),
        reason: values.name("reason"),
        expires: minutes === undefined ? undefined : new Date(Date.now() + minutes * 60_000).toISOString(),
      },
      values.flag("discard"),
    );
    return `Banned “${name}”.`;
  }
  return (
    <Action label="New ban" title="New ban" submit="Ban" look="primary" run={run}>
      <Notice>
        Disconnects and refuses the clients that match all of client ID, user and network that you fill in. The broker’s
        own administrators can always use this page.
      </Notice>
      <div class="row">
        <NameField label="Client ID" name="clientID" />
        <NameField label="User" name="user" />
      </div>
      <NameField label="Network" name="network" hint="An address, or a network such as 192.0.2.0/24" />
      <NameField label="Reason" name="reason" />
      <NumberField label="Minutes" name="minutes" min={1} max={minutesOfAYear} placeholder="No end" />
      <CheckField label="Discard a longer ban of the same clients, and its reason" name="discard" />
    </Action>
  );
}

function Lift({ ban }: { ban: Ban }) {
  async function run() {
    await deleteObject(ban);
    return `Lifted ban “${ban.name}”.`;
  }
  return (
    <Action label="Lift" title={`Lift ban “${ban.name}”?`} look="quiet" run={run}>
      <Owned owner={ban.owner} />
      <p>Its clients can connect again at once.</p>
    </Action>
  );
}
