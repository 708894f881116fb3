import { useLayoutEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import { clock, compact, day, measure, moment } from "../lib/format";

export interface Series {
  label: string;
  values: number[];
}

interface Props {
  /** Seconds since 1970. */
  times: number[];
  /** The labels must not change. */
  series: Series[];
  format(value: number): string;
  /** The values are stored measurements: they may be negative or far from zero, and span days. It must not change. */
  stored?: boolean;
}

const height = 176;
const secondsOfADay = 86_400;

/** Chart draws lines over time. Its legend has the values under the pointer, or else the latest. */
export function Chart({ times, series, format, stored = false }: Props) {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(null);
  const [pointed, setPointed] = useState<number>();

  useLayoutEffect(() => {
    const element = box.current!;
    const chart = (plot.current = new uPlot(
      optionsOf(element, series, stored, setPointed),
      [[], ...series.map(() => [])],
      element,
    ));
    const size = new ResizeObserver(() => chart.setSize({ width: element.clientWidth, height }));
    const theme = new MutationObserver(() => chart.redraw());
    const listeners = new AbortController();
    size.observe(element);
    theme.observe(document.documentElement, { attributeFilter: ["data-theme"] });
    matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => chart.redraw(), {
      signal: listeners.signal,
    });
    return () => {
      size.disconnect();
      theme.disconnect();
      listeners.abort();
      chart.destroy();
    };
  }, []);
  useLayoutEffect(() => plot.current?.setData([times, ...series.map((s) => s.values)]), [times, series]);

  const index = pointed ?? times.length - 1;
  return (
    <figure class="chart">
      <div class="plot" ref={box} aria-hidden="true" />
      {times.length < 2 && !stored && <p class="empty">Collecting samples…</p>}
      <figcaption>
        {series.map(({ label, values }, i) => (
          <span key={label}>
            <i class={`series-${i}`} /> {label} <b>{format(values[index] ?? 0)}</b>
          </span>
        ))}
        {pointed !== undefined && <span>{(stored ? moment : clock)((times[pointed] ?? 0) * 1000)}</span>}
      </figcaption>
    </figure>
  );
}

function optionsOf(
  element: HTMLElement,
  series: Series[],
  stored: boolean,
  onPoint: (index?: number) => void,
): uPlot.Options {
  // A canvas cannot use CSS variables, so the colours are read from elements at each drawing.
  const style = getComputedStyle(element);
  const colorOf = (i: number) => getComputedStyle(element.parentElement!.querySelector(`.series-${i}`)!).color;
  const axis = { stroke: () => style.color, font: `11px ${style.fontFamily}`, ticks: { show: false } };
  return {
    width: element.clientWidth,
    height,
    padding: [8, 24, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false }, points: { show: false } },
    scales: stored ? {} : { y: { range: (_, __, max) => [0, Math.max(max * 1.1, 4)] } },
    axes: [
      {
        ...axis,
        size: 26,
        space: 80,
        ...(!stored && { incrs: [5, 10, 15, 30, 60, 120, 300, 600, 900, 1800] }),
        grid: { show: false },
        values: (_, ticks, __, ___, step) => ticks.map((t) => (step < secondsOfADay ? clock : day)(t * 1000)),
      },
      {
        ...axis,
        size: stored ? 60 : 44,
        grid: { stroke: () => style.borderTopColor, width: 1 },
        values: (_, ticks) => ticks.map(stored ? measure : compact),
      },
    ],
    series: [
      {},
      ...series.map((_, i) => ({
        stroke: () => colorOf(i),
        fill: i === 0 && !stored ? () => colorOf(i).replace("rgb(", "rgba(").replace(")", ", 0.08)") : undefined,
        width: 1.75,
        points: stored ? { fill: () => colorOf(i) } : { show: false },
      })),
    ],
    hooks: { setCursor: [(chart) => onPoint(chart.cursor.idx ?? undefined)] },
  };
}
