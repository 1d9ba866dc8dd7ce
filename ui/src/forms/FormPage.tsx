import { Button, Text } from "@mantine/core";
import { modals } from "@mantine/modals";
import { notifications } from "@mantine/notifications";
import { useMutation } from "@tanstack/react-query";
import { type ReactNode, useRef } from "react";
import { Link } from "react-router";
import { Guarded } from "../components/Guarded";
import { showFailure } from "../components/Toasts";
import { useTitle } from "../lib/useTitle";
import { UpdatesCollapsed } from "./inputs";
import { Notices } from "./Notices";
import type { Identified } from "./resource";
import type { Editor } from "./useEditor";

interface Props<F, Out extends Identified> {
  editor: Editor<F, Out>;
  children: ReactNode;
  /** More buttons, after the submit button. */
  actions?: ReactNode;
  submitLabel?: string;
}

/** A form as a page of its own. Its children are `Section` and `Advanced` elements. */
export function FormPage<F, Out extends Identified>({
  editor,
  title,
  intro,
  aside,
  children,
  actions,
}: Props<F, Out> & { title?: string; intro?: ReactNode; aside?: ReactNode }) {
  const { resource, stored } = editor;
  const fields = useRef<HTMLFormElement>(null);
  const heading = title ?? (stored ? `Edit ${stored.name}` : `New ${resource.noun}`);
  useTitle(heading);
  return (
    <>
      <div className="page-head">
        {intro ? (
          <div>
            <h1>{heading}</h1>
            <div className="dim">{intro}</div>
          </div>
        ) : (
          <h1>{heading}</h1>
        )}
        {stored && resource.deletion && (
          <div className="actions">
            <DeleteButton editor={editor} />
          </div>
        )}
      </div>
      <Notices editor={editor} fields={fields} />
      <div className="grid cols-main">
        <form ref={fields} className="panel" {...formProps(editor)}>
          <UpdatesCollapsed value={editor.problem !== null}>{children}</UpdatesCollapsed>
          <div className="editor-foot">
            <SubmitButton editor={editor} />
            {actions}
            <Button
              variant="subtle"
              color="gray"
              size="sm"
              component={Link}
              to={(stored && resource.page?.(stored)) ?? resource.path}
            >
              Cancel
            </Button>
            {editor.dirty && <span className="dim">Unsaved changes</span>}
          </div>
        </form>
        {aside && <aside className="grid form-aside">{aside}</aside>}
      </div>
    </>
  );
}

/** A form inside a dialog or a panel. Its children are inputs. */
export function InlineForm<F, Out extends Identified>({
  editor,
  children,
  actions,
  submitLabel,
}: Props<F, Out>) {
  const fields = useRef<HTMLDivElement>(null);
  return (
    <form {...formProps(editor)}>
      <Notices editor={editor} fields={fields} />
      <div ref={fields} className="inline-fields">
        {children}
      </div>
      <div className="inline-foot">
        <SubmitButton editor={editor} label={submitLabel} />
        {actions}
        {editor.dirty && <span className="dim">Unsaved changes</span>}
      </div>
    </form>
  );
}

function formProps({ save, refusal }: { save: () => Promise<boolean>; refusal: string | null }) {
  return {
    noValidate: true,
    onSubmit(event: { preventDefault: () => void }) {
      event.preventDefault();
      if (refusal === null) void save();
    },
  };
}

function SubmitButton<F, Out extends Identified>({
  editor,
  label,
}: {
  editor: Editor<F, Out>;
  label?: string;
}) {
  return (
    <Guarded reason={editor.refusal}>
      {(disabled) => (
        <Button
          type="submit"
          size="sm"
          loading={editor.saving}
          disabled={disabled}
          // Leaving a list adds its typed entry, which can move this button from under the pointer.
          onPointerDown={(event) => event.currentTarget.setPointerCapture(event.pointerId)}
        >
          {label ??
            (editor.stored
              ? "Save changes"
              : `Create ${editor.createsPaused ? "paused " : ""}${editor.resource.noun}`)}
        </Button>
      )}
    </Guarded>
  );
}

export function DeleteButton<F, Out extends Identified>({ editor }: { editor: Editor<F, Out> }) {
  const onError = (error: Error) => showFailure("Could not delete", error);
  const removal = useMutation({
    mutationFn: editor.remove,
    onSuccess: () => notifications.show({ message: `${editor.stored?.name} deleted` }),
    onError,
  });
  const confirm = (users: string | null) =>
    modals.openConfirmModal({
      title: `Delete ${editor.stored?.name}?`,
      children: (
        <Text size="sm">{[users, editor.resource.deletion].filter(Boolean).join(" ")}</Text>
      ),
      labels: { confirm: "Delete", cancel: "Cancel" },
      confirmProps: { color: "red.8" },
      onConfirm: () => removal.mutate(users ? true : undefined),
    });
  const check = useMutation({
    mutationFn: async () => (await editor.resource.findUsers?.(editor.stored?.name ?? "")) ?? null,
    onSuccess: confirm,
    onError,
  });
  return (
    <Guarded reason={editor.refusal}>
      {(disabled) => (
        <Button
          variant="default"
          c={disabled ? undefined : "var(--bad)"}
          disabled={disabled}
          loading={removal.isPending || check.isPending}
          onClick={() => check.mutate()}
        >
          Delete
        </Button>
      )}
    </Guarded>
  );
}
