import { TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { type ReactNode, useId, useState } from "react";
import { describeLimits, poolsQuery } from "./query";

interface Props {
  value: string;
  error: ReactNode;
  onChange: (pool: string) => void;
}

/** A text input with suggestions, because a key that is limited to tags cannot list pools. */
export function PoolInput({ value, error, onChange }: Props) {
  const list = useId();
  const [focused, setFocused] = useState(false);
  const { data } = useQuery({ ...poolsQuery, enabled: focused });
  return (
    <>
      <TextInput
        style={{ gridColumn: "span 12" }}
        label="Pool"
        description="Shares concurrency and rate limits with other jobs."
        placeholder="none"
        list={list}
        spellCheck={false}
        autoComplete="off"
        value={value}
        error={error}
        onFocus={() => setFocused(true)}
        onChange={(event) => onChange(event.currentTarget.value)}
      />
      <datalist id={list}>
        {data?.items.map((pool) => (
          <option key={pool.name} value={pool.name} label={describeLimits(pool)} />
        ))}
      </datalist>
    </>
  );
}
