// The current user. Polling `/quorlite/me` detects a revoked password or token, and changed permissions.

import { signal } from "@preact/signals";
import { authorization, fetchJson, HttpError } from "../api/request";

export interface CurrentUser {
  /** Null for an anonymous client. */
  user: string | null;
  permissions: string[];
  /** Present if the user is restricted to some tables, e.g. `["reading:select"]`. */
  grants?: string[];
}

/** Null until the node has accepted the client. */
export const currentUser = signal<CurrentUser | null>(null);

/** While it is set, the login form replaces the page, and shows this reason. */
export const loginPrompt = signal<{ reason: string } | null>(null);

export const hasPermission = (permission: string): boolean =>
  currentUser.value?.permissions.includes(permission) === true;

/** A user who is restricted to some tables cannot send `PRAGMA foreign_keys`, so the cluster setting applies. */
export const isRestricted = (): boolean => currentUser.value?.grants !== undefined;

/** Returns null if the node rejects the `Authorization` header, or requires one. */
async function fetchUser(header: string | null, signal?: AbortSignal): Promise<CurrentUser | null> {
  try {
    const me = await fetchJson<CurrentUser>("/quorlite/me", {
      signal,
      headers: header ? { authorization: header } : {},
    });
    // If anonymous clients may open the console, the node treats invalid credentials as anonymous.
    return header && me.user === null ? null : me;
  } catch (error) {
    if (error instanceof HttpError && error.status === 401) return null;
    // The node does not accept requests under this host name, and explains why.
    if (error instanceof HttpError && error.status === 403) loginPrompt.value = { reason: error.message };
    throw error;
  }
}

export async function refreshUser(signal: AbortSignal): Promise<void> {
  const me = await fetchUser(authorization.value, signal);
  if (me) {
    if (JSON.stringify(me) !== JSON.stringify(currentUser.value)) currentUser.value = me;
    return;
  }
  const reason = "You were logged out, because your password, token or permissions have changed.";
  loginPrompt.value = { reason: authorization.value ? reason : "" };
  authorization.value = null;
  sessionStorage.removeItem("authorization");
}

/** Logs in with an `Authorization` header. Throws if the node rejects it. */
export async function logIn(header: string): Promise<void> {
  const me = await fetchUser(header);
  if (!me) throw new Error("The credentials are invalid, or the user does not have the ui permission.");
  sessionStorage.setItem("authorization", header);
  // The same user gets unsaved work back, but another user must not see it.
  if (currentUser.value?.user && currentUser.value.user !== me.user) return location.reload();
  authorization.value = header;
  currentUser.value = me;
  loginPrompt.value = null;
}

/** Reloads the page, so that no data remains in it. */
export function logOut(): void {
  sessionStorage.removeItem("authorization");
  location.reload();
}
