// The Cluster page, which is also the home page: the health headline, the node table and the charts.

import { useState } from "preact/hooks";
import { hasPermission } from "../login/user";
import { copyToClipboard } from "../ui/copy";
import { Message } from "../ui/message";
import { formatBytes, formatDuration } from "../format";
import { checkConsistency } from "./actions";
import { describeLastBackup } from "./backups";
import { Charts } from "./charts";
import { parseDurationSeconds, assessHealth, describeJob, type HealthSummary } from "./health";
import { consoleUrl, NodeTable } from "./nodes";
import {
  lagOf,
  localId,
  isStatusDenied,
  isRemoved,
  isReplica,
  leader,
  members,
  offlineSince,
  problems,
  status,
  catchUpSeconds,
  type ScanProgress,
} from "./state";

export function currentHealth(shownProblems = problems.value): HealthSummary {
  return assessHealth({
    localId: localId.value,
    leader: leader.value,
    members: members.value,
    offlineSince: offlineSince.value,
    isStatusDenied: isStatusDenied.value,
    problems: shownProblems,
    lagOf,
    catchUpSeconds,
  });
}

/** Links to the current page in the consoles of the other nodes that were reachable at the last poll. */
export function OtherConsoles() {
  const others = members.value.filter((member) => member.id !== localId.value && member.reachable && member.api_addr);
  if (others.length === 0) return null;
  return (
    <>
      {" "}
      Try another node's console:{" "}
      {others.map((member, i) => (
        <>
          {i > 0 && ", "}
          <a href={consoleUrl(member, location.hash)}>{member.id}</a>
        </>
      ))}
      .
    </>
  );
}

/** Links to the page that helps with a problem, unless that page is open. */
export function PageLink({ page }: { page: string | undefined }) {
  if (!page || (location.hash || "#cluster") === `#${page}`) return null;
  return <a href={`#${page}`}>Open the {page} page.</a>;
}

/** Lists the less serious problems below a headline. */
export function OtherProblems({ health }: { health: HealthSummary }) {
  return health.otherProblems?.map(({ level, title, text, page }) => (
    <p>
      <b class={level}>{title}</b> <Message text={text} /> <PageLink page={page} />
    </p>
  ));
}

function BackupAndDisk() {
  if (!status.value) return null;
  const { disk } = status.value.store;
  // The values change at every poll, which a screen reader should not announce.
  return (
    <p aria-live="off">
      {describeLastBackup(status.value, isReplica.value ? "replica" : "voter")}
      {disk && ` · ${formatBytes(disk.free)} of disk space free on ${localId.value}`}
    </p>
  );
}

function Headline() {
  const health = currentHealth();
  const isOpen = status.value?.store.open && !offlineSince.value && !isRemoved.value;
  const joinCommand = `quorlited -node-id n2 -join ${status.value?.store.addr} data2`;
  const isSingleNode = members.value.length === 1 && !health.level;
  return (
    <div class={`headline ${health.level} ${status.value ? "" : "delayed"}`}>
      <div role="status">
        <h1>{health.title}</h1>
        <p>
          <Message text={health.text} /> <PageLink page={health.page} />
          {health.showOtherConsoles && <OtherConsoles />}
        </p>
        {health.faultTolerance && <p>{health.faultTolerance}</p>}
        <OtherProblems health={health} />
        {isOpen && <BackupAndDisk />}
        {isOpen && status.value?.store.jobs?.map((job) => <p>{describeJob(job)}</p>)}
        {isSingleNode && (
          <p class="command">
            <code>{joinCommand}</code>
            <button onClick={() => copyToClipboard(joinCommand)}>Copy</button>
          </p>
        )}
      </div>
      {isOpen && leader.value && hasPermission("snapshot") && (
        <div class="actions">
          <button class="plain" onClick={checkConsistency}>
            Check consistency…
          </button>
        </div>
      )}
    </div>
  );
}

