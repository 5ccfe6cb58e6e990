// The Backup page: the status of automatic backups, downloads and restores.

import { useEffect, useRef, useState } from "preact/hooks";
import { apiUrl } from "../api/request";
import {
  databaseBytes,
  isReplica,
  members,
  isStatusDenied,
  nodeNow,
  type Problem,
  problems,
  status,
} from "../cluster/state";
import { describeProblems, type HealthSummary, parseDurationSeconds } from "../cluster/health";
import { consoleUrl } from "../cluster/nodes";
import { OtherProblems } from "../cluster/page";
import { readSchema, schema } from "../data/schema";
import { formatBytes, formatDestination, formatTime, formatCount, pluralize, formatDuration } from "../format";
import { hasPermission } from "../login/user";
import { copyToClipboard } from "../ui/copy";
import { Message } from "../ui/message";
import { confirmation } from "../ui/dialog";
import { isOperationRunning, startOperation } from "../ui/operations";
import { AutomaticBackups, ListedBackups } from "./automatic";
import { downloadBackup } from "./download";
import { type FileKind, detectFileKind, uploadFile, uploadPath } from "./upload";

/** The `auto_backups` section of `/status`. */
interface AutoBackups {
  upload_destination?: string;
  upload_interval?: string;
  last_upload_time?: string;
  last_index?: string;
  last_error?: string;
  /** Whether a change has gone without a backup for two intervals. */
  overdue?: boolean;
  /** Present if log archiving is enabled. */
  archive?: { recoverable_until: string | null; last_error: string | null };
}

/** Whether the headline of this page shows the problem, in place of the banner. */
export const isBackupProblem = ({ name, severity }: Problem): boolean =>
  severity === "critical" && /^(backup|archive)_/.test(name);

function summarizeBackups(auto: AutoBackups | undefined): HealthSummary {
  if (!auto && isReplica.value)
    return {
      level: "",
      title: "This read replica has no backup configuration.",
      text: "The voters manage automatic backups.",
    };
  const lastDownload = status.value?.last_backup_time;
  if (!auto) {
    const last = lastDownload ? ` The last backup was taken from this node at ${formatTime(lastDownload)}.` : "";
    return {
      level: "",
      title: "Automatic backups are disabled.",
      text: `Start each node with -auto-backup FILE, and the leader will upload backups automatically. Set "continuous": true in that file to enable point-in-time recovery. Alternatively, run the command below from cron.${last}`,
    };
  }
  const destination = formatDestination(auto.upload_destination ?? "");
  const interval = auto.upload_interval ?? "";
  const schedule = `The leader uploads a backup to ${destination} every ${formatDuration(parseDurationSeconds(interval))}.`;
  const { archive } = auto;
  if (archive?.last_error)
    return {
      level: "warn",
      title: `The log archive is behind${archive.recoverable_until ? `: it ends at ${formatTime(archive.recoverable_until)}` : ""}.`,
      text: `${archive.last_error}. ${schedule}`,
    };
  if (archive?.recoverable_until && !auto.last_error) {
    const lagSeconds = (nodeNow() - Date.parse(archive.recoverable_until)) / 1000;
    return {
      level: "",
      title: "Point-in-time recovery is available.",
      text: `You can restore to any time up to ${formatDuration(lagSeconds)} ago. The leader archives every write to ${destination}.`,
    };
  }
  const uploadedAt = Date.parse(auto.last_upload_time ?? "");
  if (auto.last_error)
    return {
      level: "warn",
      title: `Backups need attention${uploadedAt > 0 ? `; the last successful backup was at ${formatTime(uploadedAt)}` : ""}.`,
      text: `${auto.last_error}. ${schedule}`,
    };
  // Before the first upload, the server reports a time in year 1.
  if (!(uploadedAt > 0)) return { level: "warn", title: "No backup has been reported yet.", text: schedule };
  const age = (nodeNow() - uploadedAt) / 1000;
  const newEntries = (status.value?.store.raft?.applied_index ?? 0) - Number(auto.last_index ?? 0);
  const written =
    newEntries > 0
      ? `${pluralize(newEntries, "log entry has", "log entries have")} been written since the last backup.`
      : "Nothing has been written since the last backup.";
  return {
    level: auto.overdue ? "warn" : "",
    title: `Backed up ${formatDuration(age)} ago.`,
    text: `${schedule} ${written}`,
  };
}

