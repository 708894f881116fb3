// The specs here have ******** for their secrets. Sent back, it keeps the stored ones.

import type { Schema } from "../../api/client";
import { createObject, saveObject } from "../../api/objects";
import { useApp } from "../../app/context";
import { Action } from "../../components/Action";
import { DiscardField, Owned } from "../../components/Consequences";
import { JsonField, NameField, TextField, VhostField } from "../../components/fields";
import type { Values } from "../../lib/values";

type Link = Schema["Link"];
type Spec = Schema["LinkSpec"];
type Side = "source" | "target";

function without(fields: object, ...names: string[]): object {
  return Object.fromEntries(Object.entries(fields).filter(([name]) => !names.includes(name)));
}

/** settingsOf returns the part of a spec that has no fields in the form. */
function settingsOf(spec: Spec): object {
  const others = (end: Schema["LinkEnd"] = {}) => {
    const rest = without(end, "urls", "username", "password", "queue");
    return Object.keys(rest).length > 0 ? rest : undefined;
  };
  return { ...without(spec, "user", "source", "target"), source: others(spec.source), target: others(spec.target) };
}

function endOf(values: Values, side: Side, settings: Schema["LinkEnd"] = {}): Schema["LinkEnd"] {
  const urls = values.text(`${side}-urls`).split(/\s+/).filter(Boolean);
  return {
    urls,
    username: values.name(`${side}-username`),
    password: values.text(`${side}-password`),
    queue: values.name(`${side}-queue`),
    ...settings,
  };
}

function EndFields({ side, label, end }: { side: Side; label: string; end?: Schema["LinkEnd"] }) {
  return (
    <>
      <div class="row">
        <TextField
          label={`${label} URLs`}
          name={`${side}-urls`}
          initial={end?.urls?.join(" ")}
          placeholder="Empty for this broker"
        />
        <NameField label={`${label} queue`} name={`${side}-queue`} initial={end?.queue} />
      </div>
      <div class="row">
        <NameField label={`${label} user name`} name={`${side}-username`} initial={end?.username} />
        <TextField
          label={`${label} password`}
          name={`${side}-password`}
          type="password"
          autocomplete="new-password"
          initial={end?.password}
        />
      </div>
    </>
  );
}

/** EditLink changes a link, or creates one. */
export function EditLink({ link }: { link?: Link }) {
  const { user } = useApp();
  async function run(values: Values) {
    const name = link?.name ?? values.name("name");
    const settings: Partial<Spec> = values.object("settings") ?? {};
    await (link ? saveObject : createObject)(
      { kind: "Link", vhost: link?.vhost ?? values.text("vhost"), name },
      {
        ...settings,
        user: values.name("user"),
        source: endOf(values, "source", settings.source),
        target: endOf(values, "target", settings.target),
      },
      values.flag("discard"),
    );
    return `Saved link “${name}”.`;
  }
  return (
    <Action
      label={link ? "Edit" : "New link"}
      title={link ? `Edit link “${link.name}”` : "New link"}
      submit="Save"
      look={link ? undefined : "primary"}
      run={run}
    >
      <Owned owner={link?.owner} />
      {!link && (
        <div class="row">
          <NameField label="Name" name="name" required />
          <VhostField />
        </div>
      )}
      <NameField
        label="Acts as"
        name="user"
        initial={link?.spec.user ?? user}
        required
        hint="The user whose permissions the link has in this broker."
      />
      <EndFields side="source" label="Source" end={link?.spec.source} />
      <EndFields side="target" label="Target" end={link?.spec.target} />
      <JsonField
        label="Settings"
        name="settings"
        initial={link && settingsOf(link.spec)}
        placeholder='{"topics": [{"filter": "plant/#"}]}'
        hint="JSON with other fields of the spec, such as mode, topics, source.exchange and target.tls."
      />
      {link && <DiscardField />}
    </Action>
  );
}

/** PauseLink pauses a link, or resumes it. */
export function PauseLink({ link: { vhost, name, owner, spec } }: { link: Link }) {
  const label = spec.paused ? "Resume" : "Pause";
  async function run() {
    await saveObject({ kind: "Link", vhost, name }, { ...spec, paused: !spec.paused });
    return `${label}d link “${name}”.`;
  }
  return (
    <Action label={label} title={`${label} link “${name}”?`} run={run}>
      <Owned owner={owner} />
      <p>{spec.paused ? "The link moves messages again." : "Messages wait at the source until you resume the link."}</p>
    </Action>
  );
}
