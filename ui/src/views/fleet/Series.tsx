import { useState } from "preact/hooks";
import { api, type Schema } from "../../api/client";
import { useApp, useNamed } from "../../app/context";
import { Action } from "../../components/Action";
import { Card } from "../../components/Card";
import { Chart } from "../../components/Chart";
import { Pairs, Stats } from "../../components/Facts";
import { Heading } from "../../components/Heading";
import { Loaded } from "../../components/Loaded";
import { bytes, count, duration, measure, moment, plural } from "../../lib/format";
import { usePoll } from "../../lib/poll";
import { navigate } from "../../lib/route";
import { Pages } from "./Pages";
import { ago, InVhost, PointValue } from "./parts";

interface Key {
  vhost: string;
  name: string;
}

export function Series() {
  const editable = useApp().has("policymaker");
  const { vhost, name } = useNamed();
  const series = usePoll(() => api.get("/v1/series", { vhost, name }), []);
  return (
    <>
      <Heading title={name} note={<InVhost noun="Series" vhost={vhost} />}>
        {editable && series.data && <DeleteSeries vhost={vhost} name={name} points={series.data.points} />}
      </Heading>
      <Loaded from={series}>
        {(s) => (
          <>
            <Stats
              of={{
                Points: count(s.points),
                Size: bytes(s.bytes),
                Oldest: s.oldest ? ago(s.oldest) : "none",
                "Kept for": duration(s.retention.maxAgeSeconds!),
              }}
            />
            <Course vhost={vhost} name={name} />
            <Card title="Points">
              <Pages<Schema["Point"]>
                label="Points"
                load={(page) => api.get("/v1/series/points", { vhost, name, ...page })}
                identify={(p) => p.id!}
                empty="The series has no points."
                columns={[
                  { title: "Time", cell: (p) => moment(p.time!) },
                  { title: "Value", cell: (p) => <PointValue of={p} /> },
                  { title: "Attributes", secondary: true, cell: (p) => <Pairs of={p.attributes} /> },
                ]}
              />
            </Card>
          </>
        )}
      </Loaded>
    </>
  );
}

/** The hours of each range that the chart can show. */
const ranges = { "Last hour": 1, "Last day": 24, "Last week": 168, "Last 30 days": 720, "Last year": 8760 };
const intervalsOfAChart = 360;

/** Course charts the numbers of a series, by interval. */
function Course({ vhost, name }: Key) {
  const [hours, setHours] = useState(ranges["Last day"]);
  const course = usePoll(async () => {
    const from = new Date(Date.now() - hours * 3_600_000).toISOString();
    const seconds = (hours * 3600) / intervalsOfAChart;
    const { intervals } = await api.get("/v1/series/intervals", { vhost, name, from, seconds });
    return intervals.filter((i) => i.numbers > 0);
  }, [hours]);
  return (
    <Card title="Values">
      <div class="toolbar">
        <select aria-label="Range" value={hours} onChange={(event) => setHours(Number(event.currentTarget.value))}>
          {Object.entries(ranges).map(([text, value]) => (
            <option key={value} value={value}>
              {text}
            </option>
          ))}
        </select>
      </div>
      <Loaded from={course}>
        {(all) =>
          all.length === 0 ? (
            <p class="empty">No value in this range is a number.</p>
          ) : (
            <Chart
              stored
              times={all.map((i) => Date.parse(i.start) / 1000)}
              series={[
                { label: "Average", values: all.map((i) => i.avg) },
                { label: "Lowest", values: all.map((i) => i.min) },
                { label: "Highest", values: all.map((i) => i.max) },
              ]}
              format={measure}
            />
          )
        }
      </Loaded>
    </Card>
  );
}

function DeleteSeries({ vhost, name, points }: Key & { points: number }) {
  async function run() {
    await api.delete("/v1/series", { vhost, name });
    navigate("history");
    return `Deleted series “${name}”.`;
  }
  return (
    <Action label="Delete" title={`Delete series “${name}”?`} danger run={run}>
      <p>Removes {plural(points, "point")} and the retention. A new point begins the series again.</p>
    </Action>
  );
}
