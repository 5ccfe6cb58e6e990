// The Events page: recent elections, membership changes, transfers, quarantines, problems, backups and restores.

import { useState } from "preact/hooks";
import { hasPermission } from "../login/user";
import { formatTime } from "../format";
import { ActivityProblems, MEMBER_TIMEOUT, MissingPermission, useActivity } from "./members";

const TITLE = "Recent events";
const REFRESH_INTERVAL_MS = 5000;

interface ClusterEvent {
  time: string;
  kind: string;
  level: "info" | "warning";
  summary: string;
  detail: string;
  reported_by: string[];
}

function EventTable({ events }: { events: ClusterEvent[] }) {
  return (
    <table class="events" aria-label="Events">
      <thead>
        <tr>
          <th>Time</th>
          <th>Kind</th>
          <th>Event</th>
          <th>Reported by</th>
        </tr>
      </thead>
      <tbody>
        {events.map((event) => (
          <tr>
            <td class="soft">
              <time dateTime={event.time} title={event.time}>
                {formatTime(event.time)}
              </time>
            </td>
            <td class="soft">{event.kind}</td>
            <td>
              {event.level === "warning" && <span class="sr-only">Warning: </span>}
              <p class={event.level === "warning" ? "warn" : ""}>{event.summary}</p>
              {event.detail && <p class="soft">{event.detail}</p>}
            </td>
            <td class="soft">{[...event.reported_by].sort().join(", ")}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

function Events() {
  const [kind, setKind] = useState("");
  const activity = useActivity<{ events: ClusterEvent[] }>(
    `/quorlite/events?limit=1000&${MEMBER_TIMEOUT}`,
    REFRESH_INTERVAL_MS,
  );
  const events = activity.data?.events ?? [];
  // The kinds come from the response, so a new kind needs no change here.
  const kinds = [...new Set(["", kind, ...events.map((event) => event.kind)])].sort();
  return (
    <section class="page activity">
      <div class="headline">
        <div>
          <h1>{TITLE}</h1>
          <p>What the nodes have observed since they started, newest first.</p>
        </div>
      </div>
      <div class="toolbar">
        <label class="pick">
          Kind{" "}
          <select value={kind} onChange={(event) => setKind(event.currentTarget.value)}>
            {kinds.map((name) => (
              <option value={name}>{name || "All kinds"}</option>
            ))}
          </select>
        </label>
      </div>
      <ActivityProblems activity={activity} />
      {activity.data ? (
        <EventTable events={events.filter((event) => !kind || event.kind === kind)} />
      ) : (
        !activity.error && <p class="note delayed">Loading…</p>
      )}
    </section>
  );
}

export function EventsPage() {
  return hasPermission("status") ? <Events /> : <MissingPermission title={TITLE} permission="status" />;
}
