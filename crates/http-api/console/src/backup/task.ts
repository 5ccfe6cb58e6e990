// Runs a backup, restore or search task, whose response is a stream of progress reports followed by the result or the
// error.

import { useEffect, useState } from "preact/hooks";
import { mayHaveExecuted, NetworkError, readLines, type RequestOptions, sendRequest } from "../api/request";
import { formatBytes, formatCount } from "../format";
import type { ProgressCallback } from "../ui/operations";

/** A line of the response. */
interface TaskLine<T> {
  progress?: { stage: string; bytes?: number; total_bytes?: number; index?: number };
  /** A row that an undo has skipped or given a new ID, or else its preliminary result. */
  detail?: { applied?: unknown };
  result?: T;
  error?: string;
  code?: string;
}

/** A task has started, but has not returned a result. */
class TaskError extends Error {
  constructor(
    message: string,
    /** Whether the task may have taken effect. */
    readonly isOutcomeUnknown: boolean,
  ) {
    super(message);
  }
}

/** Returns the task's result. Throws `HttpError` if the node rejects the request, and `TaskError` if the task fails. */
export async function runTask<T>(
  path: string,
  request: RequestOptions,
  report: ProgressCallback,
  onDetail?: (line: string) => void,
): Promise<T> {
  let last: TaskLine<T> = {};
  try {
    for await (const line of readLines(await sendRequest(path, request))) {
      last = JSON.parse(line) as TaskLine<T>;
      if (last.detail && !last.detail.applied) onDetail?.(line);
      if (!last.progress) continue;
      const { stage, bytes, total_bytes, index } = last.progress;
      const total = total_bytes ? ` of ${formatBytes(total_bytes)}` : "";
      const amount = bytes ? `, ${formatBytes(bytes)}${total}` : index ? `, entry ${formatCount(index)}` : "";
      report({ text: `Progress: ${stage}${amount}…` });
    }
  } catch (error) {
    // A lost connection is reported below. Reading the body fails with a TypeError, and a partial line with a
    // SyntaxError.
    if (![NetworkError, TypeError, SyntaxError].some((type) => error instanceof type)) throw error;
  }
  if (last.result) return last.result;
  throw new TaskError(
    last.error ?? "The connection to the node was lost.",
    !last.error || last.code === "outcome_unknown",
  );
}

/** Runs a task that changes the database. The message of an error reports whether the task may have taken effect. */
export async function runChange<T>(
  path: string,
  report: ProgressCallback,
  onDetail?: (line: string) => void,
): Promise<T> {
  try {
    return await runTask<T>(path, { method: "POST" }, report, onDetail);
  } catch (error) {
    const isUnknown = error instanceof TaskError ? error.isOutcomeUnknown : mayHaveExecuted(error);
    const outcome = isUnknown
      ? "It either took effect completely or not at all. Check the data before you repeat it."
      : "No changes were made.";
    throw new Error(`${(error as Error).message}\n${outcome}`);
  }
}

interface TaskState<T> {
  progress?: string;
  error?: string;
  result?: T;
}

/** Runs a search or a preview for each new `request` object, and cancels the previous one. */
export function useTask<T>(request: { path: string } | null): TaskState<T> {
  const [state, setState] = useState<TaskState<T> & { request?: object }>({});
  useEffect(() => {
    if (!request) return;
    const controller = new AbortController();
    const update = (next: TaskState<T>) => controller.signal.aborted || setState({ ...next, request });
    runTask<T>(request.path, { signal: controller.signal }, ({ text }) => update({ progress: text })).then(
      (result) => update({ result }),
      (error: Error) => update({ error: error.message }),
    );
    return () => controller.abort();
  }, [request]);
  if (!request) return {};
  return state.request === request ? state : { progress: "Reading the log archive…" };
}
