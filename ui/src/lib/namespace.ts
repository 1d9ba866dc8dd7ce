/**
 * Every page is below `/ns/NAME`. That prefix is the router's `basename`, so routes and `<Link>`
 * omit it. Switching to another namespace loads a new document, which leaves no cached data behind.
 */

import { BASE } from "./base";

export const DEFAULT_NAMESPACE = "default";

/** Dispatched on `window` after a URL without a namespace was given one. */
export const NAMESPACE_RESOLVED = "tocsin:namespace";

const LAST_USED_KEY = "tocsin.namespace";
const PREFIX = /^\/ns\/([a-z0-9][a-z0-9._-]{0,62})(?=[/?#]|$)/;

let guessedPath: string | null = null;

/** The namespace in a path; by default, that of this page. */
export function namespaceIn(path = globalThis.location?.pathname ?? ""): string | null {
  return PREFIX.exec(path.slice(BASE.length))?.[1] ?? null;
}

export function isNamespace(name: string): boolean {
  return namespaceIn(hrefOf("/", name)) === name;
}

/** The `href` of a route, for links that the router does not render. */
export function hrefOf(route: string, namespace = namespaceIn()): string {
  const prefix = namespace === null ? BASE : `${BASE}/ns/${namespace}`;
  return prefix && route === "/" ? prefix : prefix + route;
}

/** The inverse of `hrefOf`. */
export function routeOf(href: string): string {
  return href.slice(BASE.length).replace(PREFIX, "") || "/";
}

/** Opens a route in another namespace, which becomes the default for URLs without one. */
export function switchNamespace(namespace: string, route = "/"): void {
  localStorage.setItem(LAST_USED_KEY, namespace);
  location.assign(hrefOf(route, namespace));
}

/** Adds a namespace to this page's URL: that of `?namespace=`, the last used, or `fallback`. */
export function resolveNamespace(allows: (namespace: string) => boolean, fallback: string): void {
  if (namespaceIn() !== null) return;
  const url = new URL(location.href);
  const requested = url.searchParams.get("namespace");
  if (requested !== null) url.searchParams.delete("namespace");
  const last = localStorage.getItem(LAST_USED_KEY);
  const namespace = [requested, last && allows(last) ? last : null].find(
    (name) => name && isNamespace(name),
  );
  const href = hrefOf(routeOf(url.pathname), namespace ?? fallback) + url.search + url.hash;
  history.replaceState(null, "", href);
  if (requested === null) guessedPath = location.pathname;
  window.dispatchEvent(new Event(NAMESPACE_RESOLVED));
}

/** Whether this page was opened by a link that names no namespace. */
export function namespaceWasGuessed(): boolean {
  return guessedPath === location.pathname;
}
