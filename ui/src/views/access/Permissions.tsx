import { findObjects, saveObject, type Stored } from "../../api/objects";
import { useApp } from "../../app/context";
import { Action } from "../../components/Action";
import { Card } from "../../components/Card";
import { DeleteObject, Owned } from "../../components/Consequences";
import { JsonField, NameField, VhostField } from "../../components/fields";
import { Table } from "../../components/Table";
import type { Values } from "../../lib/values";
import { AssignedRoles, Patterns, RolesField, TopicRules } from "./rules";

type Permission = Stored<"Permission">;

export function Permissions({ user, permissions }: { user: string; permissions: Permission[] }) {
  const editable = useApp().has("administrator");
  return (
    <Card title="Permissions" actions={editable && <EditPermission user={user} />}>
      <Table
        label="Permissions"
        rows={permissions}
        identify={(p) => p.vhost}
        empty="The user has no permissions of its own."
        columns={[
          { title: "Virtual host", cell: (p) => p.vhost },
          {
            title: "Queues and exchanges",
            cell: (p) => (p.spec.noAccess ? <span class="muted">no access</span> : <Patterns {...p.spec} />),
          },
          { title: "Topic rules", secondary: true, cell: (p) => <TopicRules {...p.spec} /> },
          { title: "Assigned roles", secondary: true, cell: (p) => <AssignedRoles {...p.spec} /> },
          editable && {
            title: "Actions",
            kind: "actions",
            cell: (p) => (
              <>
                <EditPermission user={user} permission={p} />
                <DeleteObject
                  object={p}
                  noun="the permission of"
                  look="quiet"
                  also="The user loses this access to the virtual host."
                />
              </>
            ),
          },
        ]}
      />
    </Card>
  );
}

function EditPermission({ user, permission }: { user: string; permission?: Permission }) {
  const spec = permission?.spec ?? { configure: ".*", write: ".*", read: ".*" };
  async function run(values: Values) {
    const key = { kind: "Permission", vhost: permission?.vhost ?? values.text("vhost"), name: user } as const;
    if (!permission && (await findObjects(key)).length > 0)
      throw new Error("The user has a permission in this virtual host already. Edit that one.");
    await saveObject(key, {
      ...spec, // the broker drops noAccess when the permission allows something
      configure: values.name("configure"),
      write: values.name("write"),
      read: values.name("read"),
      topics: values.array("topics"),
      roles: values.array("roles"),
      topicPermissions: values.array("topicPermissions"),
    });
    return "Saved the permission.";
  }
  return (
    <Action
      label={permission ? "Edit" : "Add permission"}
      title={`Permission of “${user}”${permission ? ` in “${permission.vhost}”` : ""}`}
      submit="Save"
      look={permission && "quiet"}
      run={run}
    >
      <Owned owner={permission?.owner} />
      {!permission && <VhostField />}
      <p class="muted">Regular expressions for the names of queues and exchanges. An empty one allows nothing.</p>
      <div class="row">
        <NameField label="Configure" name="configure" initial={spec.configure} />
        <NameField label="Write" name="write" initial={spec.write} />
        <NameField label="Read" name="read" initial={spec.read} />
      </div>
      <JsonField
        label="MQTT topic rules"
        name="topics"
        initial={spec.topics}
        placeholder='[{"filter": "plant/#", "publish": true, "subscribe": true}]'
      />
      <JsonField
        label="AMQP topic permissions"
        name="topicPermissions"
        initial={spec.topicPermissions}
        placeholder='[{"exchange": "amq.topic", "write": "^plant", "read": ".*"}]'
      />
      <RolesField roles={spec.roles} />
    </Action>
  );
}
