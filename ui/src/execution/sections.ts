import type { OutputChunkOut } from "../api/schema";
import { count } from "../lib/text";
import { interpret, type Span, textOf } from "./terminal";

/** The maximum number of characters that the viewer keeps in memory. */
export const MAX_SHOWN = 1_200_000;

/** Consecutive output of one attempt. */
export interface Section extends OutputChunkOut {
  /** Whether the viewer has dropped earlier text to stay within `MAX_SHOWN`. */
  clipped?: boolean;
}

/** Adds chunks to the sections, and drops the oldest text beyond `limit`. */
export function appendChunks(before: Section[], chunks: OutputChunkOut[], limit = MAX_SHOWN) {
  const sections = [...before];
  for (const chunk of chunks) {
    const last = sections.at(-1);
    if (last?.attempt === chunk.attempt && chunk.omitted === 0) {
      sections[sections.length - 1] = { ...last, text: last.text + chunk.text };
    } else {
      sections.push(chunk);
    }
  }
  let remaining = limit;
  for (const [index, section] of [...sections.entries()].reverse()) {
    if (section.text.length > remaining) {
      const text = section.text.slice(section.text.length - remaining);
      return [{ ...section, text, clipped: true }, ...sections.slice(index + 1)];
    }
    remaining -= section.text.length;
  }
  return sections;
}

/** Each coloured span is a DOM element, so only this many of the last ones keep their colours. */
const MAX_SPANS = 5_000;

/** The separator line for omitted output or a new attempt; empty if there is neither. */
function heading(section: Section, previous: Section | undefined): string {
  const omitted = section.clipped
    ? "earlier output hidden"
    : section.omitted > 0 && `${count(section.omitted, "byte")} omitted`;
  const attempt = section.attempt !== (previous?.attempt ?? 1) && `Attempt ${section.attempt}`;
  const note = [attempt, omitted].filter(Boolean).join(", ");
  const lineBreak = previous && !previous.text.endsWith("\n") ? "\n" : "";
  return note && `${lineBreak}— ${note} —\n`;
}

/** Renders the sections as styled spans, with their separator lines. */
export function spansOf(sections: readonly Section[]): Span[] {
  const spans = sections.flatMap((section, index) => [
    { text: heading(section, sections[index - 1]), style: "dim" },
    ...interpret(section.text),
  ]);
  return [{ text: textOf(spans.slice(0, -MAX_SPANS)), style: "" }, ...spans.slice(-MAX_SPANS)];
}

/** The sections as the program wrote them, with escape codes and everything that it redrew. */
export function rawText(sections: readonly Section[]): string {
  return sections
    .map((section, index) => heading(section, sections[index - 1]) + section.text)
    .join("");
}
