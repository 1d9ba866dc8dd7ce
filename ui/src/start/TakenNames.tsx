import { Button, TextInput } from "@mantine/core";
import { useState } from "react";
import { Panel } from "../components/Panel";
import { suggestName } from "../forms/inputs";
import { listOf } from "./starts";

/** Asks whether a paste whose names exist is from another host, or a new version of the same file. */
export function TakenNames({
  names,
  onPrefix,
  onReplace,
}: {
  names: readonly string[];
  onPrefix: (prefix: string) => void;
  onReplace: () => void;
}) {
  const [host, setHost] = useState("");
  const stem = suggestName(host).slice(0, 39);
  return (
    <Panel title="Is this from another host?">
      <form
        className="grid"
        onSubmit={(event) => {
          event.preventDefault();
          onPrefix(stem);
        }}
      >
        <div className="wrap">These names exist already: {listOf(names)}.</div>
        <TextInput
          maw={360}
          label="Name of this host"
          description="It begins the new names, so that the existing ones stay as they are."
          placeholder="web-2"
          value={host}
          onChange={(event) => setHost(event.currentTarget.value)}
        />
        <div className="start-actions">
          <Button type="submit" size="sm" disabled={!stem}>
            Keep both
          </Button>
          <Button variant="default" size="sm" onClick={onReplace}>
            Same host: replace them
          </Button>
        </div>
      </form>
    </Panel>
  );
}
