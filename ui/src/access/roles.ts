import type { Role } from "../lib/permissions";

export const ROLE_HELP: Record<Role, string> = {
  viewer: "Read-only access.",
  operator: "Can also run, repair, mark, pause, ping, acknowledge and silence.",
  editor: "Can also create, edit and delete resources.",
  admin: "Can also manage people and keys, and read the audit log.",
};

/** Returns a text such as "admin in pay, viewer in all namespaces". */
export function describeRoles(roles: Record<string, string>): string {
  return Object.entries(roles)
    .map(([namespace, role]) => `${role} in ${namespace === "*" ? "all namespaces" : namespace}`)
    .join(", ");
}
