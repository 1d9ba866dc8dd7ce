/** A command's peak memory, such as `12.5 MiB`. */
export function formatMemory(bytes: number): string {
  return `${(bytes / 2 ** 20).toFixed(1)} MiB`;
}
