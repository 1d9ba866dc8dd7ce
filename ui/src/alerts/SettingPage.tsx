import { Button, Text, TextInput } from "@mantine/core";
import { modals } from "@mantine/modals";
import { notifications } from "@mantine/notifications";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { useNavigate } from "react-router";
import { ApiError, messageOf } from "../api/problem";
import { useSession } from "../api/session";
import { Guarded } from "../components/Guarded";
import { errorsAt } from "../lib/form";

type Errors = readonly { field: string; message: string }[];

/** The page of a rule or a silence, new or not: a form, what it says in words, and its end. */
export function SettingPage({
  word,
  name,
  typed,
  setName,
  taken,
  save,
  remove,
  loses,
  aside,
  children,
}: {
  word: "rule" | "silence";
  /** `null`: a new one. */
  name: string | null;
  /** What a new one is to be called. */
  typed: string;
  setName: (name: string) => void;
  taken: readonly string[];
  save: () => Promise<unknown>;
  remove: () => Promise<void>;
  /** What follows from its deletion. */
  loses: string;
  aside: ReactNode;
  children: (errors: Errors) => ReactNode;
}) {
  const client = useQueryClient();
  const navigate = useNavigate();
  const refused = useSession().refusal("editor");
  const done = async (said: string) => {
    await client.invalidateQueries({ queryKey: [`${word}s`] });
    notifications.show({ message: said });
    await navigate(`/${word}s`);
  };
  const saving = useMutation({ mutationFn: save, onSuccess: () => done("Saved") });
  const removing = useMutation({
    mutationFn: remove,
    onSuccess: () => done("Deleted"),
    onError: (error) =>
      notifications.show({ color: "red", title: "Not deleted", message: messageOf(error) }),
  });
  const isTaken = name === null && taken.includes(typed.trim());
  const errors = saving.error instanceof ApiError ? saving.error.fields : [];
  return (
    <>
      <div className="page-head">
        <h1>{name ?? `New ${word}`}</h1>
        {name !== null && (
          <div className="actions">
            <Guarded reason={refused}>
              {(disabled) => (
                <Button
                  variant="default"
                  c={disabled ? undefined : "var(--bad)"}
                  disabled={disabled}
                  loading={removing.isPending}
                  onClick={() =>
                    modals.openConfirmModal({
                      title: `Delete ${name}?`,
                      children: <Text size="sm">{loses}</Text>,
                      labels: { confirm: "Delete", cancel: "Keep" },
                      confirmProps: { color: "red.8" },
                      onConfirm: () => removing.mutate(),
                    })
                  }
                >
                  Delete
                </Button>
              )}
            </Guarded>
          </div>
        )}
      </div>
      <div className="grid cols-main">
        <form
          className="panel"
          noValidate
          onSubmit={(event) => {
            event.preventDefault();
            if (!isTaken) saving.mutate();
          }}
        >
          {name === null && (
            <section className="form-section">
              <div className="fields">
                <TextInput
                  style={{ gridColumn: "span 6" }}
                  label="Name"
                  description="Must be unique."
                  spellCheck={false}
                  autoComplete="off"
                  value={typed}
                  error={
                    isTaken ? `A ${word} with this name already exists.` : errorsAt(errors, "name")
                  }
                  onChange={(event) => setName(event.currentTarget.value)}
                />
              </div>
            </section>
          )}
          {children(errors)}
          {saving.error && (
            <div className="form-section tone-bad" role="alert">
              Not saved: {messageOf(saving.error)}
            </div>
          )}
          <div className="editor-foot" style={{ position: "static" }}>
            <Guarded reason={refused}>
              {(disabled) => (
                <Button type="submit" size="sm" loading={saving.isPending} disabled={disabled}>
                  {name === null ? `Add the ${word}` : "Save"}
                </Button>
              )}
            </Guarded>
          </div>
        </form>
        {aside}
      </div>
    </>
  );
}
