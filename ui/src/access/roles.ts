import type { Role } from "../lib/permissions";

export const ROLE_HELP: Record<Role, string> = {
  viewer: "Read-only access.",
  operator: "Can also run, repair, mark, pause, ping, acknowledge and silence.",
  editor: "Can also create, edit and delete resources.",
  admin: "Can also manage people and keys, and read the audit log.",
};
