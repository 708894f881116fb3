import { useState } from "preact/hooks";
import { api } from "../../api/client";
import { Card } from "../../components/Card";
import { NameField, SelectField, TextField, VhostField } from "../../components/fields";
import { Form } from "../../components/Form";
import { Heading } from "../../components/Heading";
import { Notice } from "../../components/Notice";
import { Code, Text } from "../../components/Text";
import { sentence } from "../../lib/text";
import type { Values } from "../../lib/values";

const onTopics = ["publish", "subscribe", "receive", "unsubscribe"] as const;
const actions = [...onTopics, "configure", "write", "read"] as const;

export function AccessCheck() {
  return (
    <>
      <Heading title="Access check" note="Evaluates permissions, roles and topic policies without doing anything." />
      <Question />
    </>
  );
}

/** Question asks whether a user may do something, and shows the rules that decide. Without a user it asks for one. */
export function Question({ user }: { user?: string }) {
  const [topical, setTopical] = useState(true);
  async function ask(values: Values) {
    const {
      allowed,
      why,
      rules = [],
      topic,
      login,
      notes = [],
    } = await api.post("/v1/authorize", {
      user: user ?? values.name("user"),
      vhost: values.text("vhost"),
      action: values.choice("action", actions),
      target: values.name("target"),
      clientID: values.name("clientID") || undefined,
      exchange: values.name("exchange") || undefined,
      password: values.text("credential") || undefined,
      listener: values.text("listener") || undefined,
    });
    const lines = [...rules, ...notes];
    return (
      <Notice tone={allowed ? "good" : "warn"}>
        <p>
          <b>{allowed ? "Allowed." : "Refused."}</b> {why && <Text value={sentence(why)} />}
        </p>
        {login && (
          <p>
            <Text value={sentence(login)} />
          </p>
        )}
        {lines.length > 0 && (
          <ul>
            {lines.map((line) => (
              <li>
                <Text value={sentence(line)} />
              </li>
            ))}
          </ul>
        )}
        {topic && topic !== values.name("target") && (
          <p>
            The topic becomes <Code value={topic} />.
          </p>
        )}
      </Notice>
    );
  }
  return (
    <Card title={`May ${user === undefined ? "a" : "this"} user do that, and why?`}>
      <Form submit="Check" onSubmit={ask} inline>
        {user === undefined && <NameField label="User" name="user" placeholder="(anonymous)" />}
        <VhostField />
        <SelectField
          label="Action"
          name="action"
          options={actions}
          onSelect={(action) => setTopical(onTopics.some((a) => a === action))}
        />
        <NameField label={topical ? "Topic or key" : "Queue or exchange"} name="target" required />
        {topical && <NameField label="MQTT client ID" name="clientID" placeholder="Optional" />}
        {topical && <NameField label="AMQP exchange" name="exchange" placeholder="Optional" />}
        {user === undefined && (
          <>
            <TextField
              label="Password or token"
              name="credential"
              type="password"
              autocomplete="new-password"
              placeholder="Optional"
            />
            <TextField label="Listener" name="listener" placeholder="The first" />
          </>
        )}
      </Form>
    </Card>
  );
}