const SECTIONS: [string, (tree: Record<string, unknown>) => unknown][] = [
  ["HTTP", (tree) => tree.http],
  ["Cluster", (tree) => ({ ...(tree.cluster as object), mux: tree.mux })],
  ["Raft", (tree) => (tree.store as Record<string, unknown>).raft],
  ["SQLite", (tree) => (tree.store as Record<string, unknown>).sqlite3],
  [
    "Store",
    (tree) =>
      Object.fromEntries(
        Object.entries(tree.store as object).filter(
          ([name]) => !["raft", "sqlite3", "snapshot_store", "nodes"].includes(name),
        ),
      ),
  ],
  ["Snapshots", (tree) => (tree.store as Record<string, unknown>).snapshot_store],
  [
    "System",
    (tree) => ({
      ...(tree.os as object),
      ...(tree.runtime as object),
      ...(tree.build as object),
      ...(tree.node as object),
    }),
  ],
];

/** Shows a section of the status as a flat list of dotted names and values. */
function StatusList({ tree }: { tree: unknown }) {
  const rows: [string, string][] = [];
  const add = (path: string, value: unknown) => {
    if (value !== null && typeof value === "object" && !Array.isArray(value)) {
      for (const [name, inner] of Object.entries(value)) add(path ? `${path}.${name}` : name, inner);
    } else {
      rows.push([path, typeof value === "string" ? value : JSON.stringify(value)]);
    }
  };
  add("", tree);
  return (
    <dl>
      {rows.map(([name, value]) => (
        <div>
          <dt>{name}</dt>
          <dd>{value || "–"}</dd>
        </div>
      ))}
    </dl>
  );
}

function StatusDetails() {
  const [open, setOpen] = useState("");
  const tree = status.value;
  if (!tree) return null;
  const text = JSON.stringify(tree, null, 2);
  const section = SECTIONS.find(([name]) => name === open);
  return (
    <section class="more">
      <p>
        <span class="faint">Details for {localId.value}</span>
        {[...SECTIONS.map(([name]) => name), "Status as JSON"].map((name) => (
          <button class="link" aria-expanded={open === name} onClick={() => setOpen(open === name ? "" : name)}>
            {name}
          </button>
        ))}
      </p>
      {section && <StatusList tree={section[1](tree)} />}
      {open === "Status as JSON" && (
        <>
          <button class="plain" onClick={() => copyToClipboard(text)}>
            Copy
          </button>
          <pre tabIndex={0}>{text}</pre>
        </>
      )}
    </section>
  );
}

function describeScan(name: string, { percent, seconds_left }: ScanProgress): string {
  return `${name} ${percent}% done${seconds_left === null ? "" : `, about ${formatDuration(seconds_left)} left`}`;
}

/** Describes the running scans of the database, or else the last consistency check. */
function describeVerification(): string {
  const { verification, hashing } = status.value?.store.divergence ?? {};
  const hash = hashing ? ` · ${describeScan("hashing", hashing)}` : "";
  if (verification?.running) return ` · ${describeScan("consistency check", verification.running)}${hash}`;
  if (verification?.error) return ` · consistency check incomplete: ${verification.error}${hash}`;
  return verification?.last ? ` · consistency checked ${formatDuration(verification.age_seconds)} ago${hash}` : hash;
}

export function ClusterPage() {
  const current = status.value;
  const raft = current?.store.raft;
  return (
    <section class={`page cluster ${offlineSince.value ? "stale" : ""}`}>
      <Headline />
      {current?.store.open && (
        <>
          {!isRemoved.value && <NodeTable />}
          <div class="part">
            <h2>{localId.value}</h2>
            <span class="soft">
              up {formatDuration(parseDurationSeconds(current.node.uptime))} · HTTP {current.cluster?.api_addr} · Raft{" "}
              {current.store.addr} · term {raft?.term}
              {describeVerification()}
            </span>
          </div>
          <Charts />
          <StatusDetails />
        </>
      )}
    </section>
  );
}
