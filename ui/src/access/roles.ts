import type { MembershipRoleOut } from "../api/schema";
import type { Role } from "../lib/permissions";

export const ROLE_HELP: Record<Role, string> = {
  viewer: "Read-only access.",
  operator: "Can also run, repair, mark, pause, ping, acknowledge and silence.",
  editor: "Can also create, edit and delete resources.",
  admin: "Can also manage people and keys, and read the audit log.",
};

/** Returns a text such as "operator in pay (tag refunds; only trigger), viewer in all namespaces". */
export function describeRoles(memberships: readonly MembershipRoleOut[]): string {
  return memberships
    .map(({ role, namespace, tags, actions }) => {
      const limits = [
        tags && `tag ${tags.join(" or ")}`,
        actions && role !== "viewer" && `only ${actions.join(", ")}`,
      ].filter(Boolean);
      const where = namespace === "*" ? "all namespaces" : namespace;
      return `${role} in ${where}${limits.length > 0 ? ` (${limits.join("; ")})` : ""}`;
    })
    .join(", ");
}
