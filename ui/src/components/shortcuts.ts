import { useEffect, useRef } from "react";
import { useNavigate } from "react-router";
import type { NavItem } from "../lib/nav";
import { singleKeys } from "../lib/prefs";

interface ShortcutOptions {
  items: readonly NavItem[];
  openPalette: () => void;
  openHelp: () => void;
  refresh: () => void;
}

/** The global shortcuts, as the help dialog lists them. */
export const GENERAL_KEYS = [
  { keys: ["Ctrl", "K"], does: "Search and commands" },
  { keys: ["?"], does: "Show shortcuts" },
  { keys: ["/"], does: "Focus search" },
  { keys: ["n"], does: "New job" },
  { keys: ["r"], does: "Refresh" },
] as const;

export const LIST_KEYS = [
  { keys: ["j"], does: "Next row" },
  { keys: ["k"], does: "Previous row" },
  { keys: ["Enter"], does: "Open row" },
  { keys: ["x"], does: "Select row" },
  { keys: ["a"], does: "Acknowledge incident" },
  { keys: ["Esc"], does: "Clear selection" },
] as const;

export const JOB_KEYS = [
  { keys: ["t"], does: "Run job…" },
  { keys: ["p"], does: "Pause or resume…" },
  { keys: ["e"], does: "Edit" },
] as const;

function isTyping(event: KeyboardEvent): boolean {
  const target = event.target as HTMLElement | null;
  return Boolean(
    target?.closest("input, textarea, select, [contenteditable], [role=dialog], [role=menu]"),
  );
}

/** Registers the global shortcuts: Ctrl-K, `?`, `/`, `n`, `r`, and `g` plus a page's letter. */
export function useShortcuts({ items, openPalette, openHelp, refresh }: ShortcutOptions): void {
  const navigate = useNavigate();
  const latest = useRef({ items, openPalette, openHelp, refresh });
  useEffect(() => {
    latest.current = { items, openPalette, openHelp, refresh };
  });
  useEffect(() => {
    let prefixPressedAt = 0;
    const onKey = (event: KeyboardEvent) => {
      const options = latest.current;
      if ((event.ctrlKey || event.metaKey) && event.key.toLowerCase() === "k") {
        event.preventDefault();
        options.openPalette();
        return;
      }
      if (event.ctrlKey || event.metaKey || event.altKey || isTyping(event)) return;
      if (!singleKeys.get()) return;
      if (Date.now() - prefixPressedAt < 1_200) {
        prefixPressedAt = 0;
        const item = options.items.find((page) => page.key === event.key);
        if (item) {
          event.preventDefault();
          event.stopImmediatePropagation();
          void navigate(item.path);
          return;
        }
      }
      if (event.key === "g") {
        prefixPressedAt = Date.now();
      } else if (event.key === "?") {
        options.openHelp();
      } else if (event.key === "r") {
        options.refresh();
      } else if (event.key === "n") {
        void navigate("/jobs/new");
      } else if (event.key === "/") {
        const search = document.querySelector<HTMLInputElement>("[data-page-search]");
        event.preventDefault();
        if (search) search.focus();
        else options.openPalette();
      }
    };
    // Listen in the capture phase, so that the letter after `g` does not trigger a page's shortcut.
    window.addEventListener("keydown", onKey, true);
    return () => window.removeEventListener("keydown", onKey, true);
  }, [navigate]);
}

/** Registers a page's shortcuts. They are ignored in inputs, dialogs and menus. */
export function usePageShortcuts(bindings: Record<string, () => void>): void {
  const latest = useRef(bindings);
  useEffect(() => {
    latest.current = bindings;
  });
  useEffect(() => {
    const onKey = (event: KeyboardEvent) => {
      if (event.ctrlKey || event.metaKey || event.altKey || isTyping(event)) return;
      const handler = latest.current[event.key];
      if (!handler || (event.key.length === 1 && !singleKeys.get())) return;
      // Let a focused link or button handle Enter itself.
      if (event.key === "Enter" && (event.target as HTMLElement).closest("a, button")) return;
      event.preventDefault();
      handler();
    };
    window.addEventListener("keydown", onKey);
    return () => window.removeEventListener("keydown", onKey);
  }, []);
}
