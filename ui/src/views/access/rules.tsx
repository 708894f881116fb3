// The rights in a permission or a role.

import type { Schema } from "../../api/client";
import { JsonField } from "../../components/fields";
import { Code, None } from "../../components/Text";

type Rights = Partial<Omit<Schema["PermissionSpec"], "topics"> & Schema["RoleSpec"]>;

export function Patterns({ configure, write, read }: Rights) {
  return (
    <ul class="pairs">
      {Object.entries({ configure, write, read }).map(([action, pattern]) => (
        <li key={action}>
          <span class="muted">{action}:</span> <Code value={pattern} />
        </li>
      ))}
    </ul>
  );
}

export function TopicRules({ topics = [], topicPermissions = [], noWildcards }: Rights) {
  if (topics.length + topicPermissions.length === 0 && !noWildcards) return <None />;
  return (
    <ul class="pairs">
      {noWildcards && <li class="muted">deny wildcard subscriptions</li>}
      {topics.map((rule) => (
        <li>
          <Code value={rule.filter} />{" "}
          <span class="muted">
            {rule.deny && "deny "}
            {[
              rule.publish && "publish",
              rule.subscribe && "subscribe",
              rule.receive && "receive",
              rule.unsubscribe && "unsubscribe",
              rule.match && `${rule.match} match`,
              rule.priority && `priority ${rule.priority}`,
            ]
              .filter(Boolean)
              .join(", ")}
          </span>
        </li>
      ))}
      {topicPermissions.map((rule) => (
        <li>
          <Code value={rule.exchange} /> <span class="muted">write</span> <Code value={rule.write} />{" "}
          <span class="muted">read</span> <Code value={rule.read} />
        </li>
      ))}
    </ul>
  );
}

export function AssignedRoles({ roles = [] }: Rights) {
  if (roles.length === 0) return <None />;
  return (
    <ul class="pairs">
      {roles.map(({ name, priority = 0 }) => (
        <li key={name}>
          <Code value={name} /> {priority !== 0 && <span class="muted">priority {priority}</span>}
        </li>
      ))}
    </ul>
  );
}

/** RolesField is the field "roles", for Values.array. */
export function RolesField({ roles }: Rights) {
  return (
    <JsonField label="Assigned roles" name="roles" initial={roles} placeholder='[{"name": "pumps", "priority": 1}]' />
  );
}
