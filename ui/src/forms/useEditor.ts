import { notifications } from "@mantine/notifications";
import { useQueryClient } from "@tanstack/react-query";
import { type ChangeEvent, useEffect, useMemo, useRef, useState } from "react";
import { useNavigate } from "react-router";
import { ApiError } from "../api/problem";
import { useSession } from "../api/session";
import type { Definition } from "../lib/definition";
import { errorsAt, type FieldError } from "../lib/fields";
import { ALL_TAGS } from "../lib/permissions";
import { randomUuid } from "../lib/uuid";
import { create } from "./create";
import { type Draft, draftOf, editsOf, readDraft, withEdits, writeDraft } from "./drafts";
import { type Resolution, saveMerged } from "./merge";
import {
  applyEdits,
  bodyOf,
  type Identified,
  type Resource,
  refOf,
  remove,
  type Stored,
} from "./resource";
import { useLeavePrompt } from "./useLeavePrompt";

export interface EditorOptions<F, Out> {
  resource: Resource<F, Out>;
  /** The form of a new resource. */
  blank: F;
  /** Create a copy of the loaded resource instead of editing it. */
  copy?: boolean;
  /** Separates the drafts of different forms that create the same kind of resource. */
  variant?: string;
  /** Replaces the navigation after saving. */
  onSaved?: (saved: Out) => void;
}

/** The editor's state: the stored resource, the form's initial values and its current values. */
interface State<F, Out> {
  base: Stored<Out> | null;
  initial: F;
  form: F;
  restored: Draft | null;
}

function initialState<F, Out extends Identified>(
  { resource, blank, copy }: EditorOptions<F, Out>,
  stored: Stored<Out> | null,
  draft: Draft | null = null,
): State<F, Out> {
  let base = stored;
  if (base && copy) {
    const name = `${base.name.slice(0, 95)}-copy`;
    const changed = { ...resource.duplicate?.(base, name), name };
    base = { ...base, ...changed, definition: { ...base.definition, ...changed } };
  }
  let initial = (base && resource.toForm?.(base)) ?? blank;
  const form = withEdits(initial, draft?.edits ?? [], "after");
  if (base && draft && !copy && draft.version !== base.version) {
    // Rewind the edited fields to what the user saw, so that saving detects conflicts in them.
    const seen = withEdits(initial, draft.edits, "before");
    const definition = applyEdits(resource, base.definition, initial, seen);
    [base, initial] = [{ ...base, version: draft.version, definition }, seen];
  }
  return { base, initial, form, restored: draft };
}

type FieldOf<F, T> = { [K in keyof F]: F[K] extends T ? K : never }[keyof F] & string;

export type Editor<F, Out extends Identified> = ReturnType<typeof useEditor<F, Out>>;

