// Uploads a file to restore the database from, and reports progress.

import { apiUrl, commonHeaders, hasOutcomeInBody, toHttpError } from "../api/request";
import { formatBytes, formatDuration } from "../format";
import type { ProgressCallback } from "../ui/operations";

export type FileKind = "SQLite file" | "SQL text";

/** Detects the file type from the first 16 bytes. Throws if the server cannot load this type. */
export async function detectFileKind(file: File): Promise<FileKind> {
  const head = new Uint8Array(await file.slice(0, 16).arrayBuffer());
  if (head.length === 0) throw new Error("The file is empty.");
  const isGzip = head[0] === 0x1f && head[1] === 0x8b;
  const text = new TextDecoder().decode(isGzip ? await readGzipHead(file) : head);
  // The server recognizes uncompressed SQL text from pg_dump.
  if (text.startsWith("PGDMP") || text.startsWith("toc.dat\0") || (isGzip && text.startsWith("--\n-- PostgreSQL"))) {
    throw new Error(
      "This is a PostgreSQL dump, which SQLite cannot load. To migrate the database, see docs/guides/postgresql.md.",
    );
  }
  if (isGzip) throw new Error("This file is compressed with gzip. Decompress it first.");
  if (text === "SQLite format 3\0") return "SQLite file";
  if (head.includes(0)) throw new Error("This is neither a SQLite file nor SQL text.");
  return "SQL text";
}

/** Returns the first chunk of the decompressed file, or undefined if the file is corrupt. */
async function readGzipHead(file: File): Promise<Uint8Array | undefined> {
  const reader = file.stream().pipeThrough(new DecompressionStream("gzip")).getReader();
  try {
    const { value } = await reader.read();
    await reader.cancel();
    return value;
  } catch {
    return undefined;
  }
}

/** Picks the endpoint. A single-node cluster loads a SQLite file with /boot, which bypasses the Raft log. */
export const uploadPath = (kind: FileKind, nodeCount: number): string =>
  kind === "SQLite file" && nodeCount === 1 ? "/boot" : "/db/load";

/** Uses XMLHttpRequest, because `fetch` does not report upload progress. */
export function uploadFile(file: File, kind: FileKind, path: string, report: ProgressCallback): Promise<void> {
  return new Promise((resolve, reject) => {
    const request = new XMLHttpRequest();
    request.open("POST", apiUrl(path));
    request.setRequestHeader("content-type", kind === "SQLite file" ? "application/octet-stream" : "text/plain");
    for (const [name, value] of Object.entries(commonHeaders())) request.setRequestHeader(name, value);
    const startedAt = Date.now();
    request.upload.onprogress = ({ loaded, total }) => {
      const secondsLeft = ((Date.now() - startedAt) * (total - loaded)) / loaded / 1000;
      const text = `${formatBytes(loaded)} of ${formatBytes(total)}, about ${formatDuration(secondsLeft)} left`;
      report({ text, fraction: loaded / total, cancel: loaded < total ? () => request.abort() : undefined });
    };
    request.upload.onload = () => report({ text: `Uploaded ${formatBytes(file.size)}. Validating…` });
    request.onerror = () =>
      reject(new Error("The connection to the node was lost. Check whether the data was restored before you retry."));
    request.onabort = () => reject(new Error("Upload canceled. The database was not changed."));
    request.onload = () => {
      const text = request.responseText.trim();
      if (!hasOutcomeInBody(request.status, request.getResponseHeader("content-type")))
        return reject(toHttpError(request.status, text));
      const error = firstError(text);
      return error ? reject(new Error(error)) : resolve();
    };
    request.send(file);
  });
}

/** Returns the first error in a JSON response body, if there is one. */
function firstError(text: string): string | undefined {
  if (!text) return undefined;
  const { error, results = [] } = JSON.parse(text) as { error?: string; results?: { error?: string }[] };
  return error ?? results.find((result) => result.error)?.error;
}
