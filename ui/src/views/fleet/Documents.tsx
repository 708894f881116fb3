import { useState } from "preact/hooks";
import { api, send, type Schema } from "../../api/client";
import { useApp } from "../../app/context";
import { Action } from "../../components/Action";
import { Card } from "../../components/Card";
import { AreaField, SelectField, TextField } from "../../components/fields";
import { Loaded } from "../../components/Loaded";
import { memberText } from "../../lib/json";
import { usePoll } from "../../lib/poll";
import type { Values } from "../../lib/values";
import { ago, JsonText } from "./parts";

interface Owner {
  vhost: string;
  device: string;
}

/** A Shown is a document whose body is indented text. */
type Shown = Omit<Schema["Document"], "body"> & { text: string };

const mainName = new Map([["", "(main)"]]);
const titleOf = (name: string) => (name ? `document “${name}”` : "the main document");

/** Documents shows one document of a device at a time. */
export function Documents(owner: Owner) {
  const editable = useApp().has("policymaker");
  const [wanted, setWanted] = useState("");
  const loaded = usePoll(async () => {
    const { names } = await api.get("/v1/documents", owner);
    const name = names.includes(wanted) ? wanted : names[0];
    if (name === undefined) return { names };
    const json = await (await send("get", "/v1/document", { ...owner, name })).text();
    return { names, shown: { ...JSON.parse(json), text: memberText(json, "body") } as Shown };
  }, [wanted]);
  const shown = loaded.data?.shown;
  return (
    <Card
      title="Documents"
      actions={
        editable && (
          <>
            <NewDocument owner={owner} onCreated={setWanted} />
            {shown && <EditDocument key={shown.name} owner={owner} shown={shown} />}
          </>
        )
      }
    >
      <Loaded from={loaded}>
        {({ names, shown }) =>
          shown ? (
            <div class="form">
              <SelectField
                key={shown.name}
                label="Document"
                name="document"
                hint={`Version ${shown.version}, written ${ago(shown.time)}`}
                options={names}
                texts={mainName}
                initial={shown.name}
                onSelect={setWanted}
              />
              <JsonText text={shown.text} />
            </div>
          ) : (
            <p class="empty">The device has no documents.</p>
          )
        }
      </Loaded>
    </Card>
  );
}

function NewDocument({ owner, onCreated }: { owner: Owner; onCreated(name: string): void }) {
  async function run(values: Values) {
    const name = values.text("name").trim();
    await send("put", "/v1/document", { ...owner, name, version: 0 }, values.objectText("body"));
    onCreated(name);
    return `Created ${titleOf(name)}.`;
  }
  return (
    <Action label="New document" title="New document" submit="Create" run={run}>
      <TextField label="Name" name="name" placeholder="The main document" />
      <AreaField label="Body" name="body" hint="A JSON object" initial="{}" />
    </Action>
  );
}

function EditDocument({ owner, shown }: { owner: Owner; shown: Shown }) {
  const { name } = shown;
  async function run(values: Values) {
    await send("put", "/v1/document", { ...owner, name, version: values.text("version") }, values.objectText("body"));
    return `Saved ${titleOf(name)}.`;
  }
  return (
    <Action label="Edit document" title={`Edit ${titleOf(name)}`} submit="Save" run={run}>
      <Editor shown={shown} />
    </Action>
  );
}

/** Editor keeps the version at which the dialog has opened, so that saving overwrites no later change. */
function Editor({ shown }: { shown: Shown }) {
  const [{ version, text }] = useState(shown);
  const hint =
    shown.version === version
      ? `Replaces version ${version}, unless the document changes meanwhile`
      : "The document has changed meanwhile. Copy your changes, and open this dialog again.";
  return (
    <>
      <input type="hidden" name="version" value={version} />
      <AreaField label="Body" name="body" hint={hint} initial={text} />
    </>
  );
}
