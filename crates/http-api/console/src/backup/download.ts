// Downloads a backup. A plain link could neither send the `Authorization` header nor show why it has failed.

import { sendRequest } from "../api/request";
import { databaseBytes } from "../cluster/state";
import { formatBytes } from "../format";
import { saveFile } from "../ui/copy";
import { startOperation } from "../ui/operations";

declare const showSaveFilePicker: (options: { suggestedName: string }) => Promise<FileSystemFileHandle>;

/**
 * A browser spools a `Blob` to a temporary file, but Chromium limits that space. A larger database is therefore written
 * directly to a file that the user chooses, if the browser supports that.
 */
const SPOOLED_BYTES_MAX = 100e6;

export function downloadBackup(path: string, name: string): Promise<void> {
  return startOperation(`Download ${name}`, async (report) => {
    const request = new AbortController();
    const cancel = () => request.abort(new Error("Canceled."));
    report({ text: "Preparing the backup…", cancel });
    const isDirect = databaseBytes.value > SPOOLED_BYTES_MAX && "showSaveFilePicker" in window;
    const file = isDirect && (await showSaveFilePicker({ suggestedName: name }));
    const response = await sendRequest(path, { signal: request.signal });
    const total = Number(response.headers.get("content-length"));
    let received = 0;
    const counter = new TransformStream<Uint8Array, Uint8Array>({
      transform(chunk, output) {
        received += chunk.length;
        report({ text: `${formatBytes(received)} received…`, fraction: total ? received / total : undefined, cancel });
        output.enqueue(chunk);
      },
    });
    const body = response.body?.pipeThrough(counter);
    try {
      if (file) await body?.pipeTo(await file.createWritable());
      else saveFile([await new Response(body).blob()], name);
    } catch (error) {
      request.signal.throwIfAborted();
      throw new Error(`The download broke off after ${formatBytes(received)}: ${(error as Error).message}`);
    }
    return `${formatBytes(received)} saved.`;
  });
}
