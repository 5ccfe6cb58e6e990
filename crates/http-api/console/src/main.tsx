// Application shell: the top bar, hash routing, dialogs and keyboard shortcuts.

import { computed, effect, signal } from "@preact/signals";
import { type ComponentChildren, render } from "preact";

import { sendRequest } from "./api/request";
import { EventsPage } from "./activity/events";
import { StatementsPage } from "./activity/statements";
import { ClusterName, loadClusterName } from "./cluster/name";
import { BackupPage, isBackupProblem } from "./backup/page";
import { ClusterPage, OtherConsoles, PageLink, currentHealth } from "./cluster/page";
import { consoleUrl } from "./cluster/nodes";
import {
  localId,
  isLeader,
  isReplica,
  leader,
  isRemoved,
  isStatusDenied,
  members,
  offlineSince,
  problems,
  status,
  watchCluster,
} from "./cluster/state";
import { edits } from "./data/edits";
import { DataPage } from "./data/page";
import { LoginPage, UserMenu } from "./login/page";
import { currentUser, hasPermission, loginPrompt } from "./login/user";
import { QueryPage } from "./query/page";
import { TransactionBanner } from "./query/transaction-banner";
import { transaction } from "./query/transaction";
import { toast } from "./ui/copy";
import { Confirm, shownValue, ValueDialog } from "./ui/dialog";
import { Message } from "./ui/message";
import { isOperationRunning, Operations } from "./ui/operations";
import { activeDialog, CommandPalette, ShortcutsDialog } from "./ui/palette";
import { toggleTheme } from "./ui/theme";
import { installShortcuts } from "./ui/keys";
import { Menu, MenuButton } from "./ui/menu";

const PAGES = {
  cluster: ClusterPage,
  query: QueryPage,
  data: DataPage,
  statements: StatementsPage,
  events: EventsPage,
  backup: BackupPage,
};
type PageName = keyof typeof PAGES;

const isLoggedIn = computed(() => currentUser.value !== null && !loginPrompt.value);

const route = signal(location.hash.slice(1));
addEventListener("hashchange", () => (route.value = location.hash.slice(1)));

/** A link that was typed by hand can contain a `%` that is not an escape. */
function decodeSegment(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}

function parseRoute(): { name: PageName; rest: string[] } {
  const [name = "", ...rest] = route.value.split("/");
  const home = isStatusDenied.value && hasPermission("query") ? "data" : "cluster";
  return { name: Object.hasOwn(PAGES, name) ? (name as PageName) : home, rest: rest.map(decodeSegment) };
}

async function showLicenses(): Promise<void> {
  shownValue.value = await (await sendRequest("/licenses")).text();
}

/** Shows the ID and role of the node that serves this console. Its menu links to the consoles of the other nodes. */
function NodeBadge() {
  const problem = offlineSince.value
    ? "unreachable"
    : isRemoved.value
      ? "removed"
      : status.value && !leader.value
        ? "no leader"
        : "";
  const role = problem || (isLeader.value ? "leader" : isReplica.value ? "read replica" : "follower");
  const actions = () => [
    ...members.value
      .filter((member) => member.id !== localId.value && member.api_addr)
      .map((member) => ({ name: `Open ${member.id}'s console`, href: consoleUrl(member, location.hash) })),
    { name: `Version ${status.value?.build.version.replace(/^v/, "")}`, run: showLicenses },
  ];
  if (!localId.value) return null;
  return (
    <MenuButton
      label={`This console is served by ${localId.value}, ${role}. Open another node's console`}
      class={`here ${problem ? "bad" : isLeader.value ? "is-leader" : ""}`}
      actions={actions}
    >
      <b>{localId.value}</b> <i>{role}</i>
    </MenuButton>
  );
}

function TopBar({ name }: { name: PageName }) {
  return (
    <header class="top">
      <a class="brand" href="#cluster">
        <svg viewBox="0 0 18 18" aria-hidden="true">
          <path class="lead" d="M3 4.5h11" />
          <path d="M6 9h8M1 13.5h13" />
          <path d="M15.5 1v16" />
        </svg>
        <ClusterName />
      </a>
      <nav class="pages" aria-label="Pages" hidden={!isLoggedIn.value}>
        {Object.keys(PAGES).map((page) => (
          <a href={`#${page}`} aria-current={page === name ? "page" : undefined}>
            {page.replace(/^./, (letter) => letter.toUpperCase())}
          </a>
        ))}
      </nav>
      <NodeBadge />
      {isLoggedIn.value && <UserMenu />}
      <button class="find" hidden={!isLoggedIn.value} onClick={() => (activeDialog.value = "palette")}>
        Go to… <kbd>Ctrl K</kbd>
      </button>
      <button class="icon" aria-label="Toggle theme" onClick={toggleTheme}>
        <svg viewBox="0 0 16 16" aria-hidden="true">
          <circle cx="8" cy="8" r="6.2" />
          <path class="fill" d="M8 1.8a6.2 6.2 0 0 1 0 12.4z" />
        </svg>
      </button>
    </header>
  );
}

/** Shows critical cluster problems, unless the headline of the current page shows them. */
function OutageBanner({ name }: { name: PageName }) {
  const health = currentHealth(problems.value.filter((problem) => name !== "backup" || !isBackupProblem(problem)));
  if ((name === "cluster" && isLoggedIn.value) || health.level !== "critical") return null;
  return (
    <p class="banner" role="status">
      <b>{health.title}</b> <Message text={health.text} /> <PageLink page={health.page} />
      {health.showOtherConsoles && <OtherConsoles />}
    </p>
  );
}

function Console() {
  const { name, rest } = parseRoute();
  const Page: (props: { rest: string[] }) => ComponentChildren = PAGES[name];
  return (
    <>
      <a
        class="skip"
        href="#main"
        onClick={(event) => {
          event.preventDefault();
          document.querySelector<HTMLElement>("main")?.focus();
        }}
      >
        Skip to content
      </a>
      <TopBar name={name} />
      <OutageBanner name={name} />
      {isLoggedIn.value && <TransactionBanner />}
      {isLoggedIn.value && <Operations />}
      <main id="main" tabIndex={-1}>
        {loginPrompt.value && <LoginPage />}
        {isLoggedIn.value && <Page rest={rest} />}
      </main>
      <p class="toast" role={toast.value?.role ?? "status"} hidden={!toast.value}>
        {toast.value?.text}
      </p>
      {isLoggedIn.value && [<Confirm />, <ValueDialog />, <CommandPalette />]}
      <ShortcutsDialog />
      <Menu />
    </>
  );
}

effect(() => {
  const health = currentHealth();
  const title = health.level ? health.title.replace(/\.$/, "") : leader.value ? `${leader.value} is the leader` : "";
  document.title = title ? `${title} · Quorlite` : "Quorlite";
});
installShortcuts();
void loadClusterName();
watchCluster();
addEventListener("beforeunload", (event) => {
  const isTransactionAtRisk = transaction.value !== null && transaction.value.status !== "failed";
  if (edits.value.size > 0 || isTransactionAtRisk || isOperationRunning.value) event.preventDefault();
});
const app = document.createElement("div");
app.id = "app";
document.body.append(app);
render(<Console />, app);
