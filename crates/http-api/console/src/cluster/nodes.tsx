// The node table. Each row plots the node's replication lag on a logarithmic scale, with the end of the log at the
// right edge.
//
// A row shows only the state of a failed node. The headline explains the cause and the remedy.

import { formatCount, formatDuration, formatLatency } from "../format";
import { hasPermission } from "../login/user";
import { Dots, MenuButton } from "../ui/menu";
import { compactLog, demoteNode, promoteNode, transferLeadership, removeNode, resyncNode } from "./actions";
import { isVoter, LAG_THRESHOLD_ENTRIES } from "./health";
import {
  lagOf,
  latestIndex,
  localId,
  leader,
  type Member,
  members,
  offlineSince,
  status,
  catchUpSeconds,
  stoppedState,
} from "./state";

/** The number of orders of magnitude that the lag scale covers. */
const SCALE_DECADES = 5.2;

/** A few entries are always in flight, so a lag of up to 10 entries is plotted as zero. */
const IN_FLIGHT_ENTRIES = 10;

const lagPosition = (entries: number): string =>
  `calc((100% - 7px) * ${Math.max(0, 1 - Math.log10(Math.max(1, entries / IN_FLIGHT_ENTRIES)) / SCALE_DECADES).toFixed(4)})`;

export const consoleUrl = (member: Member, consoleLink = ""): string =>
  `${member.api_addr ?? ""}/console/${consoleLink}`;