interface ChoiceProps {
  /** The name of the radio group. Without it, the choice is a checkbox. */
  group?: string;
  label: string;
  description: string;
  checked: boolean;
  disabled?: boolean;
  onChange: (checked: boolean) => void;
}

function Choice({ group, label, description, onChange, ...state }: ChoiceProps) {
  return (
    <label class="choice">
      <input
        {...(group ? { type: "radio", name: group } : { type: "checkbox" })}
        {...state}
        onChange={(event) => onChange(event.currentTarget.checked)}
      />
      <b>{label}</b>
      <span>{description}</span>
    </label>
  );
}

function TableChoices({ tables, setTables }: { tables: string[]; setTables: (tables: string[]) => void }) {
  return (
    <fieldset class="tables">
      <legend>Only these tables</legend>
      {(schema.value?.tables ?? [])
        .filter((table) => table.type === "table")
        .map(({ name }) => (
          <label>
            <input
              type="checkbox"
              checked={tables.includes(name)}
              onChange={(event) =>
                setTables(event.currentTarget.checked ? [...tables, name] : tables.filter((option) => option !== name))
              }
            />{" "}
            {name}
          </label>
        ))}
    </fieldset>
  );
}

function Download() {
  const [format, setFormat] = useState<"sqlite3" | "sql">("sqlite3");
  const [options, setOptions] = useState({ vacuum: false, deleteMode: false, gzip: false, local: false });
  const [tables, setTables] = useState<string[]>([]);
  const bindOption = (name: keyof typeof options) => ({
    checked: options[name],
    onChange: (checked: boolean) => setOptions({ ...options, [name]: checked }),
  });
  const size = databaseBytes.value;
  // A vacuumed copy is always in DELETE journal mode.
  const fileQuery = [options.vacuum ? "vacuum" : options.deleteMode && "fmt=delete"];
  const sqlQuery = ["fmt=sql", tables.length > 0 && `tables=${tables.map(encodeURIComponent).join()}`];
  const query = [
    ...(format === "sql" ? sqlQuery : fileQuery),
    options.gzip && "compress",
    options.local && "noleader",
  ].filter(Boolean);
  const file = `backup.${format}${options.gzip ? ".gz" : ""}`;
  const href = `/db/backup${query.length ? `?${query.join("&")}` : ""}`;
  return (
    <section>
      <h2>Download</h2>
      <Choice
        group="format"
        label="SQLite file"
        description={size ? `${formatBytes(size)} on disk` : ""}
        checked={format === "sqlite3"}
        onChange={() => setFormat("sqlite3")}
      />
      <Choice
        group="format"
        label="SQL text"
        description={tables.length > 0 ? `only ${pluralize(tables.length, "table")}` : "all tables"}
        checked={format === "sql"}
        onChange={() => setFormat("sql")}
      />
      <details>
        <summary>More options</summary>
        {format === "sql" ? (
          <TableChoices tables={tables} setTables={setTables} />
        ) : (
          <>
            <Choice
              label="Vacuum"
              description="smaller; needs disk space for a second copy on the node"
              {...bindOption("vacuum")}
            />
            <Choice
              label="DELETE journal mode"
              description="can be opened from a read-only directory"
              {...bindOption("deleteMode")}
              checked={options.deleteMode || options.vacuum}
              disabled={options.vacuum}
            />
          </>
        )}
        <Choice label="gzip" description="decompress the file before you restore it" {...bindOption("gzip")} />
        <Choice
          label="From this node"
          description="bypasses the leader; may be missing the latest writes"
          {...bindOption("local")}
        />
      </details>
      <p>
        <button class="main" onClick={() => downloadBackup(href, file)}>
          Download
        </button>
      </p>
    </section>
  );
}

