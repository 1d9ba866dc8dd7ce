export const NEW_SCRIPT = "#!/bin/bash\nset -eo pipefail\n";

/**
 * The text of the script field after an edit, which has left the caret at `caret`.
 *
 * The lines that the editor begins with guard only what follows them. So what is pasted into them,
 * or typed before them, goes below them, and a `#!` line of its own replaces them.
 */
export function placeInScript(before: string, after: string, caret: number): string {
  const typed = after.startsWith(`${NEW_SCRIPT}#!`) ? after.slice(NEW_SCRIPT.length) : after;
  if (before.trim() !== NEW_SCRIPT.trim()) return typed;
  const size = after.length - before.length;
  const [head, rest] = [after.slice(0, caret), after.slice(caret)];
  const start = caret - size;
  if (size <= 0 || start < 0 || head.slice(0, start) + rest !== before) {
    // The paste has replaced a selection. What is left of the lines must not follow it.
    const isPaste = head.trim().includes("\n") && !before.startsWith(head);
    return isPaste && rest.includes("set -") ? head : typed;
  }
  const inserted = head.slice(start);
  if (!inserted.trim() || (size === 1 && start > 0)) return after;
  return inserted.trimStart().startsWith("#!") ? inserted.trimStart() : NEW_SCRIPT + inserted;
}
