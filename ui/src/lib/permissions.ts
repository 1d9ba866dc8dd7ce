import type { KeyIn } from "../api/schema";

export type Role = "viewer" | "operator" | "editor" | "admin";
export type Action = NonNullable<KeyIn["actions"]>[number];

/** What a key or user may do in the current namespace. */
export interface Grant {
  role: Role;
  /** The key's actions; `null` for those of the role. */
  actions: readonly string[] | null;
  /** The tags that the key is limited to; `null` if it is not. */
  tags: readonly string[] | null;
  allNamespaces: boolean;
}

/** What a route requires besides its action, as its `@requires` declares. */
export interface RequiredScope {
  allTags?: boolean;
  allNamespaces?: boolean;
}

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

/** Returns `null` if the grant allows the action, or else a message that says why not. */
export function refusalOf(grant: Grant, action: Action, scope: RequiredScope = {}): string | null {
  const role = ROLE_OF[action];
  const hasRole = ROLES.indexOf(grant.role) >= ROLES.indexOf(role);
  if (!(grant.actions?.includes(action) ?? hasRole)) {
    return hasRole || action === "command"
      ? `Requires a key with the ${action} action`
      : `Requires the ${role} role`;
  }
  if (scope.allNamespaces && !grant.allNamespaces) return "Requires access to all namespaces";
  if (scope.allTags && grant.tags !== null) return "Requires a key that is not limited to tags";
  return null;
}
