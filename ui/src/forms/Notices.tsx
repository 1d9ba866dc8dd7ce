import { Button } from "@mantine/core";
import { stringify } from "lossless-json";
import { type RefObject, useEffect, useRef, useState } from "react";
import { messageOf } from "../api/problem";
import { splitRefusal, withoutAdvice } from "../lib/advice";
import { isObject } from "../lib/definition";
import type { FieldError } from "../lib/fields";
import { capitalize } from "../lib/text";
import { RestartAdvice } from "../runners/RestartAdvice";
import { EditConflict } from "./merge";
import type { Identified } from "./resource";
import type { Editor } from "./useEditor";

/** The messages above a form: a restored draft, a conflict, or why saving failed. */
export function Notices<F, Out extends Identified>({
  editor,
  fields,
}: {
  editor: Editor<F, Out>;
  /** The element that contains the inputs. */
  fields: RefObject<HTMLElement | null>;
}) {
  const { restored, problem, errors } = editor;
  const notice = useRef<HTMLDivElement>(null);
  // Errors that no input displays, such as those of a field that the form does not have.
  const [unplaced, setUnplaced] = useState<readonly FieldError[]>([]);

  // biome-ignore lint/correctness/useExhaustiveDependencies: once for each failure
  useEffect(() => {
    if (!problem || !fields.current) return;
    const shown = fields.current.textContent.toLowerCase();
    const isShown = (message: string) =>
      shown.includes((splitRefusal(message)?.options ?? message).toLowerCase());
    setUnplaced(errors.filter((error) => !isShown(error.message)));
    (revealInvalid(fields.current) ?? notice.current)?.focus();
  }, [problem]);

  return (
    <>
      {restored && (
        <div className="note warn form-notice">
          <div className="grow">
            Draft restored.
            {restored.omitted.length > 0 &&
              ` Drafts do not include secrets. Enter again: ${restored.omitted.map(fieldLabel).join(", ")}.`}
          </div>
          <Button variant="default" size="compact-xs" onClick={editor.discard}>
            Discard draft
          </Button>
        </div>
      )}
      {problem && (
        <div ref={notice} role="alert" tabIndex={-1} className="form-notice">
          {problem.error instanceof EditConflict ? (
            <Conflicts editor={editor} conflict={problem.error} />
          ) : (
            <div className="note bad">
              <div>
                <strong>{problem.title}.</strong>{" "}
                {errors.length === 0
                  ? capitalize(messageOf(problem.error))
                  : `Fix ${errors.length === 1 ? "1 error" : `${errors.length} errors`}.`}
                {unplaced.map((error) => (
                  <div key={`${error.field} ${error.message}`}>
                    {error.field && `${fieldLabel(error.field)}: `}
                    {withoutAdvice(error.message)}
                    <RestartAdvice message={error.message} />
                  </div>
                ))}
              </div>
            </div>
          )}
        </div>
      )}
    </>
  );
}

/** Expands every section with an invalid input, and returns the first such input. */
export function revealInvalid(form: HTMLElement): HTMLElement | null {
  for (const section of form.querySelectorAll("details")) {
    if (section.querySelector('[aria-invalid="true"]')) section.open = true;
  }
  return form.querySelector('[aria-invalid="true"]');
}

function Conflicts<F, Out extends Identified>({
  editor: { resource, save },
  conflict: { conflicts, version },
}: {
  editor: Editor<F, Out>;
  conflict: EditConflict;
}) {
  const display = (field: string, value: unknown): string => {
    if (value === undefined || value === null || value === "") return "Not set";
    if (resource.secrets?.includes(field)) return "***";
    if (!isObject(value)) return typeof value === "string" ? value : (stringify(value) ?? "");
    return Object.entries(value)
      .map(([name, part]) => `${name}: ${display(`${field}.${name}`, part)}`)
      .join("\n");
  };
  return (
    <div className="note warn conflicts">
      <div>
        <strong>Someone else changed this {resource.noun} while you were editing.</strong> Choose
        the values to save. All other changes are merged.
      </div>
      <table>
        <thead>
          <tr>
            <th>Field</th>
            <th>Their value</th>
            <th>Your value</th>
          </tr>
        </thead>
        <tbody>
          {conflicts.map(({ field, mine, theirs }) => (
            <tr key={field}>
              <td>{fieldLabel(field)}</td>
              <td>{display(field, theirs)}</td>
              <td>{display(field, mine)}</td>
            </tr>
          ))}
        </tbody>
      </table>
      <div className="conflict-actions">
        <Button variant="default" onClick={() => void save({ prefer: "theirs", version })}>
          Save with their values
        </Button>
        <Button variant="default" onClick={() => void save({ prefer: "mine", version })}>
          Save with my values
        </Button>
      </div>
    </div>
  );
}

/** `Escalate › after` for `escalate.after`. */
function fieldLabel(field: string): string {
  return capitalize(field.replaceAll("_", " ").replaceAll(".", " › "));
}
