// Toast messages, copying to the clipboard, and saving files.

import { signal } from "@preact/signals";

/** An alert reports a failure. */
type ToastRole = "status" | "alert";

/** The current toast message. It appears briefly at the bottom of the page, and screen readers announce it. */
export const toast = signal<{ text: string; role: ToastRole } | null>(null);
let timer = 0;

export function showToast(text: string, role: ToastRole = "status"): void {
  toast.value = { text, role };
  clearTimeout(timer);
  timer = setTimeout(() => (toast.value = null), 4000);
}

export async function copyToClipboard(text: string, successMessage = "Copied."): Promise<void> {
  if (navigator.clipboard) {
    await navigator.clipboard.writeText(text);
  } else {
    // The Clipboard API is available only in secure contexts, so fall back to `execCommand`.
    const field = document.createElement("textarea");
    field.value = text;
    (document.querySelector("dialog[open]") ?? document.body).append(field);
    field.select();
    document.execCommand("copy");
    field.remove();
  }
  showToast(successMessage);
}

export function saveFile(parts: BlobPart[], name: string): void {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob(parts, { type: "application/octet-stream" }));
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}
