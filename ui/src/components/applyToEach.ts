import { notifications } from "@mantine/notifications";
import { messageOf } from "../api/problem";
import { count } from "../lib/text";

const CONCURRENCY = 6;
/** An action on more items than this shows a progress toast. */
const PROGRESS_THRESHOLD = 20;

/** How toasts name an action: `{ noun: "job", progress: "Pausing", past: "paused" }`. */
export interface ActionLabels {
  noun: string;
  progress: string;
  past: string;
}

/**
 * Sends a request for each item, and returns the items for which it succeeded. Failures are
 * reported in one toast, with the first error.
 */
export async function applyToEach<T extends { name: string }>(
  items: readonly T[],
  { noun, progress, past }: ActionLabels,
  request: (item: T) => Promise<unknown>,
): Promise<T[]> {
  const done: T[] = [];
  const failures: { item: T; error: unknown }[] = [];
  const queue = [...items];
  const toast =
    items.length > PROGRESS_THRESHOLD &&
    notifications.show({
      loading: true,
      autoClose: false,
      withCloseButton: false,
      message: `${progress} ${count(items.length, noun)}…`,
    });
  const work = async () => {
    for (let item = queue.shift(); item; item = queue.shift()) {
      try {
        await request(item);
        done.push(item);
      } catch (error) {
        failures.push({ item, error });
      }
    }
  };
  await Promise.all(Array.from({ length: CONCURRENCY }, work));
  if (toast) notifications.hide(toast);
  const [first] = failures;
  if (first) {
    const subject =
      failures.length === 1 ? `${first.item.name} was` : `${count(failures.length, noun)} were`;
    notifications.show({
      color: "red",
      autoClose: 12_000,
      title: `${subject} not ${past}`,
      message: messageOf(first.error),
    });
  }
  return done;
}

/** Names a selection: the name of a single item, or the number of items. */
export function describeSelection(items: readonly { name: string }[], noun: string): string {
  return items.length === 1 && items[0] ? items[0].name : count(items.length, noun);
}
