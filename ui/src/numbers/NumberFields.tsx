import { TagsInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { KnownTags } from "../components/KnownTags";
import { Advanced } from "../forms";
import { errorsAt } from "../lib/fields";
import { type NumberSubject, numbersQuery } from "./queries";

interface NumberForm {
  expect: string[];
  usual: string[];
}

interface NumberEditor {
  form: NumberForm;
  set: (change: Partial<NumberForm>) => void;
  errors: Parameters<typeof errorsAt>[0];
  stored: { id: string } | null;
}

/** A bound to start from: none of what was zero, and otherwise about half of the last value. */
function suggestBound(name: string, value: number): string[] {
  if (value === 0) return [`${name}<=0`];
  const half = Number.isInteger(value) ? Math.ceil(value / 2) : value / 2;
  return half >= 0.001 && half < 1e15 ? [`${name}>=${Number(half.toPrecision(1))}`] : [];
}

/** The inputs for `expect` and `usual`, which suggest the numbers in the last output. */
export function NumberFields({
  kind,
  editor: { form, set, errors, stored },
}: {
  kind: NumberSubject["kind"];
  editor: NumberEditor;
}) {
  const { data } = useQuery({
    ...numbersQuery({ kind, id: stored?.id ?? "" }, true),
    enabled: stored !== null,
    retry: false,
  });
  const found = Object.entries(data?.suggestions ?? {});
  const used = [...form.expect, ...form.usual];
  return (
    <Advanced
      title="Numbers in the output"
      summary={used.join(", ") || "Not checked"}
      open={used.length > 0}
    >
      <p className="dim wrap" style={{ gridColumn: "span 12", margin: 0 }}>
        {found.length > 0
          ? `The last output has ${found.map((pair) => pair.join("=")).join(", ")}.`
          : "To notice a success that did nothing, have each run print rows=1204, or return JSON with a field such as rows."}
      </p>
      <KnownTags
        style={{ gridColumn: "span 6" }}
        label="Bounds"
        description="A run fails if it breaks one, such as rows>=1."
        placeholder="Type and press Enter"
        splitChars={[]}
        known={found.flatMap(([name, value]) => suggestBound(name, value))}
        value={form.expect}
        error={errorsAt(errors, "expect")}
        onChange={(expect) => set({ expect })}
      />
      <TagsInput
        style={{ gridColumn: "span 6" }}
        label="Warn if unusual"
        description="Names of numbers. Learning their range takes a week."
        placeholder="Type and press Enter"
        isDuplicate={(name, names) => names.includes(name)}
        data={[...found.map(([name]) => name), "duration"]}
        value={form.usual}
        error={errorsAt(errors, "usual")}
        onChange={(usual) => set({ usual })}
      />
    </Advanced>
  );
}
