// Global keyboard shortcuts.

import { activeDialog } from "./palette";

const PAGES: Record<string, string> = {
  c: "cluster",
  q: "query",
  d: "data",
  s: "statements",
  e: "events",
  b: "backup",
};

const isTyping = (event: KeyboardEvent): boolean => {
  const target = event.composedPath()[0];
  return target instanceof HTMLElement && (target.matches("input, textarea, select") || target.isContentEditable);
};

export function installShortcuts(): void {
  let previousKey = "";
  addEventListener("keydown", (event) => {
    if ((event.ctrlKey || event.metaKey) && event.key.toLowerCase() === "k") {
      event.preventDefault();
      activeDialog.value = activeDialog.value === "palette" ? "" : "palette";
      return;
    }
    if (isTyping(event) || event.ctrlKey || event.metaKey || event.altKey || document.querySelector("dialog[open]"))
      return;
    const page = PAGES[event.key];
    if (previousKey === "g" && page) location.hash = page;
    else if (event.key === "?") activeDialog.value = "shortcuts";
    else if (event.key === "/") {
      const field = document.querySelector<HTMLElement>("main [data-search]");
      if (field) event.preventDefault();
      field?.focus();
    }
    previousKey = event.key;
  });
}
