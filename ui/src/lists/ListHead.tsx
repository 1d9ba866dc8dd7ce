import { Select } from "@mantine/core";
import { IconPlus } from "@tabler/icons-react";
import type { ReactNode } from "react";
import { useSession } from "../api/session";
import { Guarded } from "../components/Guarded";
import { LinkButton } from "../components/LinkButton";
import { count } from "../lib/text";
import { useTitle } from "../lib/useTitle";
import { useUrlState } from "../lib/useUrlState";
import type { ListKind } from "./kind";
import "./lists.css";

/** A list's heading, total, sort order and buttons. */
export function ListHead({
  kind,
  sort,
  counts,
  filtered,
  note,
  children,
}: {
  kind: ListKind;
  sort: string;
  counts: object | undefined;
  filtered: boolean;
  note?: ReactNode;
  /** The buttons before "New". */
  children: ReactNode;
}) {
  useTitle(kind.title);
  const [, change] = useUrlState();
  const { refusal } = useSession();
  const total = counts && Object.values(counts).reduce((sum, number) => sum + number, 0);
  return (
    <div className="page-head list-head">
      <h1>{kind.title}</h1>
      <span className="dim" role="status">
        {counts && `${filtered ? "Filtered from " : ""}${count(total, kind.noun)}`}
      </span>
      {note}
      <div className="actions">
        <Select
          w={148}
          size="xs"
          aria-label="Sort by"
          data={Object.entries(kind.sorts).map(([value, label]) => ({ value, label }))}
          maxDropdownHeight={400}
          value={sort}
          allowDeselect={false}
          onChange={(value) => change({ sort: value === "health" ? null : value })}
        />
        {children}
        <Guarded reason={refusal("define")}>
          {(disabled) => (
            <LinkButton
              to={`/${kind.noun}s/new`}
              leftSection={<IconPlus size={15} aria-hidden="true" />}
              disabled={disabled}
            >
              New {kind.noun}
            </LinkButton>
          )}
        </Guarded>
      </div>
    </div>
  );
}
