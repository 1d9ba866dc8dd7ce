import { Select } from "@mantine/core";
import type { Sort } from "./query";

const ORDERS: readonly { value: Sort; label: string }[] = [
  { value: "name", label: "Name (A-Z)" },
  { value: "-name", label: "Name (Z-A)" },
  { value: "next_fire_at", label: "Next run (soonest)" },
  { value: "-next_fire_at", label: "Next run (latest)" },
  { value: "last_result", label: "Failing first" },
  { value: "-last_result", label: "Failing last" },
  { value: "-created_at", label: "Newest first" },
  { value: "created_at", label: "Oldest first" },
  { value: "-updated_at", label: "Recently updated" },
  { value: "updated_at", label: "Least recently updated" },
];

/** Selects the sort order of the job list. It offers more orders than the column headers do. */
export function OrderSelect({ sort, onSort }: { sort: Sort; onSort: (sort: Sort) => void }) {
  return (
    <Select
      w={148}
      size="xs"
      aria-label="Sort by"
      data={[...ORDERS]}
      maxDropdownHeight={340}
      value={sort}
      allowDeselect={false}
      onChange={(value) => value && onSort(value as Sort)}
    />
  );
}
