// Cluster operations. Each one opens a confirmation dialog that explains its effect and shows the HTTP request.

import { sendRequest } from "../api/request";
import { formatCount } from "../format";
import { showToast } from "../ui/copy";
import { type Confirmation, confirmation } from "../ui/dialog";
import { latestIndex, localId, leader, refreshNodes, type Member, members } from "./state";

const JSON_TYPE = "application/json";

/** Names the node that an operation is meant for. Any other node, e.g. behind a proxy, rejects the request. */
const pathOnNode = (path: string, node: string): string => `${path}?${new URLSearchParams({ node })}`;

/** Opens a confirmation dialog, and then sends exactly the request that the dialog showed. */
function confirmAndSend(
  options: Omit<Confirmation, "run"> & { request: NonNullable<Confirmation["request"]> },
  successMessage: string,
): void {
  const { method, path, type, body } = options.request;
  const run = async () => {
    await sendRequest(path, {
      method: method as "POST" | "DELETE",
      headers: type ? { "content-type": type } : {},
      body,
    });
    showToast(successMessage);
    await refreshNodes();
  };
  confirmation.value = { ...options, run };
}

export function transferLeadership({ id }: Member): void {
  confirmAndSend(
    {
      title: `Make ${id} the leader?`,
      lines: [
        `Writes pause for about a second, until ${id} takes over. No writes are lost.`,
        "Reads at level none are not affected.",
      ],
      request: { method: "POST", path: "/leader?wait", type: JSON_TYPE, body: JSON.stringify({ id }) },
      confirmLabel: "Transfer leadership",
      kind: "main",
    },
    `${id} is now the leader.`,
  );
}

/** Describes the cluster's fault tolerance after a node is removed or demoted. */
function describeRemoval(removed: Member): string {
  if (!removed.voter) return "This node is a read replica, so the quorum is not affected.";
  const voters = members.value.filter((member) => member.voter && member.id !== removed.id);
  const up = voters.filter((member) => member.reachable).length;
  const quorum = Math.floor(voters.length / 2) + 1;
  if (voters.length === 0) return "This node is the only voter. The cluster would no longer accept writes.";
  if (up < quorum)
    return `Only ${up} of the ${voters.length} remaining voters are up. The cluster would lose its quorum and no longer accept writes.`;
  if (voters.length === 1) return "1 voter will remain. If it fails, the cluster is unavailable.";
  const tolerated = up - quorum;
  const remaining = `${voters.length} voters will remain`;
  return tolerated === 0
    ? `${remaining}, and ${voters.length === 2 ? "both" : "all reachable voters"} must stay up to accept writes.`
    : `${remaining}, and ${tolerated} of them can fail without losing the quorum.`;
}

export function removeNode(member: Member): void {
  const { id } = member;
  confirmAndSend(
    {
      title: `Remove ${id} from the cluster?`,
      lines: [describeRemoval(member), `${id} will have to join again to return to the cluster.`],
      request: { method: "DELETE", path: "/remove", type: JSON_TYPE, body: JSON.stringify({ id }) },
      confirmLabel: `Remove ${id}`,
      kind: "danger",
    },
    `Removed ${id}.`,
  );
}

export function promoteNode({ id }: Member): void {
  confirmAndSend(
    {
      title: `Promote ${id} to a voter?`,
      lines: [`Once ${id} has caught up, it counts toward the quorum, and can become the leader.`],
      request: { method: "POST", path: "/promote", type: JSON_TYPE, body: JSON.stringify({ id }) },
      confirmLabel: `Promote ${id}`,
      kind: "main",
    },
    `Promoted ${id}.`,
  );
}

export function demoteNode(member: Member): void {
  const { id } = member;
  confirmAndSend(
    {
      title: `Demote ${id} to a read replica?`,
      lines: [describeRemoval(member), `${id} keeps receiving all writes, but no longer votes.`],
      request: { method: "POST", path: "/demote", type: JSON_TYPE, body: JSON.stringify({ id }) },
      confirmLabel: `Demote ${id}`,
      kind: "danger",
    },
    `Demoted ${id}.`,
  );
}

export function checkConsistency(): void {
  confirmAndSend(
    {
      title: "Check all replicas for consistency?",
      lines: [
        "Each node reads its entire database at low priority. Writes are not blocked.",
        "A corrupt node resyncs automatically. If intact voters differ, you choose which of them to resync.",
      ],
      request: { method: "POST", path: "/quorlite/verify" },
      confirmLabel: "Run check",
      kind: "main",
    },
    "Consistency check started.",
  );
}

export function compactLog(): void {
  confirmAndSend(
    {
      title: `Compact the log on ${localId.value}?`,
      lines: [
        `${localId.value} truncates its log up to index ${formatCount(latestIndex.value)}, but keeps some trailing entries for slow followers.`,
        "A follower that is further behind has to download the whole database.",
        "This does not create a backup. Nodes also compact their logs automatically.",
      ],
      request: { method: "POST", path: pathOnNode("/snapshot", localId.value) },
      confirmLabel: "Compact log",
      kind: "main",
    },
    `Compacted the log on ${localId.value}.`,
  );
}

export function resyncNode({ id }: Member): void {
  confirmAndSend(
    {
      title: `Resync ${id}?`,
      lines: [
        `${id} stops serving requests until it has downloaded the database from ${leader.value}.`,
        "Use this if you know that this node's data is corrupt or has diverged.",
        "Even if it is intact, the backups that it has taken as the leader become suspect, so an undo cannot use them.",
      ],
      request: { method: "POST", path: pathOnNode("/quorlite/resync", id) },
      confirmLabel: "Resync",
      kind: "danger",
    },
    `${id} is resyncing.`,
  );
}
