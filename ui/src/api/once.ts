/**
 * One click is one action, for every button: a change that is still on its way is not sent again,
 * and the second click of a double click counts only for a button that has changed nothing.
 */

import { earlyFetch } from "./early";

const BUTTONS = "button, [role=menuitem]";

/** The changes that have no response yet, by what they ask for. */
const pending = new Map<string, Promise<Response>>();
/** Settles once the bodies of all changes so far have been read, and so compared with `pending`. */
let compared: Promise<unknown> = Promise.resolve();
/** The button of the last single click, and whether a change was sent since. */
let click: { button: Element | null; hasActed: boolean } = { button: null, hasActed: false };

/** A `fetch` that gives a repeated change the response of the first. */
export async function fetchOnce(request: Request): Promise<Response> {
  if (request.method === "GET" || /:preview\b/.test(request.url)) return earlyFetch(request);
  click.hasActed = true;
  const { method, url, headers, signal } = request;
  const text = request.clone().text();
  compared = Promise.allSettled([compared, text]).then(() => null);
  const body = (await text) || null;
  const key = [method, url, headers.get("Tocsin-Namespace"), body].join();
  signal.throwIfAborted();
  let response = pending.get(key);
  if (!response) {
    // Whoever stops waiting must not take the response from the others.
    response = earlyFetch(new Request(request, { body, signal: null })).finally(async () => {
      await compared; // The response may come before the body of a second click has been read.
      pending.delete(key);
    });
    pending.set(key, response);
  }
  return (await response).clone();
}

/**
 * Drops the second click of a double click if the first has sent a change, or has put something
 * else under the pointer, such as a dialog's confirmation.
 */
export function ignoreSecondClick(event: MouseEvent): void {
  const button = event.target instanceof Element ? event.target.closest(BUTTONS) : null;
  if (event.detail <= 1) {
    click = { button, hasActed: false };
  } else if (click.button && (click.hasActed || click.button !== button)) {
    event.preventDefault();
    event.stopPropagation();
  }
}
