import { Button, Switch, TextInput } from "@mantine/core";
import { useIsMutating, useMutation } from "@tanstack/react-query";
import { useId, useState } from "react";
import { useSession } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import { Segments } from "../components/Segments";
import { download } from "../lib/download";
import { yamlOf } from "../lib/export";
import { parseFile, type Resources } from "./file";
import { APPLY_MUTATION_KEY, Plan } from "./Plan";
import { type BulkKind, hasEnded, readExport, readNamed, readSections } from "./reading";
import { requestPlan } from "./requests";

const DIRECTIONS = ["To a namespace", "To a file", "From a file"] as const;

/** Copies the named resources, or the whole namespace, to another namespace or to or from a file. */
export function Copy({ kind = "job", names }: { kind?: BulkKind; names?: readonly string[] }) {
  const { namespace: currentNamespace, namespaces } = useSession();
  const [direction, setDirection] = useState<(typeof DIRECTIONS)[number]>(DIRECTIONS[0]);
  const [targetNamespace, setTargetNamespace] = useState("");
  const [file, setFile] = useState<File>();
  const [paused, setPaused] = useState(false);
  const applying = useIsMutating({ mutationKey: APPLY_MUTATION_KEY }) > 0;
  const datalistId = useId();
  const importing = direction === "From a file";
  const namespace = direction === "To a namespace" ? targetNamespace.trim() : currentNamespace;

  async function read(): Promise<Resources> {
    if (importing && file) {
      return parseFile(new Uint8Array(await file.arrayBuffer()), await readSections());
    }
    if (!names) return readExport(currentNamespace);
    const items = (await readNamed(kind, names, currentNamespace)).filter(
      (item) => !hasEnded(item),
    );
    return {
      [`${kind}s`]: items.map(({ status, definition }) =>
        status === "paused" ? { ...definition, status } : definition,
      ),
    };
  }
  const plan = useMutation({
    mutationFn: async () => {
      const resources = await read();
      const items = resources[`${kind}s`];
      if (paused && items)
        resources[`${kind}s`] = items.map((item) => ({ ...item, status: "paused" }));
      if (direction !== "To a file") return requestPlan(resources, namespace);
      const text = await yamlOf(resources);
      download(`${currentNamespace}.yaml`, new Blob([text], { type: "application/yaml" }));
      return null;
    },
  });

  return (
    <div className="grid">
      <form
        className="grid"
        style={{ justifyItems: "start" }}
        inert={applying}
        onChange={() => plan.reset()}
        onSubmit={(event) => {
          event.preventDefault();
          plan.mutate();
        }}
      >
        <Segments
          label="Direction"
          data={names ? DIRECTIONS.slice(0, 2) : DIRECTIONS}
          value={direction}
          onChange={(chosen) => {
            setDirection(chosen);
            setFile(undefined);
          }}
        />
        <span className="dim">
          {importing
            ? "An export from another server, or a file for tocsin apply. Resources that it does not list are not changed."
            : kind === "monitor"
              ? "The selected monitors, without history. Each copy gets its own ping URL."
              : `${names ? "The selected jobs" : `The jobs, monitors and configuration of ${currentNamespace}`}, without secret values, history and jobs that have ended.`}
          {direction === "To a file" &&
            " To import the file, choose Copy > From a file on the Jobs page."}
        </span>
        {direction === "To a namespace" && (
          <TextInput
            label="Namespace"
            description="An existing or new namespace."
            list={datalistId}
            spellCheck={false}
            value={targetNamespace}
            onChange={(event) => setTargetNamespace(event.currentTarget.value)}
          />
        )}
        <datalist id={datalistId}>
          {namespaces.map(
            (other) => other !== currentNamespace && <option key={other} value={other} />,
          )}
        </datalist>
        {importing && (
          <input
            type="file"
            aria-label="YAML or JSON file"
            onChange={(event) => setFile(event.currentTarget.files?.[0])}
          />
        )}
        <Switch
          label={
            kind === "job"
              ? "Create jobs paused to avoid duplicate calls"
              : "Create monitors paused until their programs report to them"
          }
          checked={paused}
          onChange={(event) => setPaused(event.currentTarget.checked)}
        />
        <Button
          type="submit"
          variant="default"
          disabled={importing ? !file : !namespace}
          loading={plan.isPending}
        >
          {direction === "To a file" ? "Download" : "Preview changes"}
        </Button>
      </form>
      {plan.error && <ErrorNote error={plan.error} />}
      {plan.data && <Plan proposal={plan.data} />}
    </div>
  );
}
