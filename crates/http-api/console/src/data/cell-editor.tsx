// The field that overlays the cell being edited.

import { useLayoutEffect, useRef, useState } from "preact/hooks";

interface Props {
  box: DOMRect;
  text: string;
  /** Receives the text if the user has changed it. If it throws, the field stays open and shows the error. */
  onChange: (text: string) => void;
  onClose: () => void;
}

export function CellEditor({ box, text, onChange, onClose }: Props) {
  const field = useRef<HTMLTextAreaElement>(null);
  const [error, setError] = useState("");
  // Closing the field also blurs it, which must not apply the text after Esc.
  const isClosed = useRef(false);
  useLayoutEffect(() => {
    field.current?.focus();
    field.current?.setSelectionRange(text.includes("\n") ? text.length : 0, text.length);
  }, []);
  const close = () => {
    isClosed.current = true;
    onClose();
  };
  const apply = () => {
    if (isClosed.current || !field.current) return;
    try {
      if (field.current.value !== text) onChange(field.current.value);
      close();
    } catch (cause) {
      setError((cause as Error).message);
    }
  };
  const onKeyDown = (event: KeyboardEvent) => {
    event.stopPropagation();
    if (event.key === "Escape") close();
    if (event.key !== "Enter" || event.shiftKey || event.isComposing) return;
    event.preventDefault();
    apply();
  };
  const width = Math.min(innerWidth, Math.max(text.includes("\n") || error ? 320 : 120, box.width));
  const left = Math.max(0, Math.min(box.left, innerWidth - width));
  return (
    <div class="cell-field" style={{ left: `${left}px`, top: `${box.top}px`, width: `${width}px` }}>
      <textarea
        ref={field}
        class="mono"
        aria-label="New value"
        style={{ maxHeight: `min(30vh, ${innerHeight - box.top - 4}px)` }}
        defaultValue={text}
        spellcheck={false}
        onKeyDown={onKeyDown}
        onBlur={apply}
      />
      {error && <p role="alert">{error}</p>}
    </div>
  );
}
