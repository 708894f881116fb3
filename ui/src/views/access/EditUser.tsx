import { createObject, saveObject, type Stored } from "../../api/objects";
import { tags, type Tag } from "../../app/context";
import { Action } from "../../components/Action";
import { Badge, Flags } from "../../components/Badge";
import { Owned } from "../../components/Consequences";
import { CheckField, JsonField, NameField, TextField } from "../../components/fields";
import { navigate } from "../../lib/route";
import type { Values } from "../../lib/values";

const meanings: Record<Tag, string> = {
  management: "sees its own virtual hosts",
  policymaker: "also changes their policies",
  monitoring: "sees the whole broker",
  administrator: "changes everything",
};

export function Tags({ user }: { user: Stored<"User"> }) {
  return <Flags of={Object.fromEntries((user.spec.tags ?? []).map((tag) => [tag, true]))} />;
}

export function State({ user }: { user: Stored<"User"> }) {
  return user.spec.disabled ? <Badge tone="warn">disabled</Badge> : <span class="muted">enabled</span>;
}

/** EditUser changes a user, or creates one. */
export function EditUser({ user }: { user?: Stored<"User"> }) {
  async function run(values: Values) {
    const name = user?.name ?? values.name("name");
    const password = values.text("password");
    const otherTags = user?.spec.tags?.filter((tag) => !tags.includes(tag as Tag)) ?? [];
    const spec = {
      ...user?.spec,
      ...(password && { password, noPassword: undefined }),
      tags: [...tags.filter((tag) => values.flag(tag)), ...otherTags],
      limits: values.object("limits"),
      disabled: values.flag("disabled") || undefined,
      displayName: values.name("displayName") || undefined,
      description: values.name("description") || undefined,
    };
    await (user ? saveObject : createObject)({ kind: "User", name }, spec);
    navigate("user", { name });
    return `Saved user “${name}”.`;
  }
  return (
    <Action
      label={user ? "Edit" : "New user"}
      title={user ? `Edit user “${user.name}”` : "New user"}
      submit="Save"
      look={user ? undefined : "primary"}
      run={run}
    >
      <Owned owner={user?.owner} />
      {!user && <NameField label="Name" name="name" required />}
      <TextField
        label="Password"
        name="password"
        type="password"
        autocomplete="new-password"
        hint={user ? "Leave it empty to keep the password." : "Without one, the user needs a client certificate."}
      />
      <fieldset>
        <legend>Tags</legend>
        {tags.map((tag) => (
          <CheckField
            key={tag}
            label={`${tag}: ${meanings[tag]}`}
            name={tag}
            initial={user?.spec.tags?.includes(tag)}
          />
        ))}
      </fieldset>
      <JsonField label="Limits" name="limits" initial={user?.spec.limits} placeholder='{"maxConnections": 10}' />
      <div class="row">
        <NameField label="Display name" name="displayName" initial={user?.spec.displayName} />
        <NameField label="Description" name="description" initial={user?.spec.description} />
      </div>
      <CheckField
        label="Disabled: cannot log in, and loses its connections"
        name="disabled"
        initial={user?.spec.disabled}
      />
    </Action>
  );
}
