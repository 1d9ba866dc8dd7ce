import { Button } from "@mantine/core";
import { useState } from "react";
import { Segments } from "../components/Segments";

/** A choice of kinds. The `rare` ones are behind "More", unless one of them is chosen. */
export function KindChoice<T extends string>({
  subject,
  data,
  rare,
  value,
  onChange,
}: {
  subject: "Schedule" | "Target";
  data: readonly { value: T; label: string }[];
  rare: readonly T[];
  value: T;
  onChange: (value: T) => void;
}) {
  const [showsAll, setShowsAll] = useState(rare.includes(value));
  const isShown = (kind: T) => showsAll || kind === value || !rare.includes(kind);
  return (
    <div className="kind-choice">
      <Segments
        label={`${subject} type`}
        data={data.filter((choice) => isShown(choice.value))}
        value={value}
        onChange={onChange}
      />
      <Button
        variant="subtle"
        color="gray"
        size="compact-sm"
        aria-label={`${showsAll ? "Fewer" : "More"} ${subject.toLowerCase()}s`}
        aria-expanded={showsAll}
        onClick={() => setShowsAll(!showsAll)}
      >
        {showsAll ? "Fewer" : "More"}
      </Button>
    </div>
  );
}
