// Repeats a request while the tab is visible.

/** A poll is abandoned after this time, so that a node that hangs does not use up the browser's connections. */
const TIMEOUT_MS = 15_000;

export const withPollTimeout = (signal: AbortSignal): AbortSignal =>
  AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]);

/** Calls `poll` now, and `intervalMs` after each call has ended or failed. Returns a function that stops polling. */
export function startPolling(intervalMs: number, poll: (stopped: AbortSignal) => Promise<unknown>): () => void {
  const stop = new AbortController();
  let timer = 0;
  let isPolling = false;
  const step = async () => {
    if (isPolling || document.hidden || stop.signal.aborted) return;
    clearTimeout(timer);
    isPolling = true;
    await poll(stop.signal).catch(() => {});
    isPolling = false;
    timer = setTimeout(step, intervalMs);
  };
  document.addEventListener("visibilitychange", step, { signal: stop.signal });
  void step();
  return () => stop.abort();
}
