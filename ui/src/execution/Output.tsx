import { ActionIcon, Button, TextInput } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import {
  IconChevronDown,
  IconChevronUp,
  IconCopy,
  IconDownload,
  IconSearch,
} from "@tabler/icons-react";
import { useMutation } from "@tanstack/react-query";
import { memo, useDeferredValue, useLayoutEffect, useMemo, useRef, useState } from "react";
import { messageOf } from "../api/problem";
import type { ExecutionOut } from "../api/schema";
import { Panel, SkeletonLines } from "../components/Panel";
import { showFailure } from "../components/Toasts";
import { copyText } from "../lib/copy";
import { download } from "../lib/download";
import { markMatches, type Piece } from "./search";
import { rawText, type Section, spansOf } from "./sections";
import { textOf } from "./terminal";
import { readAllOutput, useOutput } from "./useOutput";

/** The output of an execution, if it has any. */
export function Output({ execution }: { execution: ExecutionOut }) {
  const hasStarted = execution.open_attempt !== undefined || execution.attempts.length > 0;
  const { data, error } = useOutput(execution.id, hasStarted);
  const sections = data?.sections ?? [];
  if (sections.length === 0 && !execution.open_attempt && !error) return null;
  const status = error ? `Could not refresh: ${messageOf(error)}` : data?.live ? "Live" : undefined;
  return (
    <Panel title="Output" aside={status}>
      {!(data || error) ? (
        <SkeletonLines count={2} />
      ) : sections.length === 0 ? (
        <div className="dim">No output yet.</div>
      ) : (
        <OutputViewer execution={execution} sections={sections} />
      )}
    </Panel>
  );
}

/** Follows the end of the output, unless the user has scrolled up or is searching. */
export function OutputViewer({
  execution,
  sections,
}: {
  execution: ExecutionOut;
  sections: Section[];
}) {
  const spans = useMemo(() => spansOf(sections), [sections]);
  const [searchText, setSearchText] = useState("");
  const query = useDeferredValue(searchText.trim());
  const { pieces, marked, total } = useMemo(() => markMatches(spans, query), [spans, query]);
  const [selectedMatch, setSelectedMatch] = useState(0);
  const current = Math.min(selectedMatch, marked - 1);
  const step = (by: number) => marked > 0 && setSelectedMatch((current + by + marked) % marked);

  const box = useRef<HTMLPreElement>(null);
  const following = useRef(true);
  useLayoutEffect(() => {
    if (spans && !query && following.current) box.current?.scrollTo(0, box.current.scrollHeight);
  }, [spans, query]);
  useLayoutEffect(() => {
    const mark = query && current >= 0 && box.current?.querySelector<HTMLElement>("[data-current]");
    if (!mark) return;
    box.current?.scrollTo(0, mark.offsetTop - box.current.clientHeight / 2);
    box.current?.parentElement?.scrollIntoView({ block: "nearest" });
  }, [query, current]);

  const save = useMutation({
    mutationFn: async () => new Blob([rawText(await readAllOutput(execution.id))]),
    onSuccess: (file) => download(`${execution.job_name}-${execution.id}.log`, file),
    onError: (error) => showFailure("Download failed", error),
  });
  const copy = async () =>
    notifications.show(
      (await copyText(textOf(spans)))
        ? { message: "Output copied" }
        : { color: "red", message: "Clipboard access is blocked" },
    );
  const matchCounter = `${(total - marked + current + 1).toLocaleString("en")} of ${total.toLocaleString("en")}`;
  return (
    <>
      <div className="output-tools">
        <TextInput
          size="xs"
          type="search"
          data-page-search
          aria-label="Search the output"
          placeholder="Search"
          leftSection={<IconSearch size={14} aria-hidden="true" />}
          value={searchText}
          onChange={(event) => {
            setSearchText(event.currentTarget.value);
            setSelectedMatch(0);
          }}
          onKeyDown={(event) => event.key === "Enter" && step(event.shiftKey ? -1 : 1)}
        />
        <ActionIcon
          variant="default"
          size={30}
          aria-label="Previous match"
          disabled={!marked}
          onClick={() => step(-1)}
        >
          <IconChevronUp size={15} aria-hidden="true" />
        </ActionIcon>
        <ActionIcon
          variant="default"
          size={30}
          aria-label="Next match"
          disabled={!marked}
          onClick={() => step(1)}
        >
          <IconChevronDown size={15} aria-hidden="true" />
        </ActionIcon>
        <span className="dim num nowrap output-count" aria-live="polite">
          {query && (total ? matchCounter : "No matches")}
        </span>
        <Button.Group>
          <Button
            variant="default"
            leftSection={<IconCopy size={14} aria-hidden="true" />}
            onClick={() => void copy()}
          >
            Copy
          </Button>
          <Button
            variant="default"
            leftSection={<IconDownload size={14} aria-hidden="true" />}
            loading={save.isPending}
            onClick={() => save.mutate()}
          >
            Download
          </Button>
        </Button.Group>
      </div>
      <pre
        ref={box}
        className="code wrap output"
        // biome-ignore lint/a11y/noNoninteractiveTabindex: it scrolls with the keyboard
        tabIndex={0}
        onScroll={({ currentTarget: { scrollHeight, scrollTop, clientHeight } }) => {
          following.current = scrollHeight - scrollTop - clientHeight < 20;
        }}
      >
        <Pieces pieces={pieces} current={current} />
      </pre>
    </>
  );
}

const Pieces = memo(function Pieces({ pieces, current }: { pieces: Piece[]; current: number }) {
  return pieces.map(({ text, style, match }, index) => {
    const Tag = match === undefined ? "span" : "mark";
    return (
      <Tag key={index} className={style} data-current={match === current || undefined}>
        {text}
      </Tag>
    );
  });
});