/** Returns the node's HTTP address without the scheme, e.g. `node1:4001`. */
const displayAddress = (member: Member): string => (member.api_addr ?? "").replace(/^https?:\/\//, "");

function statusClass(member: Member): string {
  if (!member.reachable) return "unreachable";
  if (stoppedState(member)) return "stopped";
  if (member.leader) return "leader";
  return member.voter || member.catching_up ? "" : "replica";
}

function LagTrack({ member, lag }: { member: Member; lag: number | undefined }) {
  const statusName = statusClass(member);
  return (
    <div class="track" role="cell">
      {(lag ?? 0) > IN_FLIGHT_ENTRIES && (
        <i class={`gap ${statusName === "unreachable" ? "unreachable" : ""}`} style={{ left: lagPosition(lag ?? 0) }} />
      )}
      <i class={`dot ${statusName} ${lag === undefined ? "unknown" : ""}`} style={{ left: lagPosition(lag ?? 0) }} />
    </div>
  );
}

function Role({ member }: { member: Member }) {
  if (!member.reachable) return <span class="state">unreachable</span>;
  if (stoppedState(member)) return <span class="state">{stoppedState(member)}</span>;
  if (member.leader) return <>leader</>;
  if (member.id === localId.value && status.value?.store.raft?.state === "Candidate") return <>candidate</>;
  return <>{member.catching_up ? "joining as voter" : member.voter ? "voter" : "read replica"}</>;
}

function nodeActions(member: Member) {
  const consoleLink =
    member.reachable && member.id !== localId.value ? [{ name: "Open console", href: consoleUrl(member) }] : [];
  const canLead =
    member.voter &&
    member.reachable &&
    !stoppedState(member) &&
    !member.leader &&
    leader.value &&
    hasPermission("leader-ops");
  return [
    ...consoleLink,
    ...(canLead ? [{ name: "Make leader…", run: () => transferLeadership(member) }] : []),
    ...(member.id === localId.value && leader.value && hasPermission("snapshot")
      ? [{ name: "Compact log…", run: compactLog }]
      : []),
    ...(member.id === localId.value && !member.leader && hasPermission("load")
      ? [{ name: "Resync…", red: true, run: () => resyncNode(member) }]
      : []),
    ...(leader.value && !isVoter(member) && hasPermission("promote")
      ? [{ name: "Promote to voter…", run: () => promoteNode(member) }]
      : []),
    ...(leader.value && isVoter(member) && members.value.filter(isVoter).length > 1 && hasPermission("demote")
      ? [{ name: "Demote to read replica…", run: () => demoteNode(member) }]
      : []),
    ...(hasPermission("remove") && leader.value ? [{ name: "Remove…", red: true, run: () => removeNode(member) }] : []),
  ];
}

function NodeRow({ member, gridRow }: { member: Member; gridRow: number }) {
  const lag = lagOf(member);
  const isLagging = (lag ?? 0) > LAG_THRESHOLD_ENTRIES;
  // In an idle cluster, a node that is down, quarantined or blocked also has a small lag.
  const isUpToDate = lag !== undefined && member.reachable && !stoppedState(member) && !offlineSince.value;
  const secondsLeft = isLagging ? catchUpSeconds(member.id) : undefined;
  const level = !member.reachable ? "critical" : stoppedState(member) ? "warn" : "";
  const menuItems = offlineSince.value ? [] : nodeActions(member);
  return (
    <div class={`node ${level} ${(lag ?? 0) > IN_FLIGHT_ENTRIES ? "" : "caught-up"}`} role="row" style={{ gridRow }}>
      <b class="name" role="cell">
        {member.id}
        {member.id === localId.value && <span class="faint"> this node</span>}
      </b>
      <span role="cell" class={`role ${member.leader ? "leader" : ""}`}>
        <Role member={member} />
      </span>
      <span class="address" role="cell">
        {member.api_addr ? <a href={consoleUrl(member)}>{displayAddress(member)}</a> : <span class="faint">–</span>}
      </span>
      <LagTrack member={member} lag={lag} />
      <span role="cell" class="behind num">
        {secondsLeft !== undefined && <span class="soft">{formatDuration(secondsLeft)} left</span>}
        {(lag ?? 0) >= 100 ? formatCount(lag ?? 0) : <span class="faint">{isUpToDate ? "up to date" : "unknown"}</span>}
      </span>
      <span role="cell" class="time num">
        {member.id !== localId.value && member.time !== undefined ? formatLatency(member.time) : "–"}
      </span>
      <span role="cell" class="version num">
        {member.version.replace(/^v/, "") || "–"}
      </span>
      <span role="cell" class="more-cell">
        {menuItems.length > 0 && (
          <MenuButton label={`Actions for ${member.id}`} class="icon" actions={() => menuItems}>
            <Dots />
          </MenuButton>
        )}
      </span>
    </div>
  );
}

const TICKS: [number, string][] = [
  [10_000, "10k"],
  [1000, "1k"],
  [100, "100"],
  [0, "0"],
];

export function NodeTable() {
  const purged = status.value?.store.raft?.purged_index ?? 0;
  const retainedEntries = latestIndex.value - purged;
  // Until the log is truncated, no follower needs a snapshot. The label is also omitted if it would overlap a scale
  // label.
  const showsSnapshotLabel = purged > 0 && retainedEntries > 20_000;
  return (
    <div class="nodes" role="table" aria-label="Nodes">
      <div class="head" role="row" style={{ gridRow: 1 }}>
        <span role="columnheader">Node</span>
        <span role="columnheader">Role</span>
        <span role="columnheader">Console</span>
        <div class="track scale" role="columnheader">
          <span class="title">Entries behind</span>
          {showsSnapshotLabel && (
            <span class="old" style={{ right: `calc(100% - ${lagPosition(retainedEntries)} + 8px)` }}>
              needs a snapshot
            </span>
          )}
          {TICKS.map(([entries, text]) => (
            <span class="tick" aria-hidden="true" style={{ left: lagPosition(entries) }}>
              {text}
            </span>
          ))}
        </div>
        <span role="columnheader" class="num">
          Lag
        </span>
        <span role="columnheader" class="num">
          Latency
        </span>
        <span role="columnheader" class="num">
          Version
        </span>
        <span role="columnheader">
          <span class="sr-only">Actions</span>
        </span>
      </div>
      <i class="log" aria-hidden="true" style={{ gridRow: `1 / ${members.value.length + 2}` }}>
        {purged > 0 && <i style={{ width: lagPosition(retainedEntries) }} />}
      </i>
      {members.value.map((member, i) => (
        <NodeRow key={member.id} member={member} gridRow={i + 2} />
      ))}
    </div>
  );
}
