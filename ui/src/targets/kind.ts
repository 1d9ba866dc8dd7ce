import type { ReactNode } from "react";
import type { TargetOut } from "../api/schema";
import type { Definition } from "../lib/definition";
import type { FieldError } from "../lib/fields";

export interface FieldsProps<F> {
  value: F;
  onChange: (change: Partial<F>) => void;
  errors: readonly FieldError[];
}

/** The UI of one target kind. `F` is its part of the editor's state. */
export interface TargetKind<F> {
  label: string;
  /** Why the target cannot be tested before the job is saved, if it cannot. */
  testCallUnavailable?: string;
  /** Whether the job's success status codes do not apply. */
  ignoresStatusCodes?: boolean;
  /** What to say in place of the number of attempts, if `retry.on` retries no failure of it. */
  whyNoRetries?: (on: readonly string[] | null) => string | null;
  summary: (target: TargetOut) => string;
  /** Missing fields become empty inputs. `exact` is the same target with lossless numbers. */
  toForm: (target: TargetOut, exact: Definition) => F;
  /** Fields that this omits keep their stored values. */
  toTarget: (form: F, errors: FieldError[]) => Definition;
  Fields: (props: FieldsProps<F>) => ReactNode;
}