/** The state and actions of a form for `loaded`, or for a new resource if that is `null`. */
export function useEditor<F, Out extends Identified>(
  options: EditorOptions<F, Out>,
  loaded: Stored<Out> | null,
) {
  const { resource, copy, variant = "", onSaved } = options;
  const session = useSession();
  const client = useQueryClient();
  const navigate = useNavigate();
  const subject = loaded ? `${copy ? "copy" : "edit"}/${refOf(loaded)}` : `new/${variant}`;
  const draftKey = `${session.namespace}${resource.path}/${subject}`;
  const [state, setState] = useState(() => initialState(options, loaded, readDraft(draftKey)));
  const [problem, setProblem] = useState<{ title: string; error: unknown } | null>(null);
  const [saving, setSaving] = useState(false);
  // A second click can come before the next render.
  const isSaving = useRef(false);
  const latest = useRef(loaded);
  const requestKey = useRef(randomUuid());

  const { base, initial, form } = state;
  const stored = copy ? null : base;
  const createsPaused = Boolean(copy && base && resource.isPaused?.(base));
  const edits = useMemo(() => editsOf(initial, form), [initial, form]);
  const dirty = edits.length > 0;
  const allowLeaving = useLeavePrompt(dirty);
  const { secrets } = resource;
  const version = base?.version;
  useEffect(() => {
    writeDraft(draftKey, edits.length ? draftOf(edits, secrets ?? [], version) : null);
  }, [draftKey, edits, secrets, version]);

  const toDefinition = (errors: FieldError[] = []) =>
    base
      ? applyEdits(resource, base.definition, initial, form, errors)
      : bodyOf(resource, form, errors);

  /**
   * Returns the request body, or throws the client-side validation errors. It builds the body anew,
   * because a body may depend on the time, and the form may have been open for long.
   */
  function validated(): Definition {
    const localErrors: FieldError[] = [];
    const definition = toDefinition(localErrors);
    if (!localErrors.length) return definition;
    throw new ApiError(422, { errors: localErrors.map((error) => ({ ...error, code: "typo" })) });
  }

  async function write(resolution?: Resolution) {
    if (!stored) {
      return {
        saved: await create(resource, validated(), {
          key: requestKey.current,
          paused: createsPaused,
        }),
        merged: false,
      };
    }
    // Merge sections with new secrets as a whole, so that a secret is never sent to a URL that
    // someone else has entered meanwhile.
    const withSecrets = edits.filter(({ path }) => secrets?.includes(path.join(".")));
    const whole = [
      ...(resource.replaces?.(initial, form) ?? []),
      ...withSecrets.flatMap(({ path }) => path.slice(0, 1)),
    ];
    return saveMerged(resource, stored, validated(), whole, resolution);
  }

  function finish() {
    allowLeaving();
    writeDraft(draftKey, null);
    for (const key of [resource.queryKey].flat()) {
      // Remove cached data, so that the next page does not briefly show the old version.
      client.removeQueries({ queryKey: [key], type: "inactive" });
      void client.invalidateQueries({ queryKey: [key] });
    }
  }

  /** Resolves to whether it was saved; a failure is shown in the form. */
  async function save(resolution?: Resolution): Promise<boolean> {
    if (isSaving.current) return false;
    isSaving.current = true;
    setSaving(true);
    setProblem(null);
    try {
      const review = stored ? await resource.review?.(stored, validated(), session) : undefined;
      if (review === null) return false;
      if (!stored) await resource.beforeCreate?.(form);
      const { saved, merged } = await write(resolution);
      await review?.afterSave?.(saved);
      finish();
      if (stored) latest.current = saved;
      setState(stored ? initialState(options, saved) : { ...state, initial: form, restored: null });
      const also = merged ? ", merged with changes by someone else" : "";
      notifications.show({ message: `${saved.name} ${stored ? "saved" : "created"}${also}` });
      if (onSaved) onSaved(saved);
      else await navigate(resource.page?.(saved) ?? resource.path);
      return true;
    } catch (error) {
      // Keep the idempotency key only after a lost response, where it prevents a duplicate.
      if (!(error instanceof ApiError && error.unreachable)) requestKey.current = randomUuid();
      setProblem({ title: "Not saved", error });
      return false;
    } finally {
      isSaving.current = false;
      setSaving(false);
    }
  }

  const errors: readonly FieldError[] =
    problem?.error instanceof ApiError ? problem.error.fields : [];
  const set = (change: Partial<F>) =>
    setState((before) => ({ ...before, form: { ...before.form, ...change } }));

  return {
    resource,
    /** The version being edited; `null` while creating. */
    stored,
    /** Whether the form creates the copy of a paused resource. */
    createsPaused,
    initial,
    form,
    set,
    definition: toDefinition(),
    validated,
    dirty,
    restored: dirty || state.restored?.omitted.length ? state.restored : null,
    errors,
    problem,
    setProblem,
    saving,
    /** Why this user may not save, or `null`. */
    refusal: resource.refusal
      ? resource.refusal(session, form)
      : session.refusal("define", ALL_TAGS),
    save,
    discard() {
      setState(initialState(options, latest.current));
      setProblem(null);
    },
    async remove(force?: true) {
      if (stored) await remove(resource, stored, force);
      allowLeaving();
      await navigate(resource.path);
      finish();
    },
    /** The props of a text input or select, `span` of 12 columns wide. */
    input: (field: FieldOf<F, string>, span = 6) => ({
      style: { gridColumn: `span ${span}` },
      value: form[field] as string,
      error: errorsAt(errors, field),
      onChange: (event: ChangeEvent<{ value: string }>) =>
        set({ [field]: event.currentTarget.value } as Partial<F>),
    }),
    /** The props of an input for a list of strings. */
    list: (field: FieldOf<F, string[]>, span = 6) => ({
      style: { gridColumn: `span ${span}` },
      value: form[field] as string[],
      error: errorsAt(errors, field),
      onChange: (value: string[]) => set({ [field]: value } as Partial<F>),
    }),
    /** The props of a switch. */
    toggle: (field: FieldOf<F, boolean>, span = 12) => ({
      style: { gridColumn: `span ${span}` },
      checked: form[field] as boolean,
      error: errorsAt(errors, field),
      onChange: (event: ChangeEvent<HTMLInputElement>) =>
        set({ [field]: event.currentTarget.checked } as Partial<F>),
    }),
  };
}
