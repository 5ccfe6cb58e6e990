// Draws the restorable range as a timeline with its backups and gaps. A click chooses the closest restorable time.

import { formatTime } from "../format";
import { findClosestRestorableTime, type Listing } from "./listing";

interface TimelineProps {
  listing: Listing;
  selectedMs: number | undefined;
  selectTime: (time: string) => void;
}

export function Timeline({ listing, selectedMs, selectTime }: TimelineProps) {
  const history =
    listing.histories.find(({ is_own }) => is_own) ??
    listing.histories.find(({ id }) => id === listing.default?.history);
  const first = history?.ranges[0];
  const last = history?.ranges.at(-1);
  if (!history || !first || !last) return null;
  const startMs = Date.parse(first.from);
  const endMs = Date.parse(last.until);
  const spanMs = Math.max(1, endMs - startMs);
  const toPercent = (epochMs: number) => Math.min(1, Math.max(0, (epochMs - startMs) / spanMs)) * 100;
  const backups = listing.backups.filter((backup) => backup.history === history.id && !backup.is_missing);
  const handleClick = (event: MouseEvent) => {
    const box = (event.currentTarget as HTMLElement).getBoundingClientRect();
    const clickedMs = Math.round(startMs + ((event.clientX - box.left) / box.width) * spanMs);
    const time = findClosestRestorableTime(history.ranges, clickedMs);
    if (time) selectTime(time);
  };
  // Users of keyboards and screen readers choose a time in the form below the timeline.
  return (
    <div aria-hidden="true">
      <div class="timeline" onClick={handleClick}>
        {history.gaps.map((gap) => {
          const fromMs = Date.parse(gap.from);
          const untilMs = Date.parse(gap.until);
          const title = `Not restorable between ${formatTime(fromMs)} and ${formatTime(untilMs)}`;
          return (
            <span
              class="gap"
              title={title}
              style={{ left: `${toPercent(fromMs)}%`, right: `${100 - toPercent(untilMs)}%` }}
            />
          );
        })}
        {backups.map((backup) => (
          <i title={`Backup ${backup.label}`} style={{ left: `${toPercent(Date.parse(backup.time))}%` }} />
        ))}
        {selectedMs !== undefined && <b style={{ left: `${toPercent(selectedMs)}%` }} />}
      </div>
      <p class="ends soft">
        <span>{formatTime(startMs)}</span>
        <span>Ticks are backups.{history.gaps.length > 0 && " Hatched times cannot be restored."}</span>
        <span>{formatTime(endMs)}</span>
      </p>
    </div>
  );
}
