import type { Session } from "../api/session";

/** Why a user may not create, change or delete a job with this target, or `null`. */
export function refusalToDefine(refusal: Session["refusal"], target: object): string | null {
  return refusal("define") ?? ("command" in target ? refusal("command") : null);
}