function Restore() {
  const [error, setError] = useState("");
  const [isDraggedOver, setDraggedOver] = useState(false);
  const fileInput = useRef<HTMLInputElement>(null);
  const nodeCount = members.value.length;
  const start = (file: File, kind: FileKind) =>
    startOperation(`Upload ${file.name}`, async (report) => {
      await uploadFile(file, kind, uploadPath(kind, nodeCount), report);
      void readSchema();
      return kind === "SQL text" ? `Executed ${file.name}.` : `Restored the database from ${file.name}.`;
    });
  const choose = async (file: File | undefined) => {
    setError("");
    if (!file) return;
    try {
      const kind = await detectFileKind(file);
      const scope = nodeCount === 1 ? "this node" : nodeCount ? `all ${nodeCount} nodes` : "all nodes";
      confirmation.value = {
        title: kind === "SQL text" ? `Run ${file.name}?` : `Replace the database with ${file.name}?`,
        lines: [
          kind === "SQL text"
            ? `The script runs atomically on ${scope}. The tables that it creates must not exist yet.`
            : `All current data will be overwritten on ${scope}.`,
          ...(kind === "SQLite file"
            ? [
                "If there is a -wal or -journal file next to this file, upload a copy made with the .backup command of sqlite3 instead.",
              ]
            : []),
          <>
            <button class="link" onClick={() => downloadBackup("/db/backup", "before.sqlite3")}>
              Download a backup of the current data
            </button>{" "}
            first.
          </>,
        ],
        request: { method: "POST", path: uploadPath(kind, nodeCount), body: `@${file.name}` },
        confirmLabel: kind === "SQL text" ? "Run script" : "Replace",
        kind: "danger",
        run: async () => {
          if (isOperationRunning.value) throw new Error("Wait until the running download or operation has ended.");
          void start(file, kind);
        },
      };
    } catch (cause) {
      setError((cause as Error).message);
    }
  };
  const drop = (event: DragEvent) => {
    event.preventDefault();
    setDraggedOver(false);
    void choose(event.dataTransfer?.files[0]);
  };
  return (
    <section>
      <h2>Restore from a file</h2>
      <div
        class={`upload drop ${isDraggedOver ? "over" : ""}`}
        onDragOver={(event) => {
          event.preventDefault();
          setDraggedOver(true);
        }}
        onDragLeave={() => setDraggedOver(false)}
        onDrop={drop}
      >
        <p>
          <span class="soft">Drop a SQLite file or SQL text here.</span>
          <button class="plain" onClick={() => fileInput.current?.click()}>
            Choose a file…
          </button>
        </p>
        <input
          ref={fileInput}
          type="file"
          hidden
          aria-label="File to load"
          onChange={(event) => {
            void choose(event.currentTarget.files?.[0]);
            event.currentTarget.value = "";
          }}
        />
      </div>
      {error && (
        <p class="error" role="alert">
          {error}
        </p>
      )}
      <p class="soft">
        Nothing changes until the file is fully uploaded and validated. It then replaces the database on{" "}
        {nodeCount === 1 ? "this node" : nodeCount ? `all ${formatCount(nodeCount)} nodes` : "all nodes"}.
      </p>
    </section>
  );
}

export function BackupPage() {
  useEffect(() => void readSchema(), []);
  const summary =
    describeProblems(problems.value.filter(isBackupProblem)) ??
    summarizeBackups(status.value?.auto_backups as AutoBackups | undefined);
  const isUnconfigured = status.value !== null && !status.value.auto_backups;
  const voter = members.value.find((member) => member.voter && member.reachable);
  const example = `quorlite backup download backup.sqlite3 --host ${apiUrl("/").slice(0, -1)}`;
  return (
    <section class="page backup">
      <div class={`headline ${summary.level}`}>
        <div role="status">
          <h1>{status.value ? summary.title : "Backup"}</h1>
          <p>{status.value && <Message text={summary.text} />}</p>
          {isStatusDenied.value && <p>Automatic backups and point-in-time recovery require the status permission.</p>}
          <OtherProblems health={summary} />
          {isUnconfigured && isReplica.value && voter && (
            <p>
              <a href={consoleUrl(voter, "#backup")}>Open this page on {voter.id}</a>
            </p>
          )}
          {isUnconfigured && !isReplica.value && (
            <p class="command">
              <code>{example}</code>
              <button onClick={() => copyToClipboard(example)}>Copy</button>
            </p>
          )}
        </div>
      </div>
      {status.value?.auto_backups &&
        (hasPermission("backup") ? <ListedBackups /> : <AutomaticBackups listing={null} />)}
      <div class="pair">
        {hasPermission("backup") ? (
          <Download />
        ) : (
          <p class="soft">Downloading backups requires the backup permission.</p>
        )}
        {hasPermission("load") ? <Restore /> : <p class="soft">Restoring the database requires the load permission.</p>}
      </div>
    </section>
  );
}
