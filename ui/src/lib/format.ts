const whole = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const tenths = new Intl.NumberFormat("en", { maximumFractionDigits: 1 });
const short = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });

export const count = (n: number) => whole.format(n);
export const compact = (n: number) => short.format(n);
export const rate = (n: number) => `${(n < 100 ? tenths : whole).format(n)}/s`;
export const plural = (n: number, noun: string) => `${count(n)} ${noun}${n === 1 ? "" : "s"}`;
export const clock = (time: string | number) => new Date(time).toLocaleTimeString("en-GB");
export const day = (time: string | number) => new Date(time).toLocaleDateString("en-GB", { dateStyle: "medium" });
export const moment = (time: string | number) => `${day(time)} ${clock(time)}`;
export const measure = (n: number) => String(Number(n.toPrecision(6)));

export function bytes(n: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  const power = Math.min(Math.floor(Math.log2(Math.max(n, 1)) / 10), units.length - 1);
  const value = n / 1024 ** power;
  return `${(value < 100 && power > 0 ? tenths : whole).format(value)} ${units[power]}`;
}

/** duration returns the two largest units of a time. */
export function duration(seconds: number): string {
  const s = Math.max(Math.floor(seconds), 0);
  if (s < 60) return `${s} s`;
  if (s < 3600) return `${Math.floor(s / 60)} min`;
  if (s < 86400) return `${Math.floor(s / 3600)} h ${Math.floor((s % 3600) / 60)} min`;
  return `${Math.floor(s / 86400)} d ${Math.floor((s % 86400) / 3600)} h`;
}

export const age = (time: string) => duration((Date.now() - Date.parse(time)) / 1000);
