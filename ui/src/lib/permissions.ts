import type { KeyIn } from "../api/schema";

export type Role = "viewer" | "operator" | "editor" | "admin";
export type Action = NonNullable<KeyIn["actions"]>[number];

/** A key's permissions, or one of a person's roles. */
export interface Grant {
  role: Role;
  /** The actions that it is limited to; `null` for those of the role. */
  actions: readonly string[] | null;
  /** The tags that it is limited to; `null` if it is not. */
  tags: readonly string[] | null;
}

/** What a key or user may do in the current namespace: all that any single grant allows. */
export interface Rights {
  grants: readonly Grant[];
  allNamespaces: boolean;
  isKey: boolean;
}

/** What a route requires besides its action, as its `@requires` declares. */
export interface RequiredScope {
  also?: Action;
  allTags?: boolean;
  allNamespaces?: boolean;
  /** The tags of the job or monitor that the action is for. */
  tags?: readonly string[];
}

/** A mark can start the jobs after it, or suppress a run. */
export const MARK: [Action, RequiredScope] = ["trigger", { also: "retry" }];

/** For everything that has no tags, such as channels, pools and secrets. */
export const ALL_TAGS: RequiredScope = { allTags: true };

const ROLES: readonly Role[] = ["viewer", "operator", "editor", "admin"];

/** The lowest role that has each action by default. */
export const ROLE_OF: Record<Action, Role> = {
  read: "viewer",
  trigger: "operator",
  pause: "operator",
  resume: "operator",
  retry: "operator",
  cancel: "operator",
  ping: "operator",
  acknowledge: "operator",
  define: "editor",
  command: "admin",
  admin: "admin",
};

function hasRoleFor(grant: Grant, action: Action): boolean {
  return ROLES.indexOf(grant.role) >= ROLES.indexOf(ROLE_OF[action]);
}

export function highestRole(grants: readonly Grant[]): Role {
  return ROLES.findLast((role) => grants.some((grant) => grant.role === role)) ?? "viewer";
}

/** Returns the tags of some grants together; `null` if one of them is for all. */
export function uniteTags(grants: readonly Grant[]): string[] | null {
  if (grants.some((grant) => grant.tags === null)) return null;
  return [...new Set(grants.flatMap((grant) => grant.tags ?? []))].sort();
}

/** Returns `null` if the rights allow the action, or else a message that says why not. */
export function refusalOf(
  rights: Rights,
  action: Action,
  scope: RequiredScope = {},
): string | null {
  const holder = rights.isKey ? "key" : "role";
  const allowing = rights.grants.filter(
    // Only a key can list an action that its role lacks.
    (grant) =>
      (hasRoleFor(grant, action) || (rights.isKey && grant.actions !== null)) &&
      (grant.actions?.includes(action) ?? true),
  );
  if (allowing.length === 0) {
    const isUnlisted = rights.grants.some((grant) => hasRoleFor(grant, action));
    return isUnlisted || action === "command"
      ? `Requires a ${isUnlisted ? holder : "key"} with the ${action} action`
      : `Requires the ${ROLE_OF[action]} role`;
  }
  if (scope.allNamespaces && !rights.allNamespaces) return "Requires access to all namespaces";
  const tags = uniteTags(allowing);
  if (tags && scope.allTags) return `Requires a ${holder} that is not limited to tags`;
  if (tags && scope.tags && !scope.tags.some((tag) => tags.includes(tag))) {
    return `Your ${holder} allows this only with the tag ${tags.join(" or ")}`;
  }
  return scope.also ? refusalOf(rights, scope.also, { ...scope, also: undefined }) : null;
}

/** Returns the grants that are limited and add something to the others. */
export function listLimited(grants: readonly Grant[]): Grant[] {
  const isLimited = (grant: Grant) => grant.tags !== null || grant.actions !== null;
  const floor = Math.max(
    ...grants.filter((grant) => !isLimited(grant)).map(({ role }) => ROLES.indexOf(role)),
  );
  return grants.filter((grant) => isLimited(grant) && ROLES.indexOf(grant.role) > floor);
}
