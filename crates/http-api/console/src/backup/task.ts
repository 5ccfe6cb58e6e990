// Runs a backup, restore or search task, whose response is a stream of progress reports followed by the result or the
// error.

import { NetworkError, readLines, type RequestOptions, sendRequest } from "../api/request";
import { formatBytes, formatCount } from "../format";

/** A line of the response. */
interface TaskLine<T> {
  progress?: { stage: string; bytes?: number; total_bytes?: number; index?: number };
  result?: T;
  error?: string;
  code?: string;
}

/** A task has started, but has not returned a result. */
export class TaskError extends Error {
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
  onProgress: (text: string) => void,
): Promise<T> {
  let last: TaskLine<T> = {};
  try {
    for await (const line of readLines(await sendRequest(path, request))) {
      last = JSON.parse(line) as TaskLine<T>;
      if (!last.progress) continue;
      const { stage, bytes, total_bytes, index } = last.progress;
      const total = total_bytes ? ` of ${formatBytes(total_bytes)}` : "";
      onProgress(
        `Progress: ${stage}${bytes ? `, ${formatBytes(bytes)}${total}` : index ? `, entry ${formatCount(index)}` : ""}…`,
      );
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
