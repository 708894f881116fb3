// Trying a rule on a sample message, which stores and sends nothing.

import { api, type Schema } from "../../api/client";
import { AreaField, NameField } from "../../components/fields";
import { Notice } from "../../components/Notice";
import { Code, Text } from "../../components/Text";
import { sentence } from "../../lib/text";
import type { Values } from "../../lib/values";

export function SampleFields() {
  return (
    <>
      <div class="row">
        <NameField label="Sample topic" name="sample-topic" placeholder="One that FROM matches" />
        <NameField label="Sample client ID" name="sample-client" initial="sample" />
        <NameField label="Sample user" name="sample-user" />
      </div>
      <AreaField label="Sample payload" name="sample-payload" placeholder='{"temp": 31}' />
    </>
  );
}

/** trySample returns the outcome for the values of SampleFields. */
export async function trySample(name: string, spec: Schema["RuleSpec"], values: Values) {
  const sample = {
    topic: values.name("sample-topic"),
    clientId: values.name("sample-client"),
    user: values.name("sample-user"),
    payload: values.text("sample-payload"),
  };
  return <Outcome of={await api.post("/v1/rule/test", { name, spec, sample })} />;
}

function Outcome({
  of: { topic, matched, selected, result = "", error, warning, effects },
}: {
  of: Schema["RuleOutcome"];
}) {
  const fails = error !== undefined || effects.some((effect) => effect.error);
  return (
    <Notice tone={fails ? "bad" : selected ? "good" : "warn"}>
      <p>
        {!matched ? (
          <>
            FROM does not match <Code value={topic} />.
          </>
        ) : error ? (
          <Text value={sentence(error)} />
        ) : selected ? (
          <>
            <b>Selected.</b> The result is <Code value={result} />
          </>
        ) : (
          "The sample does not pass WHERE."
        )}
      </p>
      {warning && (
        <p>
          <Text value={`Warning: ${warning}`} />
        </p>
      )}
      {effects.length > 0 && (
        <ul>
          {effects.map((effect) => (
            <li>
              <Text value={effect.name} />
              {effect.error ? (
                <Text value={` fails: ${effect.error}`} />
              ) : (
                <>
                  {" "}
                  sends <Code value={effect.payload ?? ""} /> to <Code value={effect.target ?? ""} />
                </>
              )}
            </li>
          ))}
        </ul>
      )}
    </Notice>
  );
}
