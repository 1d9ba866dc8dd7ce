import type { TargetOut } from "../api/schema";
import type { Definition } from "../lib/definition";
import { amqp } from "./amqp";
import { command } from "./command";
import { pythonFunction } from "./function";
import { http } from "./http";
import { log } from "./log";
import { sqs } from "./sqs";
import { unknown } from "./unknown";

/** The target kinds, by the JSON field that identifies them. */
export const TARGETS = { url: http, command, sqs, amqp, log, function: pythonFunction, unknown };

type Kind = keyof typeof TARGETS;
export const KINDS = Object.keys(TARGETS) as Kind[];

/** The inputs of all kinds together, so that switching the kind loses nothing. */
export type TargetForm = { kind: Kind } & ((typeof TARGETS)[Kind]["toTarget"] extends (
  form: infer F,
  errors: never,
) => unknown
  ? F
  : never);

export function kindOf(target: TargetOut): Kind {
  return KINDS.find((kind) => kind in target) ?? "unknown";
}

export function targetForm(target: TargetOut, exact: Definition): TargetForm {
  const kind = kindOf(target);
  const empty = KINDS.map((kind) => TARGETS[kind].toForm({}, {}));
  return Object.assign({ kind }, ...empty, { unknown: "" }, TARGETS[kind].toForm(target, exact));
}
