import { listObjects, type Stored } from "../../api/objects";
import { useApp } from "../../app/context";
import { Card } from "../../components/Card";
import { Heading } from "../../components/Heading";
import { List } from "../../components/List";
import { None, Text } from "../../components/Text";
import { href } from "../../lib/route";
import { EditUser, State, Tags } from "./EditUser";

export function Users() {
  return (
    <>
      <Heading title="Users" note="Tags grant access to this page. Permissions grant access to messages.">
        {useApp().has("administrator") && <EditUser />}
      </Heading>
      <Card>
        <List<Stored<"User">>
          label="Users"
          load={(query) => listObjects("User", { ...query, vhost: undefined })}
          identify={(user) => user.name}
          empty="There are no users yet. Create an administrator first: it replaces guest."
          columns={[
            {
              title: "Name",
              sort: "name",
              cell: ({ name }) => (
                <a href={href("user", { name })}>
                  <Text value={name} />
                </a>
              ),
            },
            { title: "Tags", cell: (user) => <Tags user={user} /> },
            { title: "Owner", sort: "owner", secondary: true, cell: (user) => user.owner ?? <None /> },
            { title: "State", cell: (user) => <State user={user} /> },
          ]}
        />
      </Card>
    </>
  );
}
