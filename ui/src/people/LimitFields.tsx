import { Checkbox, MultiSelect } from "@mantine/core";
import type { LimitsIn, MembershipRoleOut } from "../api/schema";
import { TagsField } from "../components/KnownTags";
import { type Action, ROLE_OF, type Role } from "../lib/permissions";

/** The inputs for the limits of one membership. An empty list is no limit. */
export interface Limits {
  tags: string[];
  actions: string[];
  readAll: boolean;
}

export const NO_LIMITS: Limits = { tags: [], actions: [], readAll: false };

const OPERATOR_ACTIONS = Object.keys(ROLE_OF).filter(
  (action) => ROLE_OF[action as Action] === "operator",
);

/** The inputs for a person's stored membership in a namespace. */
export function limitsIn(memberships: readonly MembershipRoleOut[], namespace: string): Limits {
  const own = memberships.filter((membership) => membership.namespace === namespace);
  const limited = own.findLast(({ tags, actions }) => tags || actions);
  return {
    tags: limited?.tags ?? [],
    actions: limited?.actions?.filter((action) => action !== "read") ?? [],
    readAll: own.some(({ role, tags }) => role === "viewer" && tags === null),
  };
}

/** What a request says for the inputs that the role shows. */
export function limitsToSend(role: Role, { tags, actions, readAll }: Limits): LimitsIn {
  const isOperator = role === "operator";
  return {
    tags: (isOperator || role === "viewer") && tags.length > 0 ? tags : null,
    // A viewer keeps those that they will have again as an operator.
    ...(role !== "viewer" && {
      actions: isOperator && actions.length > 0 ? (actions as Action[]) : null,
    }),
    read_all: readAll,
  };
}

/** Limits a viewer or an operator to some tags and actions. */
export function LimitFields({
  role,
  value,
  onChange,
}: {
  role: Role;
  value: Limits;
  onChange: (value: Limits) => void;
}) {
  if (role !== "viewer" && role !== "operator") {
    const limits = [...value.tags, ...value.actions];
    if (limits.length === 0) return null;
    return (
      <div className="note warn" role="status">
        An {role} has no limits, so saving lifts these for good: {limits.join(", ")}.
      </div>
    );
  }
  return (
    <>
      <TagsField
        selects
        label="Only with these tags"
        placeholder={value.tags.length > 0 ? "" : "All jobs and monitors"}
        acceptValueOnBlur
        value={value.tags}
        onChange={(tags) => {
          // A viewer's first tag is meant to hide the rest.
          const hides = role === "viewer" && value.tags.length === 0;
          onChange({ ...value, tags, readAll: value.readAll && !hides });
        }}
      />
      {value.tags.length > 0 && (
        <Checkbox
          label="They can read the others too"
          checked={value.readAll}
          onChange={(event) => onChange({ ...value, readAll: event.currentTarget.checked })}
        />
      )}
      {role === "operator" && (
        <MultiSelect
          size="sm"
          label="Only these actions, besides reading"
          placeholder={value.actions.length > 0 ? "" : "All of an operator's actions"}
          // The list opens upwards, so that it does not cover the form's button.
          comboboxProps={{ position: "top" }}
          data={OPERATOR_ACTIONS}
          value={value.actions}
          onChange={(actions) => onChange({ ...value, actions })}
        />
      )}
    </>
  );
}
