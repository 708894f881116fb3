import { createObject, listObjects, saveObject, type Stored } from "../../api/objects";
import { useApp } from "../../app/context";
import { Action } from "../../components/Action";
import { Card } from "../../components/Card";
import { useVhostColumn } from "../../components/columns";
import { DeleteObject, Owned } from "../../components/Consequences";
import { CheckField, JsonField, NameField, NumberField, VhostField } from "../../components/fields";
import { Heading } from "../../components/Heading";
import { List } from "../../components/List";
import { Code, Text } from "../../components/Text";
import type { Values } from "../../lib/values";
import { AssignedRoles, Patterns, RolesField, TopicRules } from "./rules";

type Role = Stored<"Role">;

export function Roles() {
  const editable = useApp().has("administrator");
  return (
    <>
      <Heading
        title="Roles"
        note="A role gives its rights to all users whose names match, and to the users it is assigned to."
      >
        {editable && <EditRole />}
      </Heading>
      <Card>
        <List<Role>
          label="Roles"
          load={(query) => listObjects("Role", query)}
          identify={(r) => [r.vhost, r.name]}
          empty="There are no roles."
          columns={[
            {
              title: "Name",
              sort: "name",
              cell: (r) => (
                <>
                  <Text value={r.name} />
                  {r.spec.displayName && (
                    <div class="muted">
                      <Text value={r.spec.displayName} />
                    </div>
                  )}
                </>
              ),
            },
            useVhostColumn(),
            { title: "Users", cell: (r) => <Code value={r.spec.users.join(", ")} /> },
            { title: "Queues and exchanges", secondary: true, cell: (r) => <Patterns {...r.spec} /> },
            { title: "Topic rules", secondary: true, cell: (r) => <TopicRules {...r.spec} /> },
            { title: "Assigned roles", secondary: true, cell: (r) => <AssignedRoles {...r.spec} /> },
            { title: "Priority", kind: "number", secondary: true, cell: (r) => r.spec.priority ?? 0 },
            editable && {
              title: "Actions",
              kind: "actions",
              cell: (r) => (
                <>
                  <EditRole role={r} />
                  <DeleteObject object={r} noun="role" look="quiet" also="Its rules no longer apply to its users." />
                </>
              ),
            },
          ]}
        />
      </Card>
    </>
  );
}

/** EditRole changes a role, or creates one. */
function EditRole({ role }: { role?: Role }) {
  async function run(values: Values) {
    const name = role?.name ?? values.name("name");
    await (role ? saveObject : createObject)(
      { kind: "Role", vhost: role?.vhost ?? values.text("vhost"), name },
      {
        ...role?.spec,
        users: values.array<string>("users") ?? [],
        priority: values.number("priority"),
        configure: values.name("configure"),
        write: values.name("write"),
        read: values.name("read"),
        topics: values.array("topics"),
        roles: values.array("roles"),
        noWildcards: values.flag("noWildcards") || undefined,
        displayName: values.name("displayName") || undefined,
        description: values.name("description") || undefined,
      },
    );
    return `Saved role “${name}”.`;
  }
  return (
    <Action
      label={role ? "Edit" : "New role"}
      title={role ? `Edit role “${role.name}”` : "New role"}
      submit="Save"
      look={role ? "quiet" : "primary"}
      run={run}
    >
      <Owned owner={role?.owner} />
      {!role && (
        <div class="row">
          <NameField label="Name" name="name" required />
          <VhostField />
        </div>
      )}
      <JsonField
        label="Users"
        name="users"
        initial={role?.spec.users}
        placeholder='["pump-*"]'
        hint="A JSON array of names, in which * stands for any text. A role that is only assigned, or granted by login sources, needs none."
      />
      <p class="muted">Regular expressions for the names of queues and exchanges. An empty one allows nothing.</p>
      <div class="row">
        <NameField label="Configure" name="configure" initial={role?.spec.configure} />
        <NameField label="Write" name="write" initial={role?.spec.write} />
        <NameField label="Read" name="read" initial={role?.spec.read} />
      </div>
      <JsonField
        label="Topic rules"
        name="topics"
        initial={role?.spec.topics}
        placeholder='[{"filter": "plant/%u/#", "publish": true, "subscribe": true}]'
        hint="The first rule that matches a topic decides. Add deny to forbid it."
      />
      <CheckField label="Deny subscriptions with wildcards" name="noWildcards" initial={role?.spec.noWildcards} />
      <NumberField label="Priority" name="priority" initial={role?.spec.priority ?? 0} />
      <RolesField roles={role?.spec.roles} />
      <div class="row">
        <NameField label="Display name" name="displayName" initial={role?.spec.displayName} />
        <NameField label="Description" name="description" initial={role?.spec.description} />
      </div>
    </Action>
  );
}
