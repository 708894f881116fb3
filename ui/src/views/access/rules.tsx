// The rights in a permission or a role.

import type { Schema } from "../../api/client";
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

export function TopicRules({ topics = [], topicPermissions = [] }: Rights) {
  if (topics.length + topicPermissions.length === 0) return <None />;
  return (
    <ul class="pairs">
      {topics.map((rule) => (
        <li>
          <Code value={rule.filter} />{" "}
          <span class="muted">
            {rule.deny && "deny "}
            {[rule.publish && "publish", rule.subscribe && "subscribe"].filter(Boolean).join(", ")}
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
