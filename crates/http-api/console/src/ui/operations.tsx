// Long operations, such as an upload or a restore. They belong to the application, so every page shows their progress,
// and their outcome remains until the user dismisses it.

import { computed, type Signal, signal } from "@preact/signals";

export interface Progress {
  text: string;
  /** The completed part, from 0 to 1, if it is known. */
  fraction?: number;
  /** Present only while the operation can be canceled without any effect on the database. */
  cancel?: () => void;
}

export type ProgressCallback = (progress: Progress) => void;

interface Operation extends Progress {
  title: string;
  status: "running" | "succeeded" | "failed";
}

const operations = signal<Signal<Operation>[]>([]);

export const isOperationRunning = computed(() => operations.value.some(({ value }) => value.status === "running"));

/** Runs `work`, which returns the description of its result. */
export async function startOperation(
  title: string,
  work: (report: ProgressCallback) => Promise<string>,
): Promise<void> {
  const operation = signal<Operation>({ title, status: "running", text: "Starting…" });
  operations.value = [
    ...operations.value.filter(({ value }) => value.status === "running" || value.title !== title),
    operation,
  ];
  try {
    const text = await work((progress) => (operation.value = { title, status: "running", ...progress }));
    operation.value = { title, status: "succeeded", text };
  } catch (error) {
    operation.value = { title, status: "failed", text: (error as Error).message };
  }
}

export function Operations() {
  return operations.value.map((operation) => {
    const { title, status, text, fraction, cancel } = operation.value;
    const dismiss = () => (operations.value = operations.value.filter((other) => other !== operation));
    return (
      <div class={`banner operation ${status}`} role={status === "failed" ? "alert" : "status"}>
        <p>
          <b>{title}:</b> <span>{text}</span>
        </p>
        {fraction !== undefined && <progress value={fraction} aria-label={title} />}
        {cancel && <button onClick={cancel}>Cancel</button>}
        {status !== "running" && <button onClick={dismiss}>Dismiss</button>}
      </div>
    );
  });
}
