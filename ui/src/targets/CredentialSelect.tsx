import { TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useId, useState } from "react";
import { credentialsQuery } from "../credentials/query";
import { errorsAt } from "../lib/fields";
import type { FieldsProps } from "./kind";

/** A text input with suggestions, because a key that is limited to tags cannot list credentials. */
export function CredentialSelect({ value, onChange, errors }: FieldsProps<{ credential: string }>) {
  const list = useId();
  const [focused, setFocused] = useState(false);
  const { data } = useQuery({ ...credentialsQuery, enabled: focused });
  return (
    <>
      <TextInput
        style={{ gridColumn: "span 12" }}
        label="Stored credential"
        description="For OAuth2, Google, AWS, a client certificate or a private CA."
        list={list}
        spellCheck={false}
        autoComplete="off"
        value={value.credential}
        error={errorsAt(errors, "target.credential")}
        onFocus={() => setFocused(true)}
        onChange={(event) => onChange({ credential: event.currentTarget.value })}
      />
      <datalist id={list}>
        {data?.items.map((credential) => (
          <option
            key={credential.name}
            value={credential.name}
            label={credential.origins.join(" ")}
          />
        ))}
      </datalist>
    </>
  );
}
