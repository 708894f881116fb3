import { findObjects } from "../../api/objects";
import { useApp, useNamed } from "../../app/context";
import { Card } from "../../components/Card";
import { DeleteObject } from "../../components/Consequences";
import { Facts, Pairs } from "../../components/Facts";
import { Heading } from "../../components/Heading";
import { Loaded } from "../../components/Loaded";
import { usePoll } from "../../lib/poll";
import { navigate } from "../../lib/route";
import { Question } from "./AccessCheck";
import { EditUser, State, Tags } from "./EditUser";
import { Permissions } from "./Permissions";

export function User() {
  const { has } = useApp();
  const { name } = useNamed();
  const details = usePoll(async () => {
    const [[user], permissions] = await Promise.all([
      findObjects({ kind: "User", name }),
      findObjects({ kind: "Permission", name }),
    ]);
    if (!user) throw new Error(`User “${name}” does not exist.`);
    return { user, permissions };
  }, []);
  return (
    <>
      <Heading title={name} note="User">
        {details.data && has("administrator") && (
          <>
            <EditUser user={details.data.user} />
            <DeleteObject
              object={details.data.user}
              noun="user"
              also="Removes the user’s permissions."
              onDeleted={() => navigate("users")}
            />
          </>
        )}
      </Heading>
      <Loaded from={details}>
        {({ user, permissions }) => (
          <>
            <Card title="Settings">
              <Facts
                of={{
                  "Display name": user.spec.displayName,
                  Description: user.spec.description,
                  State: <State user={user} />,
                  Tags: <Tags user={user} />,
                  Limits: <Pairs of={user.spec.limits} />,
                  "Client IDs": user.spec.clientIds?.join(", "),
                  Owner: user.owner,
                }}
              />
            </Card>
            <Permissions user={name} permissions={permissions} />
            {has("monitoring") && <Question user={name} />}
          </>
        )}
      </Loaded>
    </>
  );
}
