import { api, type Schema } from "../../api/client";
import { useApp, useDefaultVhost } from "../../app/context";
import { Card } from "../../components/Card";
import { Pairs } from "../../components/Facts";
import { Heading } from "../../components/Heading";
import { DeviceLink } from "../../components/links";
import { Search } from "../../components/List";
import { None } from "../../components/Text";
import { age } from "../../lib/format";
import { Pages } from "./Pages";
import { Groups, InVhost, Status } from "./parts";

export function Devices() {
  const { parameters } = useApp();
  const selected = useDefaultVhost();
  const vhost = parameters.get("vhost") ?? selected;
  const prefix = parameters.get("search") ?? "";
  const group = parameters.get("group") ?? undefined;
  return (
    <>
      <Heading title="Devices" note={<InVhost noun={group ? `Group “${group}”` : "The registry"} vhost={vhost} />} />
      <Card>
        <Pages<Schema["Device"]>
          label="Devices"
          load={(page) => api.get("/v1/devices", { vhost, prefix, group, ...page })}
          inputs={[vhost, prefix, group]}
          identify={(d) => d.name}
          empty={
            prefix ? "No name begins with this text." : "There are no devices. Add one with “turnstone devices add”."
          }
          columns={[
            { title: "Name", cell: (d) => <DeviceLink vhost={vhost} name={d.name} /> },
            { title: "State", cell: (d) => <Status of={d.state} /> },
            { title: "Connected for", secondary: true, cell: (d) => (d.since ? age(d.since) : <None />) },
            { title: "Groups", secondary: true, cell: (d) => <Groups vhost={vhost} names={d.groups} /> },
            { title: "Attributes", secondary: true, cell: (d) => <Pairs of={d.attributes} /> },
          ]}
        >
          <Search label="Beginning of a name" value={prefix} />
        </Pages>
      </Card>
    </>
  );
}
