// The cluster's name in the top bar, which distinguishes staging from production.

import { signal } from "@preact/signals";
import { sendRequest } from "../api/request";

const RETRY_INTERVAL_MS = 5000;

const clusterName = signal<string | null>(null);

/** Reads the name from `/version`, which needs no permission. */
export async function loadClusterName(): Promise<void> {
  try {
    clusterName.value = (await sendRequest("/version")).headers.get("x-quorlite-cluster-name");
  } catch {
    setTimeout(loadClusterName, RETRY_INTERVAL_MS);
  }
}

/** Shows the cluster's name, or the product's name if the cluster has none. */
export function ClusterName() {
  return <span class="cluster-name">{clusterName.value ?? "Quorlite"}</span>;
}
