/**
 * The routes of jobs and monitors. They hold the id, because a name can change, can pass to another
 * job, and can be `new`, which is the route of a form.
 */

/** The page of a job or monitor. */
export function pagePath({ kind, id }: { kind: string; id: string }): string {
  return `/${kind}s/${id}`;
}

export function jobPath({ id }: { id: string }): string {
  return pagePath({ kind: "job", id });
}

export function monitorPath({ id }: { id: string }): string {
  return pagePath({ kind: "monitor", id });
}

/** For a response that has only the name: a route that looks up the id and leads to the page. */
export function lookupPath(kind: string, name: string): string {
  return `/${kind}s/-/${encodeURIComponent(name)}`;
}

/** Whether the page of this kind of resource is addressed by id. */
export function hasPageById(kind: string): boolean {
  return kind === "job" || kind === "monitor";
}
