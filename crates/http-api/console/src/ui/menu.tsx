// A dropdown menu of actions.

import { signal } from "@preact/signals";
import type { ComponentChildren, TargetedMouseEvent } from "preact";
import { useEffect, useRef } from "preact/hooks";

export interface Action {
  name: string;
  red?: boolean;
  href?: string;
  run?: () => void;
}

interface OpenMenu {
  actions: Action[];
  anchor: DOMRect;
  button: HTMLElement;
}

const openMenu = signal<OpenMenu | null>(null);

export function MenuButton(props: {
  label: string;
  actions: () => Action[];
  class?: string;
  children: ComponentChildren;
}) {
  const toggle = (event: TargetedMouseEvent<HTMLButtonElement>) => {
    const button = event.currentTarget;
    event.stopPropagation();
    openMenu.value =
      openMenu.value?.button === button
        ? null
        : { actions: props.actions(), anchor: button.getBoundingClientRect(), button };
  };
  return (
    <button type="button" class={props.class} aria-haspopup="menu" aria-label={props.label} onClick={toggle}>
      {props.children}
    </button>
  );
}

export const Dots = () => (
  <svg viewBox="0 0 16 16" aria-hidden="true">
    {[3, 8, 13].map((x) => (
      <circle class="fill" cx={x} cy="8" r="1.3" />
    ))}
  </svg>
);

/** Renders the open menu. The page contains one instance, which all menu buttons share. */
export function Menu() {
  const box = useRef<HTMLDivElement>(null);
  const menu = openMenu.value;
  useEffect(() => {
    const close = () => (openMenu.value = null);
    addEventListener("click", close);
    addEventListener("resize", close);
    return () => {
      removeEventListener("click", close);
      removeEventListener("resize", close);
    };
  }, []);
  useEffect(() => box.current?.querySelector<HTMLElement>("[role=menuitem]")?.focus(), [menu]);
  if (!menu) return null;
  const onKeyDown = (event: KeyboardEvent) => {
    const items = [...(box.current?.querySelectorAll<HTMLElement>("[role=menuitem]") ?? [])];
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (event.key === "Escape" || event.key === "Tab") {
      openMenu.value = null;
      menu.button.focus();
    }
    if (!step) return;
    event.preventDefault();
    items.at((items.indexOf(document.activeElement as HTMLElement) + step) % items.length)?.focus();
  };
  const fitsBelow = menu.anchor.bottom + menu.actions.length * 28 + 16 < innerHeight;
  const position = {
    right: `${Math.max(8, innerWidth - menu.anchor.right)}px`,
    ...(fitsBelow ? { top: `${menu.anchor.bottom + 4}px` } : { bottom: `${innerHeight - menu.anchor.top + 4}px` }),
  };
  return (
    <div class="menu" role="menu" ref={box} style={position} onKeyDown={onKeyDown}>
      {menu.actions.map(({ name, red, href, run }) =>
        href ? (
          <a role="menuitem" tabIndex={-1} href={href}>
            {name}
          </a>
        ) : (
          <button type="button" role="menuitem" tabIndex={-1} class={red ? "red" : ""} onClick={run}>
            {name}
          </button>
        ),
      )}
    </div>
  );
}
