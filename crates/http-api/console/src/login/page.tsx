// The login form, and the user's menu in the top bar.

import type { TargetedSubmitEvent } from "preact";
import { useState } from "preact/hooks";
import { authorization } from "../api/request";
import { MenuButton } from "../ui/menu";
import { currentUser, hasPermission, logIn, loginPrompt, logOut } from "./user";

function toAuthorization(form: FormData): string {
  if (form.get("token")) return `Bearer ${form.get("token")}`;
  const utf8 = new TextEncoder().encode(`${form.get("username")}:${form.get("password")}`);
  return `Basic ${btoa(String.fromCharCode(...utf8))}`;
}

export function LoginPage() {
  const [isBusy, setBusy] = useState(false);
  const submit = async (event: TargetedSubmitEvent<HTMLFormElement>) => {
    event.preventDefault();
    setBusy(true);
    await logIn(toAuthorization(new FormData(event.currentTarget))).catch(
      (error: Error) => (loginPrompt.value = { reason: error.message }),
    );
    setBusy(false);
  };
  return (
    <form class="login" method="post" onSubmit={submit}>
      <h1>Log in</h1>
      <label>
        Username <input name="username" autocomplete="username" autocapitalize="off" autofocus />
      </label>
      <label>
        Password <input name="password" type="password" autocomplete="current-password" />
      </label>
      <label>
        Or an API token <input name="token" type="password" autocomplete="off" pattern="[ -~]*" />
      </label>
      <p role="alert">{!isBusy && loginPrompt.value?.reason}</p>
      <button class="main" disabled={isBusy}>
        Log in
      </button>
      {currentUser.value?.user === null && (
        <button type="button" onClick={() => (loginPrompt.value = null)}>
          Cancel
        </button>
      )}
    </form>
  );
}

export function UserMenu() {
  const user = currentUser.value?.user;
  if (!user) {
    const isLimited = !["query", "execute", "status", "backup", "load", "leader-ops", "remove"].every(hasPermission);
    return isLimited ? <button onClick={() => (loginPrompt.value = { reason: "" })}>Log in</button> : null;
  }
  // Without a header of its own, the console uses credentials that the browser or a gateway adds.
  const action = authorization.value
    ? { name: "Log out", run: logOut }
    : { name: "Log in as another user", run: () => (loginPrompt.value = { reason: "" }) };
  return (
    <MenuButton label={`Logged in as ${user}`} class="user" actions={() => [action]}>
      <svg viewBox="0 0 16 16" aria-hidden="true">
        <circle cx="8" cy="5" r="2.8" />
        <path d="M2.5 14.5a5.5 4.5 0 0 1 11 0" />
      </svg>
      <span>{user}</span>
    </MenuButton>
  );
}
