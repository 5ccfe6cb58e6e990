// Modal dialogs, including the confirmation dialog that explains an operation before it runs.

import { signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { curlCommand } from "../api/request";
import { copyToClipboard, showToast } from "./copy";
import { Identifier } from "./identifier";

export interface Confirmation {
  title: string;
  /** The effects of the operation, in up to three lines. */
  lines: ComponentChildren[];
  /** The HTTP request that performs the operation. */
  request?: { method: string; path: string; type?: string; body?: string };
  /** The label of the confirm button. It should repeat the verb from the title. */
  confirmLabel: string;
  kind: "main" | "danger" | "write";
  /** Text that the user must type to enable the confirm button. */
  requiredText?: string;
  run: () => Promise<unknown>;
}

/** The open confirmation dialog, if any. */
export const confirmation = signal<Confirmation | null>(null);

export function Dialog(props: { label: string; class?: string; onClose: () => void; children: ComponentChildren }) {
  const box = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const dialog = box.current;
    const previousFocus = document.activeElement;
    dialog?.showModal();
    return () => {
      dialog?.close();
      if (previousFocus instanceof HTMLElement) previousFocus.focus();
    };
  }, []);
  return (
    <dialog
      ref={box}
      class={props.class}
      aria-label={props.label}
      onCancel={(event) => {
        event.preventDefault();
        props.onClose();
      }}
      onClick={(event) => event.target === box.current && props.onClose()}
    >
      <div>{props.children}</div>
    </dialog>
  );
}

export function Confirm() {
  const options = confirmation.value;
  return options && <ConfirmDialog key={options.title} options={options} />;
}

function ConfirmDialog({ options }: { options: Confirmation }) {
  const [state, setState] = useState({ busy: false, error: "", typed: "" });
  const close = () => (confirmation.value = null);
  const run = async () => {
    setState((current) => ({ ...current, busy: true, error: "" }));
    try {
      await options.run();
      if (confirmation.value === options) close();
    } catch (error) {
      const { message } = error as Error;
      if (confirmation.value !== options) showToast(message, "alert");
      setState((current) => ({ ...current, busy: false, error: message }));
    }
  };
  const { request, requiredText } = options;
  return (
    <Dialog label={options.title} onClose={close}>
      <h2>
        <Identifier name={options.title} />
      </h2>
      <ul>
        {options.lines.map((line) => (
          <li>{line}</li>
        ))}
      </ul>
      {request && (
        <p class="request">
          <code>{`${request.method} ${request.path} ${request.body ?? ""}`}</code>
          <button type="button" onClick={() => copyToClipboard(curlCommand(request.path, request))}>
            Copy as curl
          </button>
        </p>
      )}
      {state.error && (
        <p class="error" role="alert">
          {state.error}
        </p>
      )}
      <form
        onSubmit={(event) => {
          event.preventDefault();
          void run();
        }}
      >
        {requiredText && (
          <label class="typed">
            Type <code>{requiredText}</code>
            <input
              value={state.typed}
              onInput={(event) => setState({ ...state, typed: event.currentTarget.value })}
              autocomplete="off"
              spellcheck={false}
            />
          </label>
        )}
        <button type="button" class="plain" onClick={close} autofocus>
          {state.busy ? "Hide" : "Cancel"}
        </button>
        <button
          class={options.kind}
          disabled={state.busy || (requiredText !== undefined && state.typed !== requiredText)}
        >
          {state.busy ? "Working…" : options.confirmLabel}
        </button>
      </form>
    </Dialog>
  );
}

/** The text that the value dialog shows, if it is open. */
export const shownValue = signal<string | null>(null);

export function ValueDialog() {
  const text = shownValue.value;
  if (text === null) return null;
  const close = () => (shownValue.value = null);
  return (
    <Dialog label="Full value" class="value" onClose={close}>
      <pre tabIndex={0}>{text}</pre>
      <form>
        <button type="button" class="plain" onClick={() => copyToClipboard(text)}>
          Copy
        </button>
        <button type="button" class="plain" onClick={close} autofocus>
          Close
        </button>
      </form>
    </Dialog>
  );
}
