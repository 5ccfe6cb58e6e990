// Keeps the editor's text and the query history in the browser's storage.

import { signal } from "@preact/signals";

const ENTRIES_MAX = 100;

/** A browser stores about 5 million characters for a site. Entries that exceed this total last only until a reload. */
const STORED_CHARACTERS_MAX = 1_000_000;

export function loadStored<T>(name: string, fallback: T): T {
  try {
    return (JSON.parse(localStorage.getItem(name) ?? "null") as T | null) ?? fallback;
  } catch {
    return fallback;
  }
}

export function store(name: string, value: unknown): void {
  try {
    localStorage.setItem(name, JSON.stringify(value));
  } catch {
    // The storage is full. An outdated value must not come back after a reload.
    localStorage.removeItem(name);
  }
}

/** Newest first. */
export const history = signal<string[]>(loadStored("query.history", []));

export function setHistory(entries: string[]): void {
  history.value = entries;
  const stored = [];
  let characters = 0;
  for (const entry of entries) {
    if (characters + entry.length > STORED_CHARACTERS_MAX) continue;
    characters += entry.length;
    stored.push(entry);
  }
  store("query.history", stored);
}

export function addToHistory(text: string): void {
  const script = text.trim();
  if (script) setHistory([script, ...history.value.filter((entry) => entry !== script)].slice(0, ENTRIES_MAX));
}
