// Loads data that the node collects from all members, and names the members that are missing from it.

import { useEffect, useState } from "preact/hooks";
import { startPolling } from "../api/poll";
import { fetchJson } from "../api/request";
import { offlineSince } from "../cluster/state";
import { formatList } from "../format";

/** A member that the node has queried. `error` is set if the member's data is not included. */
export interface MemberResponse {
  id: string;
  error?: string;
}

export interface Activity<T> {
  /** The latest response. It is kept while the next one is loading, and after an error. */
  data: (T & { nodes: MemberResponse[] }) | null;
  error: string;
  reload: () => void;
}

/** The query parameter that limits how long the node waits for each member. */
export const MEMBER_TIMEOUT = "timeout=5s";

/** Fetches `path` whenever it changes, and again `refreshMs` after each response while the tab is visible. */
export function useActivity<T>(path: string, refreshMs?: number): Activity<T> {
  const [state, setState] = useState<Omit<Activity<T>, "reload">>({ data: null, error: "" });
  const [reloads, setReloads] = useState(0);
  useEffect(() => {
    const load = async (signal: AbortSignal) => {
      try {
        setState({ data: await fetchJson(path, { signal }), error: "" });
      } catch (error) {
        if (!signal.aborted) setState(({ data }) => ({ data, error: (error as Error).message }));
      }
    };
    if (refreshMs) return startPolling(refreshMs, load);
    const request = new AbortController();
    void load(request.signal);
    return () => request.abort();
  }, [path, reloads]);
  return { ...state, reload: () => setReloads((count) => count + 1) };
}

/** Shows why the data is out of date or incomplete, if it is. The banner reports a lost connection. */
export function ActivityProblems({ activity: { data, error } }: { activity: Activity<unknown> }) {
  const missing = data?.nodes.filter((node) => node.error) ?? [];
  return (
    <>
      {error && !offlineSince.value && (
        <p class="error" role="alert">
          {error}
        </p>
      )}
      {missing.length > 0 && (
        <p class="warning" role="status" title={missing.map((node) => node.error).join("\n")}>
          {formatList(missing.map((node) => node.id))} did not respond, so this list may be incomplete.
        </p>
      )}
    </>
  );
}

/** Replaces a page that the user is not allowed to see. */
export function MissingPermission({ title, permission }: { title: string; permission: string }) {
  return (
    <section class="page activity">
      <div class="headline">
        <div>
          <h1>{title}</h1>
          <p>This page requires the {permission} permission.</p>
        </div>
      </div>
    </section>
  );
}
