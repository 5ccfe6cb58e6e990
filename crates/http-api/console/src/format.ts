// Formats numbers, durations, sizes and times for display.

const english = new Intl.NumberFormat("en-US");

/** Rounds a number and adds thousands separators: `48,213,908`. */
export const formatCount = (n: number): string => english.format(Math.round(n));

/** `1 row`, `3 rows` */
export const pluralize = (n: number, singular: string, plural = `${singular}s`): string =>
  `${formatCount(n)} ${n === 1 ? singular : plural}`;

/** Formats a short duration, given in seconds: `0.3 ms`, `21 ms`, `1.4 s`. */
export function formatLatency(value: number): string {
  if (value < 0.01) return `${(value * 1000).toFixed(1)} ms`;
  if (value < 1) return `${Math.round(value * 1000)} ms`;
  return value < 100 ? `${value.toFixed(1)} s` : formatDuration(value);
}

/** Formats a long duration, given in seconds: `40 s`, `2 min`, `5 h`, `12 days`. */
export function formatDuration(value: number): string {
  if (value < 90) return `${Math.max(1, Math.round(value))} s`;
  if (value < 90 * 60) return `${Math.round(value / 60)} min`;
  if (value < 36 * 3600) return `${Math.round(value / 3600)} h`;
  return `${Math.round(value / 86400)} days`;
}

const UNITS = ["B", "kB", "MB", "GB", "TB"];

/** `0 B`, `25 kB`, `1.42 GB` */
export function formatBytes(value: number): string {
  let unit = 0;
  for (; value >= 1000 && unit < UNITS.length - 1; unit++) value /= 1000;
  return `${unit === 0 || value >= 100 ? Math.round(value) : value.toPrecision(3)} ${UNITS[unit]}`;
}

/**
 * Formats a backup location from `/status`, which uses rqlite's notation `dir:/backups, file:main.sqlite` for a path.
 */
export const formatDestination = (destination: string): string => destination.replace(/^dir:(.*?)\/*, file:/, "$1/");

const zoneFormat = new Intl.DateTimeFormat(undefined, { timeZoneName: "short" });

/** Returns the name of the browser's time zone at a given time: `UTC`, `PDT`, `GMT+2`. */
export const formatZone = (epochMs: number): string =>
  zoneFormat.formatToParts(epochMs).find(({ type }) => type === "timeZoneName")?.value ?? "";

/** Formats a time in the browser's time zone as `2027-01-31T09:41:07`. */
export const toLocalIso = (epochMs: number): string =>
  new Date(epochMs - new Date(epochMs).getTimezoneOffset() * 60_000).toISOString().slice(0, 19);

/** Formats a time as `09:41:07 PDT`, and includes the date unless it is today. */
export function formatTime(time: number | string): string {
  const epochMs = new Date(time).getTime();
  const [day, clock] = toLocalIso(epochMs).split("T");
  return `${day === toLocalIso(Date.now()).split("T")[0] ? "" : `${day} `}${clock} ${formatZone(epochMs)}`;
}

/** `n2`, `n2 and n3`, `n2, n3 and n4` */
export function formatList(words: string[], conjunction = "and"): string {
  return words.length < 2 ? (words[0] ?? "") : `${words.slice(0, -1).join(", ")} ${conjunction} ${words.at(-1)}`;
}
